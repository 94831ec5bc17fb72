// SVG rendering of one moment: the ring of nodes, the messages in flight, and the timeline.
import {drawClient, drawValues, fitWidth} from "./figures.js";
import {MS, USER_KEY_PREFIX, until, within} from "./state.js";
import {COLOURS, svgElement} from "./svg.js";

const NODE_RADIUS = 60;
const PARTITION_CLEARANCE = NODE_RADIUS + 24;   // from the centre of a node to the line of a partition
const TOP = 74, BOTTOM = 92;             // margins from the centres of the top and bottom nodes
const CLIENT_FIGURES_MAX = 2;               // of one node; more clients share one figure
const CLIENT_SPACING = 56;                  // between the clients of one node
const LOG_SLOTS = 5;                        // log entries shown per node
const CART_COLUMNS = 3;                     // items per row of a cart
const ROLES = {                        // fill colour, text colour, label
  leader: ["var(--leader)", "var(--leader-ink)", "leader"], follower: ["var(--node)", "var(--ink)", "follower"],
  pre_candidate: ["var(--candidate)", "#3a2f00", "pre-vote"], candidate: ["var(--candidate)", "#3a2f00", "candidate"],
  learner: ["var(--node)", "var(--ink)", "learner"], replica: ["var(--replica)", "var(--ink)", "replica"],
  down: ["var(--paper)", "var(--bad)", "down"], starting: ["var(--paper)", "var(--good)", "starting"], paused: ["var(--panel)", "var(--fault)", "paused"]};

export class Ring {                    // draws one cluster
  constructor(svg, nodes, clientNodes) {
    this.svg = svg; this.nodes = nodes; this.clientNodes = clientNodes;
    this.r = NODE_RADIUS;
    this.links = svgElement("g"); this.messageLayer = svgElement("g"); this.nodeLayer = svgElement("g"); this.userLayer = svgElement("g"); this.receipts = svgElement("g"); this.labelLayer = svgElement("g"); this.drawnMessages = []; this.traceLabel = () => ""; this.overlay = svgElement("g");
    svg.replaceChildren(this.links, this.messageLayer, this.nodeLayer, this.userLayer, this.receipts, this.labelLayer, this.overlay);
    for (const node of nodes) {
      const group = svgElement("g", {class: "node", "data-node": node, role: "button", tabindex: 0});
      this.nodeLayer.append(group);
    }
    this.pool = []; this.fit();
  }

  fit() {                              // scales the ring to fill its element
    const ratio = Math.min(2.6, this.svg.clientWidth / this.svg.clientHeight || 1), crowding = Math.max(1, this.nodes.length / 5);
    const height = crowding * Math.max(420, 700 / ratio), width = height * ratio;
    const low = Math.max(...this.nodes.map((_, i) => Math.sin(this.angle(i))));
    this.rx = width / 2 - this.r - 72 - CLIENT_SPACING * Math.max(1, ...this.nodes.map(node => this.figuresOf(node).length)); this.ry = (height - TOP - BOTTOM) / (1 + low); this.cx = width / 2; this.cy = TOP + this.ry;
    this.svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
    this.renderKeys = {}; this.timers = {}; this.partitionId = null; this.userKey = null; this.lost = -1;
  }

  angle(index) { return (-90 + 360 * index / this.nodes.length) * Math.PI / 180; }

  pointAt(index) { return [this.cx + this.rx * Math.cos(this.angle(index)), this.cy + this.ry * Math.sin(this.angle(index))]; }

  position(name) {                       // of a node, of a background client, or of the user's client "n1.you"
    const isUser = name.endsWith(".you"), home = isUser ? name.split(".")[0] : this.clientNodes[name];
    const index = this.nodes.indexOf(home ?? name), angle = this.angle(index), [x, y] = this.pointAt(index);
    if (!home) return [x, y];
    // Clients stand outside the ring. A node on its axis has room for the user's client on the other side.
    const isOnAxis = Math.abs(Math.cos(angle)) < .1, direction = isOnAxis ? (isUser ? -1 : 1) : Math.sign(Math.cos(angle));
    const figures = this.figuresOf(home), place = !isUser ? figures.findIndex(clients => clients.includes(name)) : isOnAxis ? 0 : figures.length;
    return [x + direction * (this.r + 42 + place * CLIENT_SPACING), y - 8];
  }

