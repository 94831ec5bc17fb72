// Pictures of one moment: the ring of nodes, what flies between them, and the line of time.
import {MS, within} from "./state.js";

const SPACE = "http://www.w3.org/2000/svg";
const TOP = 74, BELOW = 92;             // of a ring: above the middle of its first node, below that of its last
export const SHOWN = 40e9;               // of the line of time
const SLOTS = 5;                        // of a log
const COLOURS = {blue: "#2466cc", gold: "#b98900", pink: "#d14c93", green: "#2f8a3e", red: "#c8332f", teal: "#12807b",
  grey: "#666e7a", lime: "#6f9400", plum: "#8e4585", navy: "#1f2f6b", mint: "#2b9c74"};
const ROLES = {                        // fill, ink, word
  leader: ["var(--leader)", "var(--leader-ink)", "leader"], follower: ["var(--node)", "var(--ink)", "follows"],
  pre_candidate: ["var(--candidate)", "#3a2f00", "asks"], candidate: ["var(--candidate)", "#3a2f00", "asks"],
  learner: ["var(--node)", "var(--ink)", "learns"], replica: ["var(--replica)", "var(--ink)", "serves"],
  down: ["var(--paper)", "var(--bad)", "dead"], paused: ["var(--panel)", "var(--fault)", "paused"]};

export const make = (tag, attributes = {}, text) => {
  const element = document.createElementNS(SPACE, tag);
  for (const name in attributes) element.setAttribute(name, attributes[name]);
  if (text !== undefined) element.textContent = text;
  return element;
};

export class Ring {                    // one cluster
  constructor(svg, nodes, homes) {
    this.svg = svg; this.nodes = nodes; this.homes = homes;
    this.r = Math.min(60, 330 / nodes.length + 4);
    this.links = make("g"); this.flying = make("g"); this.places = make("g"); this.receipts = make("g"); this.names = make("g"); this.seenFlying = []; this.partOf = () => ""; this.over = make("g");
    svg.replaceChildren(this.links, this.flying, this.places, this.receipts, this.names, this.over);
    for (const node of nodes) {
      const group = make("g", {class: "node", "data-node": node, role: "button", tabindex: 0});
      this.places.append(group);
    }
    this.pool = []; this.fit();
  }

  fit() {                              // the ring fills its place
    const ratio = Math.min(2, this.svg.clientWidth / this.svg.clientHeight || 1), height = Math.max(450, 640 / ratio), width = height * ratio;
    const low = Math.max(...this.nodes.map((_, i) => Math.sin(this.angle(i))));
    this.rx = width / 2 - this.r - 95; this.ry = (height - TOP - BELOW) / (1 + low); this.cx = width / 2; this.cy = TOP + this.ry;
    this.svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
    this.seen = {}; this.timers = {}; this.cut = null; this.lost = -1;
  }

  angle(index) { return (-90 + 360 * index / this.nodes.length) * Math.PI / 180; }

  at(name) {
    const home = this.homes[name], angle = this.angle(this.nodes.indexOf(home ?? name));
    const x = this.cx + this.rx * Math.cos(angle), y = this.cy + this.ry * Math.sin(angle);
    if (!home) return [x, y];
    const side = Math.abs(Math.cos(angle)) < .1 ? 1 : Math.sign(Math.cos(angle));
    return [x + side * (this.r + 42), y - 14];
  }

  hit([x, y]) { return this.nodes.find(node => { const [a, b] = this.at(node); return Math.hypot(x - a, y - b) < this.r + 6; }); }

  draw(side, key, t, lost) {
    this.drawLinks(side.cut(t));
    this.drawMessages(side.flying(t), side.lostFor);
    const waiting = new Set(side.unserved(t).map(([client]) => client));
    const logs = key === "log" ? this.nodes.map(node => side.log(node, t)) : [];
    const ends = logs.flatMap((log, i) => log?.entries.length && side.role(this.nodes[i], t).role !== "down" ? log.entries.at(-1)[0] : []);
    const newest = ends.length && Math.min(Math.max(...ends), Math.min(...ends) + 3);   // where logs part
    for (const group of this.places.children) this.drawNode(group, side, key, t, waiting, lost, newest);
    if (this.lost !== lost.length) this.drawReceipts(lost);
  }

