// A lab: its sheet, an editor for each file, and the results of the checks.
import {$, element, load, save, showView} from "./dom.js";
import {Editor} from "./editor.js";
import {openLive, openReport, showReport} from "./viewer.js";

const sum = (parts, field) => parts.reduce((total, part) => total + (part[field] ?? 0), 0);
const button = (text, onclick) => element("button", {onclick}, text);

function selectTab(section, index) {
  [...$(".panes", section).children].forEach((pane, other) => {
    pane.hidden = other !== index;
    $(".tabs", section).children[other].ariaPressed = other === index;
  });
}

export class LabView {
  constructor(lab, course, python) {
    Object.assign(this, {lab, course, python, task: lab, editors: {}, reports: [], isBusy: false});
    const view = this.view = showView("lab", `Lab ${lab.number}: ${lab.title}`);
    for (const [name, original] of Object.entries(lab.files)) {
      const box = $(".editors", view).appendChild(element("div"));
      const onChange = () => $(".results", view).classList.add("outdated");
      this.editors[name] = new Editor(box, {name, original, key: `${lab.name}/${name}`, onRun: () => this.check(), onChange});
      $(".files", view).append(button(name, () => this.selectFile(name)));
    }
    this.selectFile(Object.keys(lab.files)[0]);
    view.classList.toggle("experiment", !lab.side);
    $(".reading .tabs button", view).onclick = () => selectTab($(".reading", view), 0);
    $(".check", view).onclick = () => this.check();
    $(".watch", view).onclick = () => this.watch();
    $(".watch", view).hidden = !lab.side;
    $(".download", view).onclick = () => this.download();
    $(".reset", view).onclick = () => this.editors[this.file].reset();
    $("#student").value = load("student") ?? "";
    $("#student").oninput = () => { save("student", $("#student").value.trim()); this.closeReports(); this.loadAssignment(); };
    this.drawSheet();
    this.drawResults(lab.parts);
    this.loadAssignment();
  }

  destroy() { for (const editor of Object.values(this.editors)) editor.destroy(); }

  get work() {
    const files = Object.fromEntries(Object.entries(this.editors).map(([name, editor]) => [name, editor.text]));
    return {lab: this.lab.name, student: $("#student").value.trim(), course: this.course, files};
  }

  selectFile(name) {
    this.file = name;
    selectTab($(".work", this.view), Object.keys(this.editors).indexOf(name));
  }

  // The seed and an experiment's twist depend on the student id.
  async loadAssignment() {
    const {work} = this, task = await this.python.call("assignment", {work});
    if (task.error || work.student !== this.work.student) return;
    this.task = work.student ? task : this.lab;
    this.drawSheet();
    if (!this.isBusy) this.drawResults(this.task.parts);
  }

