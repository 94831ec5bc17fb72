// The page's clock and controls, and its conversation with the engine.
import {drawFields, traceLabeller} from "./inspect.js";
import {Timeline, Ring} from "./draw.js";
import {connect} from "./engine.js";
import {drawLegend} from "./legend.js";
import {Lesson} from "./lesson.js";
import {drawLoss} from "./loss.js";
import {hideNotice, hideNoticeIfOver, showNotice} from "./notice.js";
import {drawOutcomes} from "./outcomes.js";
import {bindPointer} from "./pointer.js";
import {savePosition, savedPosition} from "./position.js";
import {RequestForm, drawExercise} from "./requests.js";
import {Setup} from "./setup.js";
import {FACT_RETENTION, MS, Side, USER_KEY_PREFIX, last, until, within} from "./state.js";
import {drawStatus} from "./status.js";
import {optionsFromUrl, saveInUrl} from "./url.js";

const $ = id => document.getElementById(id);
const TITLES = {leader: "One leader", leaderless: "Leaderless"};
const SPEEDS = {"1/50": .02, "1/10": .1, "1/3": 1 / 3, "1 ": 1};
const INSPECT_SPEEDS = {"1/5000": .0002, "1/1000": .001, "1/300": 1 / 300, "1/100": .01};   // a real message takes about 0.1 ms
const REAL_TIMELINE_SPAN = 40e9;           // real clusters cannot be rewound, so their timeline shows only the recent past
const SLICE = 10 * MS;                     // the engine simulates in whole slices, and executes commands between them
const DROP_LEAD = 2 * SLICE;               // a command to drop or delay a message is logged this long before the message is sent
const SEARCH_STEP_MS = 50, SEARCH_SPAN = 5e9;   // of the search for the next event
const PROGRESS_DELAY_MS = 400;             // a run that opens sooner needs no message
let request, session, sides = {}, rings = {}, log = [], followedRequest, userKey, userKeys = [], lastProblem = "";
let now = 0, end = 0;                      // the time that the page shows, and the time that the engine has reached
let endAtSeek = 0;                         // `end` when the user last moved the clock; the page is rewound until it gets there
let speed = .1, speedChoices, inspectedNode = "", playing = true, key = "cart", lastKey = "cart", timelineDrawnAt = 0, responseCount = 0, lastRenderKey = "";
const timeline = new Timeline($("time")), lesson = new Lesson($("moment"), () => play());

const requestForm = new RequestForm($("request"), runCommand, () => lastRenderKey = "");
const setup = new Setup($("setup"), ask, restart);

// Whatever moves the clock or changes the run is a task. Tasks run one at a time, in the order of the user's clicks.
let tasks = Promise.resolve(), waitingActions = 0, isLookingAhead = false;
function enqueue(task) { return tasks = tasks.then(task).catch(reportError); }

async function act(task) {                 // enqueues an action of the user; a simulation's clock stands still until it is done
  waitingActions += 1;
  $("sides").ariaBusy = true;
  const result = await enqueue(task);
  waitingActions -= 1;
  $("sides").ariaBusy = waitingActions > 0;
  return result;
}

// Returns the engine's response. If the engine cannot be reached, that has `error` and `failure`.
async function ask(message) {
  try { return await request(message); } catch (failure) { return {error: failure.message, failure}; }
}

function showError({error, evicted, failure}) {
  if (!evicted && !failure) return showNotice(error);
  pause();
  showNotice(session?.real === false ? `${error} Your run is saved in this page's URL.` : error, {Reconnect: reconnect});
}

async function reconnect() {               // a simulation is deterministic, so its log restores the run
  if (!session) return location.reload();
  const failed = await act(() => open({...session.options, log}, session.real ? 0 : now));
  if (failed && !failed.failure?.needsReload) return showError(failed);
  play();
  if (failed) location.reload();
}

async function openFromUrl(position) {
  let failed;
  try { failed = await open(optionsFromUrl(), position?.now, {until: position?.endAtSeek}); } catch (error) { failed = {error: error.message}; }
  if (!failed) return position ? restore(position) : session.begin || playFromStart();
  if (failed.failure) return showError(failed);
  pause();
  showNotice(failed.error, {"Free play": () => restart({scenario: "", set: [], log: []}), Setup: showSetup});
}

