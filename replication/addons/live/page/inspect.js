// Detail view for `lab watch`: a replica's fields, with the latest changes highlighted.
import {last, MS} from "./state.js";

export function drawFields(box, side, node, t) {
  const list = side.fields[node] ?? [], now = last(list, t), before = list[list.indexOf(now) - 1];
  const renderKey = `${node}/${now?.t}`;
  if (box.dataset.renderKey === renderKey) return;
  box.dataset.renderKey = renderKey;
  const previous = new Map(before?.fields), cell = (tag, text) => Object.assign(document.createElement(tag), {textContent: text});
  const table = document.createElement("table");
  for (const [name, text] of now?.fields ?? []) {
    const row = table.insertRow();
    row.append(cell("th", name), cell("td", text));
    row.className = before && previous.get(name) !== text ? "changed" : "";
  }
  box.replaceChildren(cell("h2", `State of ${node}`), table);
}

// Returns a function that gives a message's label in the failure's trace, or false if it is not in the trace.
export const traceLabeller = traceMessages => ({source, to, t, at}) => traceMessages.find(([sender, receiver, since, until]) =>
  sender === source && receiver === to && (until === null || until === since ? t >= since && t < since + MS : Math.abs(at - until) < MS / 2))?.[4] ?? false;
