// Shows the view that the URL's fragment names: #lab=5, #scenario=NAME, #text=PACKED, or the list of labs.
import {checkEvents, describePoints} from "./checks.js";
import {$, closeDialogs, element, say, showView} from "./dom.js";
import {download} from "./download.js";
import {LabView, reportEvents} from "./lab.js";
import {unpack} from "./link.js";
import {migrateFormat1} from "./migration.js";
import {Python} from "./python.js";
import {ScenarioView} from "./scenario.js";
import {hasUnsaved, storageEvents} from "./storage.js";
import {Student} from "./student.js";

const STATES = {loading: "Loading Python…", ready: "", busy: "Running…", failed: "Python could not be loaded"};
const FIRST_SCENARIO = "leader-crash";
const catalogue = await (await download("catalogue.json")).json();
const scenarios = [{name: "New scenario", text: catalogue.template}, ...catalogue.scenarios];
export const python = new Python();
const student = new Student(catalogue.course);
let view;

function drawState() {
  $("#python").textContent = STATES[python.state];
  $("#python").dataset.state = python.state;
  $("#stop").hidden = python.state !== "busy";
}

const card = (href, title, text, note) => element("li", {}, element("a", {href},
  element("strong", {}, title), element("span", {}, text), note && element("small", {}, note)));

function showHome() {
  const home = showView("home", "Replication labs");
  if (catalogue.title) $("h1", home).textContent = catalogue.title;
  if (catalogue.courseZip) $(".labs", home).after(element("p", {}, "To work on the command line, unzip ",
    element("a", {href: catalogue.courseZip}, catalogue.courseZip), " and run ", element("code", {}, "replication lab --course course"), "."));
  $(".labs", home).append(...catalogue.labs.map(lab => {
    const [hours, ...remarks] = lab.hours.split(", "), facts = [lab.side ? "Code" : "Experiment", hours && `${hours} h`, ...remarks].filter(Boolean);
    const note = element("span", {}, facts.join(" · "), element("span", {className: "points"}));
    return card(`#lab=${lab.number}`, `${lab.number}. ${lab.title}`, lab.lesson, note);
  }));
  const loadWork = () => home.querySelectorAll(".points").forEach((span, index) => {
    const lab = catalogue.labs[index], {work} = student;
    span.textContent = work.checks.get(lab.name)?.isRunning ? "checking…" : describePoints(lab, work, catalogue.version);
  });
  loadWork();
  $(".lessons", home).append(...catalogue.scenarios.filter(scenario => scenario.isLesson).map(({name, title, question}) =>
    card(`live/index.html#${new URLSearchParams({scenario: name})}`, title, question)));
  $("footer", home).textContent = `${catalogue.course ? `Course ${catalogue.course} · ` : ""}replication ${catalogue.version}`;
  return {loadWork, showCheck: loadWork, destroy() {}};
}

async function showCurrentView() {
  const query = new URLSearchParams(location.hash.slice(1));
  const lab = catalogue.labs.find(({number}) => String(number) === query.get("lab"));
  let scenario = query.has("scenario") && scenarios.find(({name}) => name === (query.get("scenario") || FIRST_SCENARIO)), problem = "";
  if (query.has("text")) {
    try {
      scenario = {name: "From the link", hash: location.hash, text: await unpack(query.get("text"))};
    } catch { problem = "This link is incomplete or too long. Ask for a new one."; }
  } else if (location.hash.length > 1 && !lab && !scenario) problem = "This site has no such lab or scenario.";
  $("#notice").textContent = problem;
  closeDialogs();
  say("");
  view?.destroy();
  view = lab ? new LabView(lab, catalogue, student, python)
    : scenario ? new ScenarioView(scenarios, scenario, query.get("seed") ?? "", student, python) : showHome();
  document.querySelectorAll("nav a").forEach((link, index) => link.ariaCurrent = index === (scenario ? 1 : 0) ? "page" : null);
}

python.addEventListener("change", drawState);
// A run ends with its visit. Looking up an assignment takes a moment, and is not worth a new interpreter.
student.addEventListener("leave", () => { if (python.calls.some(name => name !== "assignment")) python.stop(); });
student.addEventListener("change", () => view?.loadWork());
checkEvents.addEventListener("change", ({detail}) => view.showCheck?.(detail));
reportEvents.addEventListener("change", () => view.drawReports?.());
storageEvents.addEventListener("change", () => {
  $("#restore").close();
  view?.loadWork();
});
storageEvents.addEventListener("write", () => { $("#unsaved").hidden = !hasUnsaved(); });
addEventListener("beforeunload", event => { if (hasUnsaved()) event.preventDefault(); });
$("#message .close").onclick = () => say("");
$("#stop").onclick = () => python.stop();
addEventListener("hashchange", async () => {
  await showCurrentView();
  $("main :is(h1[tabindex], .sheet, select)").focus();
});
drawState();
migrateFormat1(catalogue.course);
await showCurrentView();