function playFromStart() {
  play();
  if (session.real || !log.length || session.skipped.length) return;
  const actions = log.length === 1 ? "1 action" : `${log.length} actions`, lastActionAt = log.at(-1)[0];
  showNotice(`The page is replaying a saved run with ${actions}. If you do something before the last one, the run branches at that point.`,
    {"Skip to the end": () => act(() => seekTo(lastActionAt + SLICE)), OK: hideNotice}, () => now > lastActionAt);
}

// A page that embeds this one opens a new run every time, and `lab watch` always begins at the failure.
function rememberPosition() {
  if (!session || session.real || session.begin || frameElement) return;
  savePosition({now, endAtSeek, playing, speed, key, node: requestForm.node});
}

function restore(position) {
  followedRequest = last(Object.values(sides)[0].requests, now)?.number;
  userKey = last(Object.values(sides)[0].requests, now)?.key;
  if (userKey) requestForm.suggestKey(userKey);
  requestForm.node = position.node;
  selectSpeed(position.speed);
  selectView(position.key);
  position.playing ? play() : pause();
}

async function restart(options) {          // returns an error message if the run does not open
  const failed = await act(() => open(options, 0, {keepsPreviousUrl: true}));
  if (!failed) play();
  return failed?.error;
}

// Opens a run, simulates it at least up to `until`, and shows the time `when`. Returns the engine's response if that fails.
async function open(options, when = 0, {until = 0, keepsPreviousUrl = false} = {}) {
  const progress = when ? `Simulating the run again up to ${(Math.max(when, until) / 1e9).toFixed(2)} s.` : "Starting the clusters.";
  const timer = setTimeout(() => showProgress(progress), PROGRESS_DELAY_MS);
  const response = await ask({open: {...options, until: Math.max(when, until)}});
  clearTimeout(timer); showProgress("");
  if (response.error) return response;
  hideNotice(); lastProblem = "";
  options = {...options, seed: response.seed}; session = {...response, options}; log = options.log;
  document.body.classList.toggle("live", session.real);
  if (!session.real) saveInUrl(options, log, keepsPreviousUrl);
  document.body.classList.toggle("lesson", Boolean(options.scenario || response.begin));
  document.body.classList.toggle("inspecting", "begin" in response);
  buildSides(response); requestForm.open(response, log);
  if (session.real) speed = 1;
  lesson.open(response, sides, log);
  if (response.skipped.length) showNotice(`The run in the URL continues without these actions:\n${response.skipped.slice(0, 3).join("\n")}`);
  addFacts(response);
  now = when || response.begin || 0; endAtSeek = end; timelineDrawnAt = 0;
  if (response.begin && !when) { selectStepNode(); pause(); }
  if (!when) followedRequest = userKey = undefined;
  selectView(when ? key : response.moments[0]?.show || (response.keys.includes(key) ? key : response.keys[0]));
}

function buildSides({nodes, clients, systems, summaries, one_leader, begin, matters}) {
  const speeds = begin === undefined ? SPEEDS : INSPECT_SPEEDS;
  if (speeds !== speedChoices) {
    speedChoices = speeds;
    selectSpeed(Object.values(speeds)[1]);
  }
  TITLES.leader = one_leader ? "One leader" : "Multi-leader";
  sides = {}; rings = {}; inspectedNode ||= nodes[0];
  for (const [name, title] of Object.entries(TITLES)) {
    const section = document.querySelector(`[data-side=${name}]`);
    section.classList.toggle("fields", !(name in systems));
    section.classList.remove("lost", "stale");
    if (!(name in systems)) { section.replaceChildren(); delete section.dataset.renderKey; continue; }
    section.innerHTML = `<header><h1>${title}</h1><div class="state"></div><p><b class="system"></b> <span class="settings"></span></p></header><div class="loss" role="status"></div><svg class="net"></svg><div class="captions" aria-live="polite"></div><ol class="outcomes" aria-label="Your requests" aria-live="polite"></ol>`;
    section.querySelector(".system").textContent = systems[name];
    section.querySelector(".settings").textContent = section.querySelector("header p").title = summaries?.[name] ?? "";
    sides[name] = new Side(Object.keys(clients), speeds === INSPECT_SPEEDS ? 100 : 1);
    const ring = rings[name] = new Ring(section.querySelector(".net"), nodes, clients);
    if (matters?.length) ring.traceLabel = traceLabeller(matters);
    if (session) bindPointer(ring, gestures(name));
    new ResizeObserver(() => { ring.fit(); lastRenderKey = ""; }).observe(section.querySelector(".net"));
  }
}

