// What is lost on one side, in letters that nobody overlooks.
const listed = names => names.length > 2 ? `${names.at(-1)} and ${names.length - 1} more` : names.join(" and ");

function receipt(lost) {               // who was told "ok" for what
  const {n, key, value} = lost.at(-1);
  const values = lost.filter(each => each.n === n && each.key === key && each.value).map(each => each.value);
  return `${n}: “ok” for ${value ? listed(values) : "its delete"}`;
}

const part = (name, words) => Object.assign(document.createElement("span"), {className: name, textContent: words});

export function drawLoss(section, lost, past, sums) {
  const box = section.querySelector(".loss"), look = `${lost.length}/${past.length}/${sums.length}`;
  if (box.dataset.look === look) return;
  box.dataset.look = look;
  if (sums.length) return drawMoney(section, box, sums);
  const reads = `${past.length} ${past.length === 1 ? "read" : "reads"} of the past`, told = part("told", "");
  section.classList.toggle("lost", lost.length > 0);
  section.classList.toggle("past", past.length > 0 && !lost.length);
  if (lost.length) told.append(part("", receipt(lost)), part("reads", past.length ? reads : ""));
  else if (past.length) told.append(part("", `${past.at(-1).n} ${past.at(-1).brief}`));
  const kind = lost.every(write => write.discarded) ? "DISCARDED" : "LOST"; // by last-write-wins
  box.replaceChildren(part("count", lost.length ? `✕ ${lost.length} ${kind}` : past.length ? reads : "Nothing lost"), told);
}

function drawMoney(section, box, sums) { // what clients found in all accounts together
  const wrong = sums.filter(sum => sum.total !== sum.there), {total, there} = sums.at(-1), gap = there - total;
  section.classList.toggle("lost", gap !== 0);
  section.classList.toggle("past", !gap && wrong.length > 0);
  const told = gap ? gap > 0 ? `${gap} are missing` : `${-gap} came from nowhere` : wrong.length ? `${wrong.at(-1).total} for a moment` : "";
  box.replaceChildren(part("count", gap ? `✕ ${total} OF ${there}` : `All ${there} are there`), part("told", told));
}