  drawLinks(cut) {
    const name = cut?.number ?? 0;
    if (this.cut === name) return;
    this.cut = name;
    const where = {}; cut?.sides.forEach((members, i) => members.forEach(member => where[member] = i));
    const lines = [];
    for (const [i, a] of this.nodes.entries()) for (const b of this.nodes.slice(i + 1)) {
      if (where[a] !== where[b]) continue;
      const [[x1, y1], [x2, y2]] = [this.at(a), this.at(b)];
      lines.push(make("line", {x1, y1, x2, y2, stroke: "var(--line)", "stroke-width": 3}));
    }
    const gaps = this.nodes.flatMap((a, i) => {
      const b = this.nodes[(i + 1) % this.nodes.length];
      if (where[a] === where[b]) return [];
      const angle = this.angle(i + .5);
      return [[this.cx + (this.rx + 85) * Math.cos(angle), this.cy + (this.ry + 55) * Math.sin(angle)]];
    });
    if (gaps.length === 2) {
      const [[x1, y1], [x2, y2]] = gaps;
      lines.push(make("line", {x1, y1, x2, y2, stroke: "var(--bad)", "stroke-width": 9, "stroke-dasharray": "26 12"}));
    }
    this.links.replaceChildren(...lines);
  }

  message([x, y]) {                    // between nodes, that is here
    const near = this.seenFlying.filter(each => each.message.f === "sent" && Math.hypot(x - each.x, y - each.y) < 22);
    return (near.find(each => each.message.part) ?? near[0])?.message;
  }

  name(x, y, words) {                  // above a message; copies have one name, and others a line of their own
    const near = [...this.names.children].filter(each => Math.abs(each.getAttribute("x") - x) < 130);
    if (near.some(each => each.textContent === words)) return;
    while (near.some(each => Math.abs(each.getAttribute("y") - y) < 24)) y -= 24;
    this.names.append(make("text", {x, y, "text-anchor": "middle", "font-size": 25, "font-weight": 600}, words));
  }

  drawMessages(messages, lostFor) {
    let used = 0;
    this.seenFlying = [];
    this.names.replaceChildren();
    for (const message of messages) {
      const part = message.part ??= this.partOf(message);
      const client = message.f !== "sent", lost = message.at === null;
      const share = lost ? Math.min(.5, (this.t - message.t) / (2 * lostFor)) : (this.t - message.t) / (message.at - message.t);
      const [a, b] = [this.at(message.source), this.at(message.to)];
      const x = a[0] + (b[0] - a[0]) * share, y = a[1] + (b[1] - a[1]) * share;
      this.seenFlying.push({x, y, message});
      if (part) this.name(x, y - 16, part);
      const dot = this.pool[used] ??= this.flying.appendChild(make("path"));
      used += 1;
      const r = client || part ? 10 : /vote/.test(message.what) ? 11 : message.carries ? 10 : 5;
      const fill = lost ? "var(--bad)" : message.f === "answered" ? (message.what === "ok" ? "var(--good)" : "var(--bad)")
        : client ? "var(--ink)" : /vote/.test(message.what) ? "var(--candidate)" : message.carries ? "var(--leader)" : "var(--soft)";
      dot.setAttribute("d", client ? `M${x} ${y - r}l${r} ${r}l${-r} ${r}l${-r} ${-r}z` : `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`);
      dot.setAttribute("fill", fill);
      dot.setAttribute("opacity", part === false ? .25 : 1);
      dot.setAttribute("visibility", "visible");
    }
    for (const dot of this.pool.slice(used)) dot.setAttribute("visibility", "hidden");
  }

