// The facts of one side, indexed by type and time, with queries for the state at any moment.
export const MS = 1e6;
export const WAIT_THRESHOLD = 150 * MS;      // a client that waits longer than this is shown as waiting
const FAILURE_DURATION = 1500 * MS;        // how long a client is shown as waiting after a failed request
const REPLICATION_DURATION = 100 * MS;     // how long a write from before a partition may still spread
const MESSAGE_RETENTION = 90e9;            // how far one can rewind and still see messages
const DROPPED_ITEM_DURATION = 2e9;         // how long a dropped cart item stays visible, crossed out
export const FACT_RETENTION = 900e9;       // how far one can rewind
export const USER_KEY_PREFIX = "yours/";   // of the keys that the user types

const ORDER = {ended: 0, fault: 1, healed: 1};
const countUntil = (list, t) => {          // number of items at or before time t (binary search)
  let low = 0, high = list.length;
  while (low < high) { const middle = (low + high) >> 1; if (list[middle].t <= t) low = middle + 1; else high = middle; }
  return low;
};
export const within = (list, from, to) => list.slice(countUntil(list, from), countUntil(list, to));
export const until = (list, t) => list.slice(0, countUntil(list, t));
export const last = (list, t) => list && list[countUntil(list, t) - 1];

export class Side {
  constructor(clients, slowdown = 1) {
    this.lostMessageDuration = 8 * MS / slowdown;      // how long a lost message stays visible
    this.messages = [];                // peer messages, client requests and responses
    this.events = [];
    this.busy = [];                    // times at which the machine was overloaded (real clusters only)
    this.faults = [];
    this.faultChanges = [];            // the events at which a fault began or ended
    this.firstEvents = {};             // the time of the first event, by node and kind
    this.requestsByKey = {};           // the "asked" and "ended" facts of the clients
    this.nodes = {};                   // role changes, by node
    this.stored = {};                    // stored values, by node and key
    this.logs = {}; this.timers = {}; this.fields = {};   // by node, for systems that report them
    this.lost = []; this.staleReads = [];    // lost writes and stale reads
    this.requests = []; this.outcomes = new Map();   // the user's reads and writes, and their outcomes by number
    this.background = [];                // when the background clients were stopped and resumed
    this.starts = {};                    // when a restart began, by node
    this.totals = [];                    // totals of all accounts, as read by clients
    this.marks = Object.fromEntries(clients.map(client => [client, []]));   // state changes by client: "asks", "served" or "refused"
  }

  addFacts(facts, end) {
    facts.sort((a, b) => a.t - b.t || (ORDER[a.f] ?? 2) - (ORDER[b.f] ?? 2));
    for (const fact of facts) {
      switch (fact.f) {
        case "asked": this.addRequest(fact, fact.source, "asks");  // falls through: a request is also a message
        case "sent": case "probed": case "answered": this.messages.push(fact); break;
        case "ended": this.addRequest(fact, fact.c, fact.answered ? "served" : "refused"); break;
        case "node": (this.nodes[fact.n] ??= []).push(fact); break;
        case "holds": (this.stored[`${fact.n}/${fact.key}`] ??= []).push(fact); break;
        case "log": (this.logs[fact.n] ??= []).push(fact); break;
        case "fields": (this.fields[fact.n] ??= []).push(fact); break;
        case "timer": (this.timers[fact.n] ??= []).push(fact); break;
        case "fault": this.faults.push(fact); this.addFaultChange("fault", fact, fact.t, fact.words); break;
        case "healed": {
          const fault = this.faults.find(other => other.number === fact.number);
          if (fault) { fault.until = fact.t; this.addFaultChange("healed", fault, fact.t, fault.end_words); }
          break;
        }
        case "request": this.requests.push(fact); break;
        case "outcome": this.outcomes.set(fact.number, fact); break;
        case "background": this.background.push(fact); break;
        case "starting": (this.starts[fact.n] ??= []).push(fact); break;
        case "busy": this.busy.push(fact); break;
        case "money": this.totals.push(fact); break;
        case "event":
          this.events.push(fact);
          if (fact.t > 0) this.firstEvents[`${fact.n}/${fact.kind}`] ??= fact.t;
          if (fact.kind === "write_lost") this.lost.push(fact);
          if (fact.kind === "stale_read") this.staleReads.push(fact);
          break;
      }
    }
    this.dropOldFacts(end);
  }