  clientsOf(node) { return Object.keys(this.clientNodes).filter(client => this.clientNodes[client] === node); }

  figuresOf(node) {                      // the clients that each figure next to the node stands for
    const clients = this.clientsOf(node);
    return clients.length > CLIENT_FIGURES_MAX ? [clients] : clients.map(client => [client]);
  }

  nodeAt([x, y]) { return this.nodes.find(node => { const [a, b] = this.position(node); return Math.hypot(x - a, y - b) < this.r + 6; }); }

  draw(side, key, t, lost) {
    this.drawLinks(side.partition(t));
    this.drawMessages(side.inFlight(t), side.lostMessageDuration);
    const waiting = new Set(side.unserved(t).map(([client]) => client));
    const logs = key === "log" ? this.nodes.map(node => side.log(node, t)) : [];
    const ends = logs.flatMap((log, i) => log?.entries.length && side.role(this.nodes[i], t).role !== "down" ? log.entries.at(-1)[0] : []);
    const lastIndex = ends.length && Math.min(Math.max(...ends), Math.min(...ends) + 3);   // last index shown: near where the logs diverge
    for (const group of this.nodeLayer.children) this.drawNode(group, side, key, t, waiting, lastIndex);
    const receipts = key.startsWith(USER_KEY_PREFIX) ? [] : lost.filter(write => !write.request);   // the user's writes are listed below the ring
    if (this.lost !== receipts.length) this.drawReceipts(receipts);
  }

  drawUser(side, t, chosen) {              // the user's client at the chosen node, and those that have sent a request
    const homes = [...new Set([chosen, ...until(side.requests, t).map(request => request.node)])];
    if (this.userKey === homes.join()) return;
    this.userKey = homes.join();
    this.userLayer.replaceChildren(...homes.map(home => drawClient(this.position(`${home}.you`), "you", {class: `client yours${home === chosen ? " chosen" : ""}`, "data-home": home})));
  }

  drawLinks(partition) {
    const name = partition?.number ?? 0;
    if (this.partitionId === name) return;
    this.partitionId = name;
    const where = {}; partition?.sides.forEach((members, i) => members.forEach(member => where[member] = i));
    const lines = [];
    for (const [i, a] of this.nodes.entries()) for (const b of this.nodes.slice(i + 1)) {
      if (where[a] !== where[b]) continue;
      const [[x1, y1], [x2, y2]] = [this.position(a), this.position(b)];
      lines.push(svgElement("line", {x1, y1, x2, y2, stroke: "var(--line)", "stroke-width": 3}));
    }
    const points = this.partitionLine(where).join(" ");
    if (points) lines.push(svgElement("polyline", {points, class: "partition", fill: "none", stroke: "var(--bad)", "stroke-width": 9, "stroke-dasharray": "26 12", "stroke-linejoin": "round"}));
    this.links.replaceChildren(...lines);
  }

  // Returns the points of a line between two groups of adjacent nodes, or [] if the partition has another shape.
  // The line crosses the ring in the two gaps, and bends around each node that a straight line would touch.
  partitionLine(where) {
    const {nodes} = this, gaps = [...nodes.keys()].filter(i => where[nodes[i]] !== where[nodes[(i + 1) % nodes.length]]);
    if (gaps.length !== 2) return [];
    if (2 * (gaps[1] - gaps[0]) > nodes.length) gaps.push(gaps.shift() + nodes.length);   // the smaller group lies between them
    const [from, to] = gaps.map(i => this.pointAt(i + .5)), length = Math.hypot(to[0] - from[0], to[1] - from[1]);
    const inwards = [(from[1] - to[1]) / length, (to[0] - from[0]) / length], points = [from];
    for (let i = gaps[0] + 1; i <= gaps[1]; i++) {
      const [x, y] = this.pointAt(i), distance = (from[0] - x) * inwards[0] + (from[1] - y) * inwards[1];
      if (distance < PARTITION_CLEARANCE) points.push([x + PARTITION_CLEARANCE * inwards[0], y + PARTITION_CLEARANCE * inwards[1]]);
    }
    points.push(to);
    return [extend(points[1], from), ...points, extend(points.at(-2), to)];
  }