function addFacts(response) {
  end = response.now; responseCount += 1;
  for (const name in sides) sides[name].addFacts(response.sides[name], end);
  lesson.captions.findStops(end);
  if (response.problem && response.problem !== lastProblem) {
    if (session.real) showNotice(response.problem, {Reconnect: reconnect, OK: hideNotice});
    else showNotice(`The run ended: ${response.problem}`, {Restart: () => restart({...session.options, log: []}), OK: hideNotice});
  }
  lastProblem = response.problem;
}

async function advance(ms) {               // returns whether the engine has advanced
  const response = await ask({run: ms});
  response.error ? showError(response) : addFacts(response);
  return !response.error;
}

// Returns whether the page shows a command of the log at the current time.
const hasHappened = ([ns, [kind]]) => kind === "drop" || kind === "delay" ? ns + DROP_LEAD <= now : ns < now;

// Replays the run up to the current time, without the commands that are still to come, and with those in `added`.
// Returns whether that worked.
async function branch(added = []) {
  const before = log, at = now, kept = log.filter(hasHappened), dropped = log.length - kept.length;
  const failed = await open({...session.options, log: [...kept, ...added].sort((a, b) => a[0] - b[0])}, at, {keepsPreviousUrl: dropped > 0});
  if (failed) showError(failed);
  else if (dropped) showNotice(`You have changed the run at ${(at / 1e9).toFixed(2)} s, so ${dropped === 1 ? "its later action is" : `its ${dropped} later actions are`} gone.`,
    {Undo: () => act(() => open({...session.options, log: before}, at)), OK: hideNotice});
  return !failed;
}

// The engine executes a command at `end`. That is close enough while it is only ahead to keep the animation smooth.
function needsBranch() {
  if (session.real) return false;
  if (!log.every(hasHappened)) return true;
  return speedChoices === INSPECT_SPEEDS ? now < end : now < endAtSeek && end - now >= SLICE;
}

function runCommand(...command) { return act(() => executeCommand(command)); }

async function executeCommand(command) {
  if (!session) return;
  hideNotice();
  if (needsBranch() && !await branch()) return;
  const at = end, response = await ask({do: command});
  if (response.error) return showError(response);
  addFacts(response);
  if (!session.real) {
    log.push([at, command]); saveInUrl(session.options, log);
    await advance(.001);                   // the shortest step of the simulation, after which the command has an effect
  }
  playing ? playTo(end) : now = end;
}

// Drops or delays a message in flight, by replaying the run from just before it was sent.
const dropOrDelay = (what, side, {number, t}) => act(() => branch([[Math.max(0, Math.floor(t - DROP_LEAD)), [what, side, number]]]));

// The clock.
let lastFrameTime = performance.now();
function tick(frameTime) {
  const passed = Math.min(100, frameTime - lastFrameTime); lastFrameTime = frameTime;
  if (playing && session && (session.real || !waitingActions)) {
    if (session.real && end - now > 500 * MS) now = end;     // the page fell behind real time: catch up
    playTo(Math.min(end, now + passed * speed * MS));
    if (end - now < Math.max(15, 80 * speed) * MS && !isLookingAhead) {
      isLookingAhead = true;
      enqueue(() => advance(Math.max(10, 60 * speed))).then(() => isLookingAhead = false);
    }
  }
  const renderKey = [now, responseCount, key, speed, playing, lesson.answered.size, innerWidth > innerHeight].join();
  if (session && renderKey !== lastRenderKey) { lastRenderKey = renderKey; draw(frameTime); }   // drawing dominates on a slow machine, so skip unchanged frames
  requestAnimationFrame(tick);
}

