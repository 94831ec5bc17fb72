// Builds elements, and saves the student's work in the browser.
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
  $("#who").hidden = name !== "lab";
  document.title = title;
  return view;
}

// Several courses may share a host, so each key begins with the site's folder.
const storageKey = key => `${new URL(".", location).pathname}:${key}`;

export function load(key) {
  try { return localStorage.getItem(storageKey(key)); } catch { return null; }
}

export function save(key, text) {          // null deletes the key
  try {
    text === null ? localStorage.removeItem(storageKey(key)) : localStorage.setItem(storageKey(key), text);
  } catch { $("#notice").textContent = "This browser cannot save your work. Copy it before you leave the page."; }
}