  messageAt([x, y]) {                    // returns the peer message at this point, if any
    const near = this.drawnMessages.filter(item => item.message.f === "sent" && Math.hypot(x - item.x, y - item.y) < 22);
    return (near.find(item => item.message.traceName) ?? near[0])?.message;
  }

  drawLabel(x, y, text) {                  // labels a message; equal labels are merged, and others are stacked
    const near = [...this.labelLayer.children].filter(item => Math.abs(item.getAttribute("x") - x) < 130);
    if (near.some(item => item.textContent === text)) return;
    while (near.some(item => Math.abs(item.getAttribute("y") - y) < 24)) y -= 24;
    this.labelLayer.append(svgElement("text", {x, y, "text-anchor": "middle", "font-size": 25, "font-weight": 600}, text));
  }

  drawMessages(messages, lostMessageDuration) {
    let used = 0;
    this.drawnMessages = [];
    this.labelLayer.replaceChildren();
    for (const message of messages) {
      const traceName = message.traceName ??= this.traceLabel(message);
      const client = message.f !== "sent", lost = message.at === null;
      const progress = lost ? Math.min(.5, (this.t - message.t) / (2 * lostMessageDuration)) : (this.t - message.t) / (message.at - message.t);
      const [a, b] = [this.position(message.source), this.position(message.to)];
      const x = a[0] + (b[0] - a[0]) * progress, y = a[1] + (b[1] - a[1]) * progress;
      this.drawnMessages.push({x, y, message});
      if (traceName) this.drawLabel(x, y - 16, traceName);
      const dot = this.pool[used] ??= this.messageLayer.appendChild(svgElement("path"));
      used += 1;
      const r = message.yours ? 18 : client || traceName ? 10 : /vote/.test(message.what) ? 11 : message.carries ? 10 : 5;
      const fill = lost ? "var(--bad)" : message.f === "answered" ? (message.what === "ok" ? "var(--good)" : "var(--bad)")
        : message.yours ? "var(--yours)" : client ? "var(--ink)" : /vote/.test(message.what) ? "var(--candidate)" : message.carries ? "var(--leader)" : "var(--soft)";
      dot.setAttribute("d", client ? `M${x} ${y - r}l${r} ${r}l${-r} ${r}l${-r} ${-r}z` : `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`);
      dot.setAttribute("fill", fill);
      dot.setAttribute("opacity", traceName === false ? .25 : 1);
      dot.setAttribute("visibility", "visible");
    }
    for (const dot of this.pool.slice(used)) dot.setAttribute("visibility", "hidden");
  }