function playTo(next) {                    // moves the clock forward, but pauses at a stop of the lesson on the way
  const stop = lesson.captions.nextStop(now, next);
  const lost = Object.values(sides).flatMap(side => within(side.lost, now, stop?.t ?? next))[0];
  if (lost && lost.key !== key && key !== userKey) selectView(lost.key);   // switch to the key that lost a write
  now = stop?.t ?? next;
  if (stop?.moment.show) selectView(stop.moment.show);
  if (stop) { selectStepNode(); pause(); $("moment").lastElementChild.focus(); }
}

function pause() { playing = false; $("play").textContent = "Play"; }
function play() { playing = true; $("play").textContent = "Pause"; }
const togglePlay = () => playing ? pause() : lesson.revealAnswer() || play();

async function seekTo(t) {
  if (t > end) await advance((t - end) / MS);
  now = Math.max(0, Math.min(end, t)); endAtSeek = end;
}
function seekBy(ms) { pause(); act(() => seekTo(now + ms * MS / (speedChoices === INSPECT_SPEEDS ? 100 : 1))); }

const STEP_EVENTS = /elected|write_lost|stale_read|election_started|siblings|peer_suspected|delete_undone|log_truncated|instance_recovered/;

// Returns the times at which a step stops. The user's request stops it when it is sent, when a node stores it, and when it ends.
function stepTimes() {
  if (speedChoices === INSPECT_SPEEDS) return lesson.captions.stops.map(({t}) => t);
  const facts = Object.values(sides).flatMap(side => [
    ...side.events.filter(event => event.fault || STEP_EVENTS.test(event.kind)), ...side.requests, ...side.outcomes.values(),
    ...Object.values(side.stored).filter(([first]) => first.key.startsWith(USER_KEY_PREFIX)).flat()]);
  return facts.map(({t}) => t).filter(t => t <= end).sort((a, b) => a - b);
}

function step(direction) {
  pause();
  const near = speedChoices === INSPECT_SPEEDS ? 1000 : MS;   // events that are this close together are one step
  act(async () => {
    if (!session) return;
    await (direction > 0 ? stepForward(near) : seekTo(stepTimes().findLast(t => t < now - near && t > 0) ?? (session.begin ? now : 0)));
    selectStepNode();
  });
}

// The clock runs along with the search for the next event, and the user's next click ends that search.
async function stepForward(near) {
  const from = now;
  for (let tries = 0; ; tries++) {
    const times = stepTimes(), next = times.find(t => t > from);
    if (next) return seekTo(times.findLast(t => t <= next + near));
    if (session.begin || tries && (playing || waitingActions > 1)) return;
    if (tries) now = Math.min(end, from + SEARCH_SPAN);
    if (now >= from + SEARCH_SPAN) return showNotice(`There was no event in these ${SEARCH_SPAN / 1e9} s. Send a request or inject a fault.`, {OK: hideNotice}, () => playing);
    if (!await advance(SEARCH_STEP_MS)) return;
    endAtSeek = end;
  }
}
function selectStepNode() { inspectedNode = lesson.captions.at(now)?.moment.node ?? inspectedNode; }   // selects the node of the current step

// Rendering.
function draw(frameTime) {
  hideNoticeIfOver();
  drawRequests();
  for (const [name, ring] of Object.entries(rings)) {
    const side = sides[name], section = document.querySelector(`[data-side=${name}]`);
    const lost = until(side.lost, now);
    ring.t = now; ring.draw(side, Object.keys(side.logs).length ? key : lastKey, now, lost);
    drawLoss(section, lost, until(side.staleReads, now), until(side.totals, now));
    drawStatus(section, side, key, now, speed, session.idle_captions[name]);
  }
  const panel = document.querySelector(".fields");
  if (panel) drawFields(panel, Object.values(sides)[0], inspectedNode, now);
  lesson.draw(now, playing);
  if (frameTime - timelineDrawnAt > 250 || !playing) { timeline.draw(Object.entries(sides).map(([name, side]) => [TITLES[name], side]), key, timelineStart(), end, lesson.captions.stops); timelineDrawnAt = frameTime; }
  timeline.moveCursor(now);
  Object.assign($("time"), {ariaValueMax: end / 1e9, ariaValueNow: now / 1e9});
  if (session.real) {
    const busy = Object.values(sides).some(side => within(side.busy, now - REAL_TIMELINE_SPAN, now).length);
    $("real").textContent = busy ? "Machine overloaded: some waits are not caused by the clusters" : "Real processes: no slow motion or rewind";
  }
  $("clock").textContent = `${(now / 1e9).toFixed(speedChoices === INSPECT_SPEEDS ? 5 : 2)} s`;
}

