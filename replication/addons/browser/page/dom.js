// Builds elements, and shows views, messages and questions.
export const $ = (selector, root = document) => root.querySelector(selector);

// Children that are strings become text, never markup.
export function element(tag, properties = {}, ...children) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children.filter(Boolean));
  return created;
}

// Replaces the page's content with a copy of a template, and returns that.
export function showView(name, title) {
  const view = $(`#${name}`).content.firstElementChild.cloneNode(true);
  $("main").replaceChildren(view);
  document.title = title;
  return view;
}

// Shows a message below the view, where it moves no button that the user is about to click. "" removes it.
export function say(text, {isWarning = false} = {}) {
  $("#message").classList.toggle("warning", isWarning);
  $("#message span").textContent = text;
  $("#message").hidden = !text;
}

export const isSaying = text => $("#message span").textContent === text;

export const closeDialogs = () => document.querySelectorAll("dialog[open]").forEach(dialog => dialog.close());

// Asks a question with a button for each [label, value] of `choices`. Resolves to that value, or to null if cancelled.
export function choose(title, text, choices) {
  const dialog = $("#question");
  $("h2", dialog).textContent = title;
  $("p", dialog).textContent = text;
  $(".actions", dialog).replaceChildren(...choices.map(([label], index) => element("button", {value: index}, label)), element("button", {value: ""}, "Cancel"));
  dialog.returnValue = "";
  dialog.showModal();
  return new Promise(resolve => { dialog.onclose = () => resolve(choices[dialog.returnValue]?.[1] ?? null); });
}
