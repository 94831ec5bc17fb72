// The form for the user's reads and writes, and the steps of the exercise that free play suggests.
import {MS, USER_KEY_PREFIX, until, within} from "./state.js";

const NOTICE_DURATION_MAX = 1000 * MS;     // for systems that report no suspicions
const SUGGESTED_VALUES = ["tea", "coffee", "juice", "water", "milk", "cocoa"];

// Texts that look the same are the same, so that a stray space does not make another key.
const textOf = field => field.value.toWellFormed().normalize().trim().replace(/\s+/g, " ");

export class RequestForm {
  // `run` executes a command. `onChange` is called when the user has chosen another node.
  constructor(form, run, onChange) {
    this.form = form; this.fields = form.elements; this.onChange = onChange;
    this.error = document.getElementById("request-error");
    this.fields.value.value = this.suggestion = SUGGESTED_VALUES[0];
    this.usedValues = new Set();
    this.fields.node.onchange = onChange;
    form.oninput = () => this.error.textContent = "";
    form.onclick = event => { if (event.detail > 1 && event.target.matches("button")) event.preventDefault(); };   // a double click sends one request
    form.onsubmit = event => {
      event.preventDefault();
      const {key, value} = this.fields, kind = event.submitter.value, texts = kind === "write" ? [key, value] : [key];
      this.error.textContent = texts.map(field => this.problem(field)).filter(Boolean).join(" ");
      if (this.error.textContent) return;
      run(kind, this.node, ...texts.map(textOf));
      if (kind === "write") { this.usedValues.add(textOf(value)); this.suggestValue(); }
    };
  }

  get node() { return this.fields.node.value; }
  set node(name) { this.fields.node.value = name; this.onChange(); }

  open({nodes, text_length_max}, log) {
    this.usedValues = new Set(log.filter(([, [kind]]) => kind === "write").map(([, command]) => command.at(-1)));
    this.suggestValue();
    const chosen = nodes.includes(this.node) ? this.node : nodes[0];
    this.fields.node.replaceChildren(...nodes.map(node => new Option(node)));
    this.fields.node.value = chosen;
    this.lengthMax = text_length_max;
    for (const field of [this.fields.key, this.fields.value]) field.title = `1 to ${text_length_max} characters`;
  }

  suggestValue() {                         // one that the run has not used, unless the user has typed their own
    if (this.fields.value.value !== this.suggestion) return;
    for (let round = 1; ; round++) {
      const unused = SUGGESTED_VALUES.map(value => round > 1 ? value + round : value).find(value => !this.usedValues.has(value));
      if (unused) return void (this.fields.value.value = this.suggestion = unused);
    }
  }

  suggestKey(key) {                        // that of a replayed request, so that the user can continue with it
    if (document.activeElement !== this.fields.key) this.fields.key.value = key.slice(USER_KEY_PREFIX.length);
  }

  problem(field) {
    const {name} = field, length = [...textOf(field)].length;
    if (!length) return `Type a ${name}.`;
    return length > this.lengthMax ? `The ${name} has ${length} characters, but it may have at most ${this.lengthMax}. Nothing was sent.` : "";
  }
}

// Until a coordinator suspects the nodes on the other side, it sends writes to them, and those time out.
function hasNoticed(side, node, others, partition, t) {
  const suspected = within(side.events, partition.t, t).filter(event => event.kind === "peer_suspected" && event.n === node);
  return t - partition.t > NOTICE_DURATION_MAX || others.every(other => suspected.some(event => event.peer === other));
}

// Returns the texts of the exercise's steps by name, and the name of the one that the user has to do next.
function exerciseSteps(side, nodes, t) {
  const partition = side.faults.findLast(fault => fault.t <= t && fault.sides.length > 1), healedAt = partition?.until ?? Infinity;
  const isUnknown = ({number}) => side.outcomes.get(number)?.outcome === "unknown" && side.outcomes.get(number).t <= t;
  const since = partition ? until(side.requests, t).filter(request => request.t >= partition.t && !isUnknown(request)) : [];
  const writes = since.filter(request => request.value !== null && request.t <= healedAt), first = writes[0]?.node ?? nodes[0];
  const others = partition?.sides.find(members => !members.includes(first))?.filter(name => nodes.includes(name)) ?? nodes;
  const hasConflict = writes.some(write => write.key === writes.at(-1).key
    && !partition.sides.some(members => members.includes(write.node) && members.includes(writes.at(-1).node)));
  const later = since.filter(request => request.t > healedAt), read = later.find(request => request.value === null);
  const texts = {stop: "Stop background clients", split: "Split", wait: "Wait", write: `Write at ${first}`, conflict: `Write another value at ${others.at(-1)}`,
    heal: "Heal", read: "Read", resolve: "Write to resolve"};
  if (!partition || healedAt <= t && !hasConflict) return [texts, side.areClientsStopped(t) ? "split" : "stop"];
  if (healedAt <= t) return [texts, !read ? "read" : later.some(request => request.value !== null && request.t > read.t) ? "" : "resolve"];
  if (writes.length) return [texts, hasConflict ? "heal" : "conflict"];
  return [texts, hasNoticed(side, first, others, partition, t) ? "write" : "wait"];
}

export function drawExercise(list, sides, nodes, t, keepsSiblings) {
  const [texts, next] = exerciseSteps(sides.leaderless, nodes, t);
  // A write that still waits would succeed after the partition has healed.
  const isWaiting = side => until(side.requests, t).some(({number}) => !(side.outcomes.get(number)?.t <= t));
  if (next === "heal" && Object.values(sides).some(isWaiting)) texts.heal = "Wait";
  if (!keepsSiblings) delete texts.resolve;
  const renderKey = JSON.stringify([texts, next]), place = Object.keys(texts).indexOf(next);
  if (list.dataset.renderKey === renderKey) return;
  list.dataset.renderKey = renderKey;
  list.replaceChildren(...Object.values(texts).map((text, i) =>
    Object.assign(document.createElement("li"), {textContent: text, className: i === place ? "next" : i < place || place < 0 ? "done" : ""})));
}