  drawNode(group, side, key, t, waiting, lost, newest) {
    const node = group.dataset.node, {role, led, leader} = side.role(node, t), held = side.holds(node, key, t);
    const clients = Object.keys(this.homes).filter(client => this.homes[client] === node);
    const stuck = clients.some(client => waiting.has(client)), gone = lost.filter(each => clients.includes(each.n));
    const values = role === "down" ? [] : held?.deleted ? ["deleted"] : held?.values ?? [];
    const log = side.log(node, t);
    const look = JSON.stringify([role, led, values, held?.guest, stuck, gone.length, leader, log?.t, newest]);
    const patience = role === "follower" ? side.timeLeft(node, t) : 0;
    this.timers[node]?.setAttribute("stroke-dasharray", `${patience} 1`);
    if (this.seen[node] === look) return;
    this.seen[node] = look;
    const [x, y] = this.at(node), r = this.r, [fill, ink, called] = ROLES[role] ?? ["var(--paper)", "var(--soft)", "…"];
    const word = led > 1 ? `leads ${led}`                 // ranges of keys
      : role === "follower" && !leader && log?.vote ? `votes ${log.vote}` : called;
    const small = r < 50, text = (dy, size, weight, words) => make("text",
      {x, y: y + dy, "text-anchor": "middle", "font-size": size, "font-weight": weight, style: `fill:${ink}`}, words);
    const parts = [make("circle", {cx: x, cy: y, r, fill, stroke: role === "down" ? "var(--bad)" : "var(--soft)",
      "stroke-width": role === "leader" ? 7 : 3, ...(role === "down" ? {"stroke-dasharray": "9 7"} : {})}),
      text(-r * .2, small ? 28 : 36, 700, node), text(r * .29, small ? 20 : word.length > 7 ? 24 : 28, 400, word)];
    if (log) {                                            // it stands for election when this ring is gone
      this.timers[node] = make("circle", {cx: x, cy: y, r: r + 8, fill: "none", stroke: "var(--candidate)", "stroke-width": 7,
        pathLength: 1, "stroke-dasharray": `${patience} 1`, transform: `rotate(-90 ${x} ${y})`});
      parts.unshift(this.timers[node]);
      if (newest && role !== "down") parts.push(entries(x, y + r * .45 + 6, log, newest));
    }
    const wide = values.length > 2 ? 76 : 96, left = x - wide * values.length / 2;
    if (values.length > 1) parts.push(make("rect", {x: left - 7, y: y + r * .45, width: wide * values.length + 14, height: 54, rx: 9, fill: "var(--paper)", stroke: "var(--bad)", "stroke-width": 5}));
    values.forEach((value, i) => parts.push(
      make("rect", {x: left + i * wide + 2, y: y + r * .45 + 6, width: wide - 4, height: 42, rx: 6, fill: COLOURS[value] ?? "#555", stroke: "#fff", "stroke-width": 2, ...(held.guest ? {"stroke-dasharray": "6 4"} : {})}),
      make("text", {x: left + i * wide + wide / 2, y: y + r * .45 + 36, "text-anchor": "middle", "font-size": [28, 25, 22, 20][Math.max(0, Math.min(3, value.length - 4))], "font-weight": 600, style: "fill:#fff"}, value)));
    if (clients.length) {
      const [cx, cy] = this.at(clients[0]), colour = stuck || gone.length ? "var(--bad)" : "var(--ink)";
      parts.push(make("circle", {cx, cy: cy - 9, r: 9, fill: colour}), make("path", {d: `M${cx - 16} ${cy + 20}q0 -20 16 -20t16 20z`, fill: colour}));
      if (stuck) parts.push(make("text", {x: cx + 27 * Math.sign(cx - x), y: cy + 17, "text-anchor": "middle", "font-size": 36, "font-weight": 800, style: `fill:${colour}`}, "!"));
    }
    group.setAttribute("aria-label", `${node}, ${word}${values.length ? `, ${key} is ${values.join(" and ")}` : ""}`);
    group.replaceChildren(...parts);
  }

  drawReceipts(lost) {                 // what clients were told "ok" for, struck out
    this.lost = lost.length;
    const found = new Map();
    for (const each of lost) found.set(each.n, [...found.get(each.n) ?? [], each]);
    this.receipts.replaceChildren(...[...found].map(([client, gone]) => {
      const [x, y] = this.at(client), onTop = this.homes[client] === this.nodes[0];
      return onTop ? receipt(x + 98, y - 36, gone) : receipt(x + 9 * Math.sign(x - this.cx), y + 28, gone);
    }));
  }