  addRequest(fact, client, what) {           // a client is in state "asks" until it is served or refused
    const marks = this.marks[client];
    if (!marks) return;
    (this.requestsByKey[fact.key] ??= []).push(fact);
    if (what !== "asks" || marks.at(-1)?.what !== "asks") marks.push({t: fact.t, what});
  }

  addFaultChange(kind, fault, t, words) {
    const event = {kind, fault, t, words, n: ""};
    this.faultChanges.push(event); this.events.push(event);
  }

  dropOldFacts(end) {                        // bounds the memory of a page that stays open for hours
    if (this.messages.length && this.messages[0].t < end - 1.2 * MESSAGE_RETENTION)
      this.messages.splice(0, countUntil(this.messages, end - MESSAGE_RETENTION));
    const old = end - FACT_RETENTION;
    const lists = [this.events, this.busy, this.faultChanges, ...[this.marks, this.requestsByKey, this.stored, this.nodes, this.logs, this.timers, this.fields].flatMap(Object.values)];
    for (const list of lists) { const expired = countUntil(list, old) - 1; if (expired > 200) list.splice(0, expired); }
    this.faults = this.faults.filter(fault => (fault.until ?? end) > old);
  }

  inFlight(t) {
    const result = [];
    for (let i = countUntil(this.messages, t) - 1; i >= 0 && this.messages[i].t > t - 1500 * MS; i--) {
      const message = this.messages[i];
      if (message.at === null ? t < message.t + this.lostMessageDuration : message.at > t) result.push(message);
    }
    return result;
  }

  role(node, t) { return last(this.nodes[node], t) ?? {role: "", term: 0, leader: ""}; }
  isStarting(node, t) { const state = this.role(node, t); return state.role === "down" && last(this.starts[node], t)?.t >= state.t; }
  areClientsStopped(t) { return last(this.background, t)?.running === false; }
  storedAt(node, key, t) { return last(this.stored[`${node}/${key}`], t); }
  droppedItems(node, key, t) {             // cart items that the node has recently dropped and not regained
    const stored = this.stored[`${node}/${key}`] ?? [], kept = last(stored, t)?.carts?.flatMap(cart => cart.items) ?? [];
    return within(stored, t - DROPPED_ITEM_DURATION, t).flatMap(fact => fact.dropped ?? []).filter(item => !kept.includes(item));
  }
  log(node, t) { return last(this.logs[node], t); }
  openVote(node, t) {                      // the node's vote, if it has not yet learned who won the election of its term
    const {term} = this.role(node, t), log = this.log(node, t);
    if (!log?.vote || log.term !== term) return "";
    return until(this.nodes[node] ?? [], t).some(state => state.term === term && state.leader) ? "" : log.vote;
  }
  timeoutLeft(node, t) {                  // remaining fraction of the node's election timeout
    const timer = last(this.timers[node], t);
    return timer?.left ? Math.max(0, 1 - (t - timer.t) / timer.left) : 0;
  }
  activeFaults(t) { return this.faults.filter(fault => fault.t <= t && (fault.until ?? Infinity) > t); }
  partition(t) { return this.activeFaults(t).findLast(fault => fault.sides.length > 1); }
  conflictCount(key, t) {                     // number of conflicting values: siblings, or those written on different sides of a partition
    const siblings = Object.keys(this.nodes).map(node => this.role(node, t).role === "down" ? 0 : this.storedAt(node, key, t)?.values.length ?? 0);
    const partitions = this.faults.filter(fault => fault.t <= t && fault.sides.length > 1);
    return Math.max(0, ...siblings, ...partitions.map(partition => this.divergedCount(partition, key, t)));
  }
  // Returns the number of values that the sides of a partition have written separately.
  // After the partition has healed, a value counts until the last replica on its side has replaced it or handed it over.
  divergedCount(partition, key, t) {
    const splitUntil = Math.min(t, partition.until ?? t);
    const newValuesOf = node => {
      const stored = this.storedAt(node, key, splitUntil), current = this.storedAt(node, key, t);
      // A side that only keeps an old value is stale, but not in conflict.
      if (this.role(node, t).role !== "replica" || !(stored?.t > partition.t + REPLICATION_DURATION)) return [];
      const isKept = value => current?.values.includes(value) && within(this.stored[`${node}/${key}`], splitUntil, t).every(later => later.values.includes(value));
      return stored.values.filter(isKept);
    };
    const newValuesOn = side => Object.keys(this.nodes).filter(node => side.includes(node)).flatMap(newValuesOf);
    return new Set(partition.sides.map(side => newValuesOn(side).at(-1)).filter(Boolean)).size;
  }
  leader(t) {
    const leaders = Object.keys(this.nodes).filter(node => this.role(node, t).role === "leader");
    return leaders.sort((a, b) => this.role(b, t).term - this.role(a, t).term)[0];
  }