const timelineStart = () => Math.max(session.from ?? 0, end - (session.real ? REAL_TIMELINE_SPAN : FACT_RETENTION));

function drawRequests() {
  const first = Object.values(sides)[0], latest = last(first.requests, now);
  if (latest && latest.number !== followedRequest) {
    if (latest.key !== userKey) requestForm.suggestKey(latest.key);
    selectView(userKey = latest.key);
  }
  followedRequest = latest?.number;
  const used = [...new Set(until(first.requests, now).map(each => each.key))];
  if (JSON.stringify(used) !== JSON.stringify(userKeys)) { userKeys = used; drawKeyChoices(); }
  document.body.classList.toggle("has-requests", first.requests.length > 0);
  $("background").textContent = `${first.areClientsStopped(now) ? "Start" : "Stop"} background clients`;
  if (speedChoices === INSPECT_SPEEDS) return;
  drawExercise($("exercise"), sides, session.nodes, now, session.keeps_siblings);
  for (const [name, side] of Object.entries(sides)) {
    drawOutcomes(document.querySelector(`[data-side=${name}] .outcomes`), side, now, playing);
    rings[name].drawUser(side, now, requestForm.node);
  }
}

// The user's actions.
const gestures = side => ({
  clickNode(node) { if (speedChoices !== INSPECT_SPEEDS) return killOrRestart(node); inspectedNode = node; lastRenderKey = ""; },
  clickClient: home => requestForm.node = home,
  nodeCommand: (what, node) => what === "kill" ? killOrRestart(node) : runCommand(what, node),
  pressMessage({source, to, called, what, text}) {
    pause();
    return `${source} to ${to}: ${called ?? (speedChoices === INSPECT_SPEEDS ? "" : what.replaceAll("_", " "))} ${text ?? ""}`;
  },
  messageCommand: (what, message) => dropOrDelay(what, side, message),
  cut: groups => runCommand("cut", groups),
});

function killOrRestart(node) {
  // A real process needs a moment to react, and the page lags behind it.
  for (const group of document.querySelectorAll(`[data-node="${node}"]`)) group.animate({opacity: [.3, 1]}, 600);
  act(() => {
    const off = Object.values(sides).filter(side => ["down", "paused"].includes(side.role(node, now).role));
    if (off.length && off.every(side => side.isStarting(node, now))) return showNotice(`${node} is still starting.${playing ? "" : " Press Play to let it finish."}`);
    return executeCommand([off.length ? "start" : "kill", node]);
  });
}

function split() {
  const size = session?.nodes.length >> 1;
  size ? runCommand("cut", [session.nodes.slice(0, size), session.nodes.slice(size)]) : showNotice("A network partition needs at least two nodes.");
}

async function showSetup() {
  pause();
  const failed = await setup.show(session);
  if (failed) showError(failed);
}

async function copyLink() {
  const isCopied = await navigator.clipboard?.writeText(location.href).then(() => true, () => false);
  const later = location.search ? " To replay it after this server has stopped, start the server again, and append the part from # on to its URL." : "";
  showNotice(`This page's URL replays your run with all of its faults and requests${isCopied ? ", and has been copied" : ""}.${later}`);
}

