// What has become of each of the user's requests in one cluster. It follows from the client's
// response and from the values that the nodes store, and never from the kind of fault.
import {USER_KEY_PREFIX, until} from "./state.js";
import {valueColour} from "./svg.js";

const element = (tag, className, ...children) => {
  const created = Object.assign(document.createElement(tag), {className});
  created.append(...children);
  return created;
};

// A description is a list of texts and of values. A value is {value, request}, with the number of its write.
const listValues = values => values.flatMap((value, i) => i ? [" and ", value] : [value]);

function describeRead(side, request, outcome, t) {
  if (outcome.outcome !== "ok") return [outcome.timed_out ? "no answer" : "refused", outcome.cause];
  const values = outcome.seen.map(([value, number]) => ({value, request: number})), returned = ["got ", ...(values.length ? listValues(values) : ["nothing"])];
  const stale = until(side.staleReads, t).find(read => read.request === request.number);
  if (stale) return ["stale", ...returned, ", but missed ", {value: stale.missed[0], request: stale.missed[1]}];
  return [values.length > 1 ? "siblings" : "answered", ...returned];
}

const valuesOf = facts => [...new Map(facts.flatMap(fact => fact.requests.map((number, i) => [number, {value: fact.values[i], request: number}]))).values()];
const listNodes = facts => facts.map(({n}) => n).join(", ");

// Returns the values that took the place of a write on the first node that replaced it.
// `histories` has the facts about what each node has stored for the key.
function firstReplacement(histories, number, isLater) {
  const replacements = histories.flatMap(facts => facts.slice(1).flatMap((after, i) => {
    const before = facts[i].requests;
    if (!before.includes(number) || after.requests.includes(number)) return [];
    return {t: after.t, values: valuesOf([after]).filter(value => !before.includes(value.request) && isLater(value))};
  }));
  return replacements.filter(({values}) => values.length).sort((a, b) => a.t - b.t)[0]?.values;
}

function describeWrite(side, request, outcome, t) {
  if (outcome.outcome === "fail") return ["refused", outcome.cause];
  const nodes = Object.keys(side.nodes).sort((a, b) => a.localeCompare(b, "en", {numeric: true}));
  const histories = nodes.map(node => until(side.stored[`${node}/${request.key}`] ?? [], t)).filter(facts => facts.length), stored = histories.map(facts => facts.at(-1));
  // As in the drawing, a crashed node shows no values.
  const isUp = ({n}) => side.role(n, t).role !== "down", hasWrite = ({requests}) => requests.includes(request.number);
  const copies = stored.filter(hasWrite), holders = copies.filter(isUp);
  const where = holders.length ? `on ${listNodes(holders)}` : copies.length ? `only on ${listNodes(copies)} (down)` : "";
  if (outcome.outcome !== "ok") return ["unknown", `${outcome.cause}; ${where ? `now ${where}` : "no node shows it"}`];
  const losses = until(side.lost, t), loss = losses.find(write => write.request === request.number);
  if (loss) return ["lost", loss.discarded ? "acknowledged, then discarded by LWW" : "acknowledged, but the cluster lost it"];

  const isLater = other => !(side.outcomes.get(other.request)?.t < request.t) && !losses.some(write => write.request === other.request);   // or concurrent
  const later = valuesOf(stored.filter(fact => !hasWrite(fact) && (isUp(fact) || !holders.length))).filter(isLater);
  // A write that was replaced between two polls of the nodes is in no history.
  const replacement = later.length && (firstReplacement(histories, request.number, isLater) ?? (copies.length ? null : later));
  if (replacement) {
    const overlaps = other => side.requests.find(({number}) => number === other.request)?.t < outcome.t;
    const reason = replacement.some(overlaps) ? "; the writes overlapped, so either may win" : "";
    return ["acknowledged", "then replaced by ", ...listValues(replacement), reason, holders.length ? `; still ${where}` : ""];
  }
  const siblings = valuesOf(holders).filter(other => other.request !== request.number);
  if (siblings.length) return ["siblings", "acknowledged, next to ", ...listValues(siblings)];
  return ["acknowledged", where || "no node shows it"];
}

// Returns the request's status at time t, followed by its description.
function describe(side, request, t, playing) {
  const outcome = side.outcomes.get(request.number);
  if (!outcome || outcome.t > t) return ["waiting", playing ? "" : "follow it with Play or event ▶"];
  return (request.value === null ? describeRead : describeWrite)(side, request, outcome, t);
}

function drawPart(part) {
  if (typeof part === "string") return part;
  const chip = element("bdi", "value", part.value);
  chip.style.background = valueColour(part.value, part.request);
  return chip;
}

export function drawOutcomes(list, side, t, playing) {
  const rows = until(side.requests, t).map(request => [request, describe(side, request, t, playing)]);
  const renderKey = JSON.stringify(rows);
  if (list.dataset.renderKey === renderKey) return;
  list.dataset.renderKey = renderKey;
  const scrolled = list.scrollTop, followsNewest = rows.length > list.children.length || scrolled + list.clientHeight >= list.scrollHeight - 1;
  list.replaceChildren(...rows.map(([{number, node, key, value}, [status, ...parts]]) => {
    const name = element("bdi", "", key.slice(USER_KEY_PREFIX.length));
    const asked = value === null ? [`${node}: read `, name] : [`${node}: `, name, " = ", drawPart({value, request: number})];
    const row = element("li", "", element("span", "asked", ...asked), element("b", "status", status), element("span", "detail", ...parts.map(drawPart)));
    row.dataset.status = status;
    row.title = [...row.children].map(cell => cell.textContent).join("\n");
    return row;
  }));
  list.scrollTop = followsNewest ? list.scrollHeight : scrolled;
}