  drawNode(group, side, key, t, waiting, lastIndex) {
    const node = group.dataset.node, {role, led} = side.role(node, t), stored = side.storedAt(node, key, t);
    const clients = this.clientsOf(node);
    const isStarting = side.isStarting(node, t), isIdle = side.areClientsStopped(t);
    const values = role === "down" ? [] : stored?.deleted ? ["deleted"] : stored?.values ?? [];
    const log = side.log(node, t), vote = role === "follower" && side.openVote(node, t);
    const carts = values.length && stored.carts, dropped = carts ? side.droppedItems(node, key, t) : [];
    const renderKey = JSON.stringify([role, isStarting, led, key, values, stored?.requests, dropped, stored?.guest, clients.filter(client => waiting.has(client)), isIdle, vote, log?.t, lastIndex]);
    const timeoutLeft = role === "follower" ? side.timeoutLeft(node, t) : 0;
    this.timers[node]?.setAttribute("stroke-dasharray", `${timeoutLeft} 1`);
    if (this.renderKeys[node] === renderKey) return;
    this.renderKeys[node] = renderKey;
    const [x, y] = this.position(node), r = this.r, [fill, ink, roleLabel] = ROLES[isStarting ? "starting" : role] ?? ["var(--paper)", "var(--soft)", "…"];
    const label = led > 1 ? `leads ${led}`                 // number of key ranges
      : vote ? `voted ${vote}` : roleLabel;
    const caption = (dy, size, weight, text) => svgElement("text",
      {x, y: y + dy, "text-anchor": "middle", "font-size": size, "font-weight": weight, style: `fill:${ink}`}, text);
    const parts = [svgElement("circle", {cx: x, cy: y, r, fill, stroke: role === "down" ? ink : "var(--soft)", class: isStarting ? "body starting" : "body",
      "stroke-width": role === "leader" ? 7 : 3, ...(role === "down" ? {"stroke-dasharray": "9 7"} : {})}),
      caption(-r * .2, 36, 700, node), caption(r * .29, Math.min(28, 3.3 * r / label.length), 400, label)];
    if (log) {                                            // the election timer: the node becomes a candidate when this arc runs out
      this.timers[node] = svgElement("circle", {cx: x, cy: y, r: r + 8, fill: "none", stroke: "var(--candidate)", "stroke-width": 7,
        pathLength: 1, "stroke-dasharray": `${timeoutLeft} 1`, transform: `rotate(-90 ${x} ${y})`});
      parts.unshift(this.timers[node]);
      if (lastIndex && role !== "down") parts.push(drawLog(x, y + r * .45 + 6, log, lastIndex));
    }
    if (carts) parts.push(drawCarts(x, y + r * .45, carts, dropped, stored.guest));
    else if (values.length) parts.push(drawValues(x, y + r * .45, values, stored.requests, stored.guest));
    for (const names of this.figuresOf(node)) {
      const isWaiting = names.some(client => waiting.has(client)), state = isWaiting ? " waiting" : isIdle ? " idle" : "";
      const text = `${names.length > 1 ? `×${names.length}` : names[0]}${isWaiting ? "!" : ""}`;
      const figure = drawClient(this.position(names[0]), text, {class: `client${state}`, "data-client": names.join(" "), "data-home": node});
      figure.append(svgElement("title", {}, names.join(", ")));
      parts.push(figure);
    }
    const contents = carts ? carts.map(cart => cart.items.join(" ")) : values;
    group.setAttribute("aria-label", `${node}, ${label}${values.length ? `, ${key} is ${contents.join(" and ")}` : ""}${dropped.length ? `, dropped ${dropped.join(" ")}` : ""}`);
    group.replaceChildren(...parts);
  }

  drawReceipts(lost) {                 // acknowledged writes that were lost, drawn as crossed-out receipts
    this.lost = lost.length;
    const byClient = new Map();
    for (const item of lost) byClient.set(item.n, [...byClient.get(item.n) ?? [], item]);
    this.receipts.replaceChildren(...[...byClient].map(([client, lostWrites]) => {
      const [x, y] = this.position(client), onTop = this.clientNodes[client] === this.nodes[0];
      return onTop ? drawReceipt(x + 98, y - 42, lostWrites) : drawReceipt(x + 26 * Math.sign(x - this.cx), y + 24, lostWrites);
    }));
  }

  drawDragLine(line) {
    this.overlay.replaceChildren(...(line ? [svgElement("line", {x1: line[0][0], y1: line[0][1], x2: line[1][0], y2: line[1][1], stroke: "var(--bad)", "stroke-width": 9, opacity: .6})] : []));
  }
}

function extend([x1, y1], [x2, y2]) {      // returns a point on the line a little beyond its second point
  const factor = NODE_RADIUS / Math.hypot(x2 - x1, y2 - y1);
  return [x2 + factor * (x2 - x1), y2 + factor * (y2 - y1)];
}

function drawLog(x, y, log, lastIndex) {   // the same log indexes on every node, so that logs can be compared
  const strip = svgElement("g"), width = 36, first = lastIndex - LOG_SLOTS;
  strip.append(svgElement("rect", {x: x - LOG_SLOTS * width / 2 - 4, y: y - 4, width: LOG_SLOTS * width + 8, height: 48, rx: 6, fill: "var(--paper)", stroke: "var(--rule)", "stroke-width": 2}));
  for (const [index, term, value] of log.entries.filter(([index]) => index > first && index <= lastIndex)) {
    const colour = COLOURS[value] ?? "#555", left = x + (index - first - 1 - LOG_SLOTS / 2) * width, committed = index <= log.commit;
    strip.append(svgElement("rect", {x: left + 3, y: y + 2, width: width - 6, height: 36, rx: 4, fill: committed ? colour : "var(--paper)", stroke: colour, "stroke-width": 4, ...(committed ? {} : {"stroke-dasharray": "6 4"})}),
      svgElement("text", {x: left + width / 2, y: y + 29, "text-anchor": "middle", "font-size": 25, "font-weight": 700, style: `fill:${committed ? "#fff" : "var(--ink)"}`}, term));
  }
  return strip;
}

