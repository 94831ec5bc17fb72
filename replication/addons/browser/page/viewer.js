// Shows reports and the live page in frames.
import {$, element} from "./dom.js";

const dialog = $("#viewer");
dialog.onclose = () => { if (!dialog.open) $(".frame", dialog).replaceChildren(); };

// Sends "input" when the student uses a frame, whose own events never reach this page.
export const frameEvents = new EventTarget();
const noteInput = () => frameEvents.dispatchEvent(new Event("input"));

// Calls `listener` for each key press, click and turn of the wheel in a window. It also runs inside reports.
export function onInput(target, listener) {
  for (const type of ["keydown", "pointerdown", "wheel"]) target.addEventListener(type, listener, {capture: true, passive: true});
}

// Runs inside a report, which has no address, and whose links lead to files that exist only in memory.
function forwardEvents(onInput) {
  onInput(window, () => parent.postMessage({input: true}, "*"));
  addEventListener("click", event => {
    const link = event.target.closest("a")?.getAttribute("href");
    if (!link) return;
    event.preventDefault();
    link.startsWith("#") ? location.hash = link : parent.postMessage({link}, "*");
  });
  addEventListener("message", ({data}) => { location.hash = data; });
  addEventListener("keydown", event => { if (event.key === "Escape") parent.postMessage({close: true}, "*"); });
}

addEventListener("message", ({source, data}) => {
  const frame = [...document.querySelectorAll("iframe")].find(each => each.contentWindow === source);
  if (!frame?.follow) return;
  if (data.input) noteInput();
  else if (data.close) dialog.close();
  else frame.follow(String(data.link));
});

// Shows the report at `path` in `box`. `pages` has the HTML of all reports by their paths.
// A report quotes its scenario, which may come from a link, so it gets no access to this page.
export function showReport(box, pages, path, hash = "", back = null) {
  // The script comes before the report's Content-Security-Policy, which may forbid scripts.
  const srcdoc = pages[path].replaceAll('<a data-href="', '<a href="').replace(/<!doctype html>/i, start => `${start}<script>(${forwardEvents})(${onInput})</script>`);
  const frame = element("iframe", {title: "Report", sandbox: "allow-scripts", srcdoc});
  frame.onload = () => {
    if (hash) frame.contentWindow.postMessage(hash, "*");
    if (dialog.open || back) frame.focus();
  };
  frame.follow = link => {
    const target = new URL(link, `file:///${path}`), next = decodeURIComponent(target.pathname.slice(1));
    if (Object.hasOwn(pages, next)) showReport(box, pages, next, target.hash, () => showReport(box, pages, path, hash, back));
  };
  box.replaceChildren(...(back ? [element("button", {className: "back", onclick: back}, "← Back")] : []), frame);
}

function openDialog(title) {
  $("h2", dialog).textContent = title;
  if (!dialog.open) dialog.showModal();
  return $(".frame", dialog);
}

export const openReport = (title, pages, path) => showReport(openDialog(title), pages, path);

// Opens the live page with the options in `query`. It uses this page's Python.
export function openLive(title, python, query = {}) {
  const frame = element("iframe", {title, src: `live/index.html#${new URLSearchParams(query)}`});
  frame.engine = request => python.call("live", {request});
  frame.onload = () => {
    onInput(frame.contentWindow, noteInput);
    frame.contentWindow.addEventListener("keydown", event => {
      if (event.key === "Escape" && !$("dialog[open]", frame.contentDocument)) dialog.close();
    });
    frame.focus();
  };
  openDialog(title).replaceChildren(frame);
}