  waitIntervals(client, t, since = 0) {        // [from, to] of each interval in which the client waited
    const result = [], marks = this.marks[client]; let from = null;
    for (const mark of [...marks.slice(Math.max(0, countUntil(marks, since) - 1), countUntil(marks, t)), {t, what: "now"}]) {
      if (mark.what === "asks") { from ??= mark.t; continue; }
      if (from !== null && mark.t - from > WAIT_THRESHOLD) result.push([from, mark.t]);
      from = null;
    }
    return result;
  }

  // Returns [from, to] of each period in which the client was not served. A period continues through
  // failed requests, so that it is not limited by the timeout of a request. If the next request is
  // served without a wait, the period ends with the last failure, because the client was idle since.
  unservedPeriods(client, t, since = 0) {
    const marks = this.marks[client], result = [];
    let period = null, askedAt = null;
    const extend = to => period ? period[1] = to : result.push(period = [askedAt ?? to, to]);
    for (const mark of [...marks.slice(Math.max(0, countUntil(marks, since) - 1), countUntil(marks, t)), {t, what: "now"}]) {
      if (mark.what === "asks") { askedAt ??= mark.t; continue; }
      if (mark.what === "refused" || askedAt !== null && mark.t - askedAt > WAIT_THRESHOLD) extend(mark.t);
      if (mark.what === "served") period = null;
      askedAt = null;
    }
    return result;
  }

  // Returns [client, since] for each client that waits for service. The badge and the drawing both show this list.
  // A client waits if its request is slow, or if its last request failed. A failure stops counting
  // after FAILURE_DURATION, or when a fault ends, because an idle client does not find out whether it would be served.
  unserved(t) {
    if (this.areClientsStopped(t)) return [];
    const result = [], healedAt = until(this.faultChanges, t).findLast(change => change.kind === "healed")?.t ?? 0;
    for (const [client, marks] of Object.entries(this.marks)) {
      const count = countUntil(marks, t);
      let first = count;                     // the first mark since the client was last served
      while (first > 0 && marks[first - 1].what !== "served") first -= 1;
      const pending = marks.slice(first, count), failure = pending.findLast(mark => mark.what === "refused");
      const isSlow = pending.at(-1)?.what === "asks" && t - pending.at(-1).t > WAIT_THRESHOLD;
      if (isSlow || failure?.t > Math.max(healedAt, t - FAILURE_DURATION)) result.push([client, pending[0].t]);
    }
    return result;
  }

  longestWaits(t) {                          // each client's longest wait for service since the last fault, until 2 s after it healed
    const fault = this.faults.findLast(other => other.t <= t && (other.until ?? t) > t - 2e9);
    if (!fault || this.areClientsStopped(t)) return [];
    const longest = client => Math.max(0, ...this.unservedPeriods(client, t, fault.t).map(([from, to]) => to - from));
    return Object.keys(this.marks).map(longest).filter(wait => wait > WAIT_THRESHOLD);
  }

  siblingIntervals(key, end) {                     // [from, to] of each interval in which a replica stored siblings of the key
    const result = [];
    for (const [nodeAndKey, list] of Object.entries(this.stored)) {
      if (!nodeAndKey.endsWith(`/${key}`)) continue;
      let from = null;
      for (const stored of list) {
        if (stored.values.length > 1) from ??= stored.t;
        else if (from !== null) { result.push([from, stored.t]); from = null; }
      }
      if (from !== null) result.push([from, end]);
    }
    return result;
  }
}
