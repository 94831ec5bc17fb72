// The banner that reports one side's lost writes, lost updates and stale reads.
const formatList = names => names.length > 2 ? `${names.at(-1)} and ${names.length - 1} more` : names.join(" and ");

function describeLoss(lost) {               // names the client and the acknowledged values that were lost
  const {n, key, value} = lost.at(-1);
  const values = lost.filter(write => write.n === n && write.key === key && write.value).map(write => write.value);
  return `${n}: ${value ? formatList(values) : "a delete"} ${value && values.length > 1 ? "were" : "was"} acknowledged`;
}

const count = (items, noun) => `${items.length} ${noun}${items.length === 1 ? "" : "s"}`;
const span = (name, text) => Object.assign(document.createElement("span"), {className: name, textContent: text});

export function drawLoss(section, lost, staleReads, totals) {
  const box = section.querySelector(".loss"), renderKey = `${lost.length}/${staleReads.length}/${totals.length}`;
  if (box.dataset.renderKey === renderKey) return;
  box.dataset.renderKey = renderKey;
  if (totals.length) return drawMoney(section, box, totals);
  const reads = count(staleReads, "stale read");
  section.classList.toggle("lost", lost.length > 0);
  section.classList.toggle("stale", staleReads.length > 0 && !lost.length);
  const updates = lost.filter(write => write.overwritten), writes = lost.filter(write => !write.overwritten), read = staleReads.at(-1);
  const [worst, noun] = writes.length ? [writes, "lost write"] : [updates, "lost update"];
  const others = [writes.length && updates.length && count(updates, "lost update"), read && reads].filter(Boolean).join(", ");
  if (lost.length) box.replaceChildren(span("count", `✕ ${count(worst, noun).toUpperCase()}`), span("reads", others), span("details", describeLoss(worst)));
  else if (read) box.replaceChildren(span("count", reads), span("details", `${read.n} ${read.brief}`));
  else box.replaceChildren(span("count", "Nothing lost"));
}

function drawMoney(section, box, totals) { // the total of all accounts, as read by clients
  const wrongTotals = totals.filter(sum => sum.total !== sum.there), {total, there} = totals.at(-1), gap = there - total;
  section.classList.toggle("lost", gap !== 0);
  section.classList.toggle("stale", !gap && wrongTotals.length > 0);
  const details = gap ? gap > 0 ? `${gap} missing` : `${-gap} too much` : wrongTotals.length ? `${wrongTotals.at(-1).total} in an earlier read` : "";
  box.replaceChildren(span("count", gap ? `✕ ${total} OF ${there}` : `Total is ${there}`), span("details", details));
}