  stroke(line) {
    this.over.replaceChildren(...(line ? [make("line", {x1: line[0][0], y1: line[0][1], x2: line[1][0], y2: line[1][1], stroke: "var(--bad)", "stroke-width": 9, opacity: .6})] : []));
  }
}

function entries(x, y, log, newest) {   // the last places of all logs, so that they can be compared
  const strip = make("g"), wide = 36, first = newest - SLOTS;
  strip.append(make("rect", {x: x - SLOTS * wide / 2 - 4, y: y - 4, width: SLOTS * wide + 8, height: 48, rx: 6, fill: "var(--paper)", stroke: "var(--rule)", "stroke-width": 2}));
  for (const [index, term, value] of log.entries.filter(([index]) => index > first && index <= newest)) {
    const colour = COLOURS[value] ?? "#555", left = x + (index - first - 1 - SLOTS / 2) * wide, committed = index <= log.commit;
    strip.append(make("rect", {x: left + 3, y: y + 2, width: wide - 6, height: 36, rx: 4, fill: committed ? colour : "var(--paper)", stroke: colour, "stroke-width": 4, ...(committed ? {} : {"stroke-dasharray": "6 4"})}),
      make("text", {x: left + wide / 2, y: y + 29, "text-anchor": "middle", "font-size": 25, "font-weight": 700, style: `fill:${committed ? "#fff" : "var(--ink)"}`}, term));
  }
  return strip;
}

function receipt(x, y, gone) {
  const {value} = gone.at(-1), paper = make("g", {transform: `translate(${x} ${y}) rotate(-5)`});
  paper.append(make("rect", {x: -54, width: 108, height: 72, rx: 5, fill: "var(--paper)", stroke: "var(--bad)", "stroke-width": 6}),
    make("text", {y: 27, "text-anchor": "middle", "font-size": 25, "font-weight": 700}, gone.length > 1 ? `ok ×${gone.length}` : "ok"),
    make("rect", {x: -46, y: 34, width: 92, height: 31, rx: 4, fill: COLOURS[value] ?? "#555"}),
    make("text", {y: 57, "text-anchor": "middle", "font-size": 24, "font-weight": 600, style: "fill:#fff"}, value || "delete"),
    make("path", {d: "M-50 68L50 32", stroke: "var(--bad)", "stroke-width": 7}));
  return paper;
}

export class Axis {                    // the line of time, a row for each client
  constructor(svg) { this.svg = svg; this.x = 204; }
  span(start, end) { this.from = Math.max(start, end - SHOWN); this.length = Math.max(end - this.from, start ? MS : 4e9); }
  place(t) { return this.x + this.w * (t - this.from) / this.length; }
  moment(x) { return this.from + (x - this.x) / this.w * this.length; }