// Buttons and keyboard shortcuts.
function drawChoices(box, names, chosen, pick) {
  box.replaceChildren(...names.map(name => { const button = document.createElement("button"); button.textContent = button.title = name; button.className = name === chosen ? "on" : ""; button.onclick = () => { pick(name); drawChoices(box, names, name, pick); }; return button; }));
}
function selectSpeed(chosen) {
  const names = Object.keys(speedChoices);
  speed = chosen;
  drawChoices($("speeds"), names, names.find(name => speedChoices[name] === chosen), name => speed = speedChoices[name]);
}
function drawKeyChoices() {
  const logs = Object.values(sides).some(side => Object.keys(side.logs).length) ? ["log"] : [];
  drawChoices($("keys"), [...new Set([...session.keys, ...logs, ...userKeys, key])], key, selectView);
  $("keys").scrollTop = $("keys").querySelector(".on").offsetTop - $("keys").offsetTop;
}
function selectView(what) {                  // shows a key or the log; a side without a log keeps showing the previous key
  if (what !== "log") lastKey = what;
  key = what; drawKeyChoices();
  const users = session.key_users[lastKey] ?? [], names = new Intl.ListFormat("en-GB").format(users);
  $("hint").lastElementChild.textContent = users.length && users.length <= 2 ? `Only ${names} ${users.length > 1 ? "use" : "uses"} the key ${lastKey}.` : "";
}
const toggleLegend = () => $("legend").hidden = !$("legend").hidden;
$("play").onclick = togglePlay;
$("back").onclick = () => step(-1); $("next").onclick = () => step(1);
$("split").onclick = split; $("heal").onclick = () => runCommand("heal");
$("background").onclick = () => act(() => executeCommand(["background", Object.values(sides)[0].areClientsStopped(now) ? "on" : "off"]));
$("save").onclick = copyLink; $("setup-button").onclick = showSetup;
$("legend-button").onclick = $("legend-close").onclick = toggleLegend;
// A button that was clicked gives up the focus, so that Space pauses the run instead of pressing it again.
addEventListener("click", event => { if (event.detail && !$("setup").open) event.target.closest("button")?.blur(); }, true);
$("time").onpointerdown = $("time").onpointermove = event => {
  if (!event.buttons || !session || session.real) return;
  const at = new DOMPoint(event.clientX, event.clientY).matrixTransform($("time").getScreenCTM().inverse());
  const t = timeline.timeAt(at.x);
  pause(); act(() => seekTo(Math.min(end, t)));
};
addEventListener("keydown", event => {
  const overlay = [$("menu"), $("legend")].find(box => !box.hidden);
  if (event.key === "Escape" && overlay) {
    overlay.hidden = true;
    return event.stopImmediatePropagation();   // a page that embeds this one would close it
  }
  const isForControl = event.target.matches("input, select") || event.key === " " && event.target.matches("button");
  if ($("setup").open || isForControl || event.ctrlKey || event.metaKey || event.altKey || !session) return;
  const killLeader = () => { const leader = sides.leader?.leader(now); return leader && executeCommand(["kill", leader]); };
  const timeKeys = {" ": togglePlay, ArrowLeft: () => step(-1), ArrowRight: () => step(1), ",": () => seekBy(-10), ".": () => seekBy(10)};
  const done = {...(session.real ? {} : timeKeys), l: () => act(killLeader), h: () => runCommand("heal"), f: () => document.documentElement.requestFullscreen?.(),
    k: () => { const all = $("keys").children; all[([...all].findIndex(item => item.className) + 1) % all.length].click(); },
    p: split, g: toggleLegend, "?": toggleLegend}[event.key.length > 1 ? event.key : event.key.toLowerCase()] ?? (/^[1-9]$/.test(event.key) && session.nodes[event.key - 1] ? () => killOrRestart(session.nodes[event.key - 1]) : null);
  if (done) { event.preventDefault(); done(); }
});

// Draw a placeholder while the engine starts.
drawLegend($("legend").querySelector("div"));
function showProgress(text) { $("progress").textContent = text; }
document.addEventListener("loading", event => { showProgress(event.detail); $("legend").hidden = false; });   // something to read meanwhile
const placeholders = [1, 2, 3, 4, 5];
buildSides({nodes: placeholders.map(item => `n${item}`), clients: Object.fromEntries(placeholders.map(item => [`c${item}`, `n${item}`])), systems: {leader: "…", leaderless: "…"}, one_leader: true});
for (const name in rings) rings[name].draw(sides[name], key, 0, []);
try {
  request = await connect();
  addEventListener("hashchange", () => act(() => openFromUrl()));
  addEventListener("pagehide", rememberPosition);
  document.addEventListener("visibilitychange", rememberPosition);   // a browser may discard a hidden tab without another event
  const position = frameElement ? undefined : savedPosition();
  await act(() => openFromUrl(position));
  requestAnimationFrame(tick);
} catch (error) { showNotice(`The page failed to start: ${error.message}`, {Reload: () => location.reload()}); }
showProgress(""); $("legend").hidden = true;