  drawSheet() {
    const sheet = $(".sheet", this.view), {seed, twist} = this.task;
    // The sheet was rendered when the site was built, and the seed is a number.
    const html = (this.lab.sheet + (this.lab.twists[twist] ?? "")).replaceAll("{seed}", seed ?? "YOUR-SEED");
    if (html === this.sheetHtml) return;
    sheet.innerHTML = this.sheetHtml = html;
    if (!this.lab.side && seed === null) $("h1", sheet).after(element("p", {className: "note"}, "Enter your student id above to get your own seed and task."));
    for (const block of sheet.querySelectorAll("pre")) {
      const commands = block.textContent.trim().split("\n").map(line => line.replace(/\s+#.*/, "").trim());
      if (commands.every(command => this.actionFor(command))) block.replaceWith(...commands.map(command =>
        element("div", {className: "command"}, element("code", {}, command), button("Run", this.actionFor(command)))));
    }
  }

  actionFor(command) {                     // what the page does for a command of the sheet
    if (command === "replication lab check") return () => this.check();
    if (command.startsWith("replication live ")) return () => this.watch();
    if (command.startsWith("replication simulate ")) return () => this.simulate(command);
  }

  // Returns the response, or null if there is none to use. An error is shown with the results.
  async request(activity, name, values = {}, onProgress) {
    if (this.isBusy || !$("#student").reportValidity()) return null;
    const heading = $(".results h2", this.view), error = $(".error", this.view), before = heading.textContent;
    this.isBusy = true;
    this.view.ariaBusy = "true";
    heading.textContent = activity;
    error.textContent = "";
    $(".results", this.view).scrollTop = 0;
    const response = await this.python.call(name, {work: this.work, ...values}, onProgress);
    this.isBusy = false;
    this.view.ariaBusy = "false";
    heading.textContent = before;
    error.textContent = response.error ?? "";
    return response.error || !this.view.isConnected ? null : response;
  }

  async check() {
    if (this.isBusy) return;
    const {work} = this, response = await this.request("Checking…", "check", {}, parts => this.drawParts(parts));
    if (!response) return this.drawResults(this.task.parts);
    this.drawResults(response.parts, {work, pages: response.pages});
    $(".results", this.view).classList.toggle("outdated", JSON.stringify(work) !== JSON.stringify(this.work));
    save(`${this.lab.name}/points`, `${sum(response.parts, "score")} of ${sum(response.parts, "points")}`);
  }

  // Each report gets a tab next to the instructions, so that the student can copy numbers from it.
  async simulate(command) {
    command = command.replace(/--seed \S+/, "--seed {seed}");
    const response = await this.request("Simulating…", "simulate_lab", {command}), reading = $(".reading", this.view);
    if (!response) return;
    if (!this.reports.includes(command)) {
      const number = this.reports.push(command);
      $(".tabs", reading).append(button(command.split(" ")[2], () => selectTab(reading, number)));
      $(".panes", reading).append(element("div", {className: "frame"}));
    }
    const index = 1 + this.reports.indexOf(command);
    showReport($(".panes", reading).children[index], response.pages, response.report);
    selectTab(reading, index);
    $(".tabs", reading).hidden = false;
    $(".tabs", reading).children[index].focus();
  }

  closeReports() {                         // they are of another student's seed
    const reading = $(".reading", this.view);
    for (const report of reading.querySelectorAll(":is(.tabs, .panes) > :not(:first-child)")) report.remove();
    this.reports = [];
    selectTab(reading, 0);
    $(".tabs", reading).hidden = true;
  }

  async watch() {
    const {side, liveScenario, files} = this.lab, module = Object.keys(files)[0].replace(/\.py$/, "");
    if (await this.request("Starting…", "watch_lab"))
      openLive("Your protocol", this.python, {scenario: liveScenario, set: `cluster.${side}=${module}:backend`});
  }

  async replay(work, number, seed) {
    if (await this.request("Replaying…", "watch_failure", {work, number, seed})) openLive(`Part ${number}, seed ${seed}`, this.python);
  }

  async download() {
    const response = await this.request("Packing…", "submit");
    if (response) element("a", {href: `data:application/zip;base64,${response.zip}`, download: response.name}).click();
  }

  // `checked` has the work that these parts are the results of, and their reports.
  drawResults(parts, checked) {
    const points = sum(parts, "points"), results = $(".results", this.view);
    $("h2", results).textContent = checked ? `${sum(parts, "score")} of ${points} points` : `${points} points, not checked yet`;
    results.classList.toggle("checked", Boolean(checked));
    this.drawParts(parts, checked);
  }

  drawParts(parts, checked) {
    $(".results ol", this.view).replaceChildren(...parts.map((part, index) => {
      const [className, mark] = part.score ? ["passed", "✔"] : part.ran ? ["failed", "✘"] : ["", "○"];
      const item = element("li", {className}, element("h3", {}, element("b", {}, mark), element("span", {}, `${index + 1}. ${part.name}`),
        element("small", {}, part.ran ? `${part.score} of ${part.points}` : `${part.points}`)));
      if (part.ran) item.append(...part.reasons.map(reason => element("p", {className: reason.startsWith("Hint: ") ? "hint" : ""}, reason)));
      if (checked && (part.report || part.replaySeed !== null)) item.append(element("div", {className: "actions"},
        part.report && button(part.hasTrace ? "Show the trace" : "Show the report", () => openReport(`Part ${index + 1}: ${part.name}`, checked.pages, part.report)),
        part.replaySeed !== null && button("Replay in slow motion", () => this.replay(checked.work, index + 1, part.replaySeed))));
      if (part.printed) item.append(element("details", {}, element("summary", {}, "What your code printed"), element("pre", {tabIndex: 0}, part.printed)));
      return item;
    }));
  }
}