  draw(sides, key, start, end, moments) {
    this.span(start, end);
    const wide = innerWidth > innerHeight ? 1600 : 680;  // the same letters on a telephone
    this.w = wide - this.x - 12; this.svg.setAttribute("viewBox", `0 0 ${wide} 147`);
    const parts = [], h = sides.length > 1 ? 50 : 106, bound = t => Math.max(this.x, Math.min(this.x + this.w, this.place(t)));
    const bar = (a, b, y, height, fill, more = {}) => b > this.from && parts.push(make("rect", {x: bound(a), y, width: Math.max(3, bound(b) - bound(a)), height, fill, ...more}));
    sides.forEach(([name, side], k) => {
      const y = 26 + k * (h + 6), clients = Object.keys(side.marks), row = h / clients.length;
      parts.push(make("text", {x: 4, y: y + h / 2 + 9, "font-size": 27, "font-weight": 600}, name), make("rect", {x: this.x, y, width: this.w, height: h, fill: "var(--panel)"}));
      for (const fault of side.faults) {
        bar(fault.t, fault.until ?? end, y, h, "var(--fault)", {opacity: .3});
      }
      for (const [a, b] of side.torn(key, end)) bar(a, b, y - 3, h + 6, "var(--candidate)", {opacity: .8});
      clients.forEach((client, i) => {
        for (const [what, stroke, width] of [["served", "var(--good)", 4], ["refused", "var(--bad)", 7]]) {
          const marks = within(side.marks[client], this.from, end).filter(mark => mark.what === what);
          parts.push(make("path", {d: marks.map(mark => `M${bound(mark.t).toFixed(1)} ${y + i * row + row * .2}v${row * .6}`).join(""), stroke, "stroke-width": width}));
        }
        for (const [a, b] of side.waits(client, end, this.from)) bar(a, b, y + i * row, row * .9, "var(--bad)");
      });
    });
    for (const [k, [, side]] of sides.entries()) for (const {t} of side.lost) if (t >= this.from) parts.push(cross(bound(t), 26 + k * (h + 6), h));
    for (const [t] of moments) if (t >= this.from && t <= end) parts.push(make("path", {d: `M${bound(t)} 135l-7 12h14z`, fill: "var(--ink)"}));
    let free = 0;                      // labels stand beside each other
    for (const fault of sides[0][1].faults.filter(each => each.t >= this.from)) {
      const words = shortly(fault), last = this.x + this.w - 14 * words.length;
      const x = Math.max(free, Math.min(last, bound(fault.t) + 2));
      if (x > Math.min(last, bound(fault.t) + 300)) continue;
      parts.push(make("text", {x, y: 20, "font-size": 24}, words)); free = x + 14 * words.length + 12;
    }
    this.hand = make("rect", {y: 22, width: 5, height: 114, fill: "var(--ink)"});
    this.svg.replaceChildren(...parts, this.hand);
  }

  point(t) { this.hand?.setAttribute("x", this.place(Math.min(t, this.from + this.length)) - 2); }
}

const cross = (x, y, h) => {           // of a write that is lost
  const mark = make("g"), middle = y + h / 2;
  mark.append(make("path", {d: `M${x} ${y}v${h}`, stroke: "var(--bad)", "stroke-width": 5}), make("circle", {cx: x, cy: middle, r: 15, fill: "var(--bad)", stroke: "var(--paper)", "stroke-width": 3}),
    make("path", {d: `M${x - 6} ${middle - 6}l12 12m0 -12l-12 12`, stroke: "#fff", "stroke-width": 4}));
  return mark;
};

const shortly = fault => fault.sides.length > 1 ? "network cut" : `${fault.nodes.length > 3 ? "all" : fault.nodes.join(", ")} ${{kill: "dead", stop: "stopped", pause: "paused", clock: "clock wrong", loss: "unheard", delay: "late", jitter: "late", duplicate: "heard twice"}[fault.kind] ?? fault.kind}`;

const WEIGHTS = {write_lost: 9, elected: 6, stale_read: 5, fault: 6, siblings_created: 5, delete_undone: 7, log_truncated: 5, siblings_resolved: 3, peer_suspected: 3, hints_delivered: 2, version_dropped: 2};
const weight = (event, key) => event.kind === "election_started" ? 4 : (WEIGHTS[event.kind ?? event.f] ?? (event.f === "fault" ? 6 : 1)) + (event.key && event.key === key ? 2 : 0);

export function story(events, key, t, speed) { // what matters most now, and what was told before it
  const long = Math.max(1500, 8000 * speed) * MS; // enough to read it
  const past = within(events, t - long, t);
  const fresh = past.filter(event => event.t > t - long / 6);
  const top = (fresh.length ? fresh : past.slice(-8)).reduce((a, b) => !a || weight(b, key) >= weight(a, key) ? b : a, null);
  if (!top || weight(top, key) < 2) return [];
  const older = past.findLast(event => event.t < top.t && event.kind !== top.kind && weight(event, key) > 2);
  return [top, ...(older ? [older] : [])].map(event => `${event.n} ${event.words}`.trim());
}