// A cart is two rows of items, of which the newest are shown. Two siblings get one row each, and so
// do a cart and the items that it has just lost.
function drawCarts(x, y, carts, dropped, isHint) {
  const newest = ({size, items}, slots) => size > slots ? [`+${size - slots + 1}`, ...items.slice(1 - slots)] : items;
  const whole = newest(carts[0], 2 * CART_COLUMNS), hasSiblings = carts.length > 1, hasLoss = !hasSiblings && dropped.length > 0;
  const rows = hasSiblings ? carts.map(cart => newest(cart, CART_COLUMNS))
    : hasLoss ? [carts[0], {size: dropped.length, items: dropped}].map(cart => newest(cart, CART_COLUMNS))
    : [whole.slice(0, CART_COLUMNS), whole.slice(CART_COLUMNS)].filter(row => row.length);
  const card = svgElement("g", {class: "cart"}), width = 72, height = 29, left = x - width * CART_COLUMNS / 2;
  card.append(svgElement("rect", {x: left - 3, y, width: width * CART_COLUMNS + 6, height: height * rows.length + 6, rx: 6, fill: "var(--paper)",
    stroke: hasSiblings || hasLoss ? "var(--bad)" : "var(--soft)", "stroke-width": hasSiblings ? 5 : 2, ...(isHint ? {"stroke-dasharray": "6 4"} : {})}));
  rows.forEach((items, row) => items.forEach((item, column) => {
    const isLost = hasLoss && row > 0, isCount = item.startsWith("+"), itemX = left + column * width, itemY = y + 3 + row * height;
    if (!isCount && !isLost) card.append(svgElement("rect", {x: itemX + 1, y: itemY + 1, width: width - 2, height: height - 2, rx: 4, fill: itemColour(item)}));
    card.append(svgElement("text", {x: itemX + width / 2, y: itemY + 22, "text-anchor": "middle", "font-size": 24, "font-weight": 600, ...fitWidth(item, 24, width - 4),
      style: isLost ? "fill:var(--bad);text-decoration:line-through" : `fill:${isCount ? "var(--ink)" : "#fff"}`}, item));
  }));
  return card;
}

function itemColour(item) {              // the same on every node; red is reserved for lost items
  const palette = ["blue", "gold", "green", "plum", "teal", "navy", "grey"];
  return COLOURS[palette[[...item].reduce((sum, letter) => sum + letter.charCodeAt(0), 0) % palette.length]];
}

function drawReceipt(x, y, lostWrites) {
  const {value} = lostWrites.at(-1), paper = svgElement("g", {transform: `translate(${x} ${y}) rotate(-5) scale(.85)`});
  paper.append(svgElement("rect", {x: -54, width: 108, height: 72, rx: 5, fill: "var(--paper)", stroke: "var(--bad)", "stroke-width": 6}),
    svgElement("text", {y: 27, "text-anchor": "middle", "font-size": 25, "font-weight": 700}, lostWrites.length > 1 ? `ok ×${lostWrites.length}` : "ok"),
    svgElement("rect", {x: -46, y: 34, width: 92, height: 31, rx: 4, fill: COLOURS[value] ?? "#555"}),
    svgElement("text", {y: 57, "text-anchor": "middle", "font-size": 24, "font-weight": 600, ...fitWidth(value, 24, 88), style: "fill:#fff"}, value || "delete"),
    svgElement("path", {d: "M-50 68L50 32", stroke: "var(--bad)", "stroke-width": 7}));
  return paper;
}

export class Timeline {                    // one row per client
  constructor(svg) { this.svg = svg; this.x = 204; }
  setRange(start, end) { this.from = start; this.length = Math.max(end - this.from, start ? MS : 4e9); }
  xOf(t) { return this.x + this.w * (t - this.from) / this.length; }
  timeAt(x) { return this.from + (x - this.x) / this.w * this.length; }

