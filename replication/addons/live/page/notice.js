// A message that stays on screen until the user chooses one of its actions, or until it is over.
const box = document.getElementById("notice");
let isOver = () => false;

export function hideNotice() { box.hidden = true; }
export function hideNoticeIfOver() { if (isOver()) hideNotice(); }

// `actions` maps the label of each button to its function. `endCondition` returns whether the message is out of date.
export function showNotice(text, actions = {OK: hideNotice}, endCondition = () => false) {
  isOver = endCondition;
  const buttons = Object.entries(actions).map(([label, action]) =>
    Object.assign(document.createElement("button"), {textContent: label, onclick: () => { hideNotice(); action(); }}));
  box.replaceChildren(Object.assign(document.createElement("p"), {textContent: text}), ...buttons);
  box.hidden = false;
}