  draw(sides, key, start, end, stops) {
    this.setRange(start, end);
    const width = innerWidth > innerHeight ? 1600 : 680;  // a narrower viewBox keeps the text legible on a phone
    this.w = width - this.x - 12; this.svg.setAttribute("viewBox", `0 0 ${width} 115`);
    const parts = [], h = sides.length > 1 ? 34 : 74, bound = t => Math.max(this.x, Math.min(this.x + this.w, this.xOf(t)));
    const bar = (a, b, y, height, fill, more = {}) => b > this.from && parts.push(svgElement("rect", {x: bound(a), y, width: Math.max(3, bound(b) - bound(a)), height, fill, ...more}));
    sides.forEach(([name, side], k) => {
      const y = 26 + k * (h + 6), clients = Object.keys(side.marks), row = h / clients.length;
      parts.push(svgElement("text", {x: 4, y: y + h / 2 + 9, "font-size": 27, "font-weight": 600}, name), svgElement("rect", {x: this.x, y, width: this.w, height: h, fill: "var(--panel)"}));
      for (const fault of side.faults) {
        bar(fault.t, fault.until ?? end, y, h, "var(--fault)", {opacity: .3});
      }
      for (const [a, b] of side.siblingIntervals(key, end)) bar(a, b, y - 3, h + 6, "var(--candidate)", {opacity: .8});
      clients.forEach((client, i) => {
        for (const [what, stroke, width] of [["served", "var(--good)", 4], ["refused", "var(--bad)", 7]]) {
          const marks = within(side.marks[client], this.from, end).filter(mark => mark.what === what);
          parts.push(svgElement("path", {d: marks.map(mark => `M${bound(mark.t).toFixed(1)} ${y + i * row + row * .2}v${row * .6}`).join(""), stroke, "stroke-width": width}));
        }
        for (const [a, b] of side.waitIntervals(client, end, this.from)) bar(a, b, y + i * row, row * .9, "var(--bad)");
      });
    });
    for (const [k, [, side]] of sides.entries()) for (const {t} of side.lost) if (t >= this.from) parts.push(lossMarker(bound(t), 26 + k * (h + 6), h));
    for (const {t} of stops) if (t >= this.from && t <= end) parts.push(svgElement("path", {d: `M${bound(t)} 103l-7 12h14z`, fill: "var(--ink)"}));
    let nextFreeX = 0;                      // first x at which a label overlaps no earlier one
    for (const fault of sides[0][1].faults.filter(item => item.t >= this.from)) {
      const text = faultLabel(fault), last = this.x + this.w - 14 * text.length;
      const x = Math.max(nextFreeX, Math.min(last, bound(fault.t) + 2));
      if (x > Math.min(last, bound(fault.t) + 300)) continue;
      parts.push(svgElement("text", {x, y: 20, "font-size": 24}, text)); nextFreeX = x + 14 * text.length + 12;
    }
    this.cursor = svgElement("rect", {y: 22, width: 5, height: 82, fill: "var(--ink)"});
    this.svg.replaceChildren(...parts, this.cursor);
  }

  moveCursor(t) { this.cursor?.setAttribute("x", this.xOf(Math.min(t, this.from + this.length)) - 2); }
}

const lossMarker = (x, y, h) => {           // marks a lost write
  const mark = svgElement("g"), middle = y + h / 2;
  mark.append(svgElement("path", {d: `M${x} ${y}v${h}`, stroke: "var(--bad)", "stroke-width": 5}), svgElement("circle", {cx: x, cy: middle, r: 14, fill: "var(--bad)", stroke: "var(--paper)", "stroke-width": 3}),
    svgElement("path", {d: `M${x - 6} ${middle - 6}l12 12m0 -12l-12 12`, stroke: "#fff", "stroke-width": 4}));
  return mark;
};

const faultLabel = fault => fault.sides.length > 1 ? "partition" : `${fault.nodes.length > 3 ? "all" : fault.nodes.join(", ")} ${{kill: "down", stop: "stopped", pause: "paused", clock: "clock skew", loss: "packet loss", delay: "delay", jitter: "jitter", duplicate: "duplicates"}[fault.kind] ?? fault.kind}`;
