// A lab: its sheet, an editor for each file, and the results of the checks.
import {describePoints, describeResults, runCheck, totalPoints} from "./checks.js";
import {$, choose, element, isSaying, say, showView} from "./dom.js";
import {Editor} from "./editor.js";
import {mentionOtherVersions, openRestore} from "./restore.js";
import {readBase64, saveZip} from "./transfer.js";
import {openLive, openReport, showReport} from "./viewer.js";

const ANSWERS = "answers.toml";
const OPEN_MEGABYTES_MAX = 50;
const button = (text, onclick) => element("button", {onclick}, text);

// Sends "change" when a simulation ends, because the student may have left its lab and come back meanwhile.
export const reportEvents = new EventTarget();

function selectTab(section, index) {
  [...$(".panes", section).children].forEach((pane, other) => {
    pane.hidden = other !== index;
    $(".tabs", section).children[other].ariaPressed = other === index;
  });
}

export class LabView {
  constructor(lab, catalogue, student, python) {
    Object.assign(this, {lab, catalogue, student, python, saved: student.work, task: lab, editors: {}, shownReports: [], activity: ""});
    const view = this.view = showView("lab", `Lab ${lab.number}: ${lab.title}`);
    for (const [name, original] of Object.entries(lab.files)) {
      const box = $(".editors", view).appendChild(element("div"));
      const onChange = () => {
        this.drawHeading();
        this.drawLock();
      };
      this.editors[name] = new Editor(box, {
        name, work: this.saved, path: `${lab.name}/${name}`, original, lockFormat: catalogue.lockFormat, onRun: () => this.check(), onChange,
      });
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
    $(".restore", view).onclick = () => openRestore(this.editors[this.file]);
    const chooser = $("input[type=file]", view);
    $(".open", view).onclick = () => { if (!this.isBusy) chooser.click(); };
    chooser.onchange = () => {
      if (chooser.files.length) this.open(chooser.files[0]);
      chooser.value = "";
    };
    $(".lock button", view).onclick = () => this.moveLock();
    $(".without-id button", view).onclick = () => student.ask();
    this.showVisit();
    if (!student.id) student.ask();
  }

  destroy() {
    for (const editor of Object.values(this.editors)) editor.destroy();
  }

  // A Work of requests.py.
  get work() {
    const editors = Object.values(this.editors), {student, course} = this.saved;
    const format = Math.min(...editors.map(editor => editor.version.lockFormat));
    return {lab: this.lab.name, student, course, format, files: Object.fromEntries(editors.map(editor => [editor.name, editor.text]))};
  }

  // The visit's latest check of this lab, if there is one.
  get latestCheck() { return this.saved.checks.get(this.lab.name); }

  get isBusy() { return Boolean(this.activity || this.latestCheck?.isRunning); }

  loadWork() {
    const isOtherVisit = this.saved !== this.student.work;
    this.saved = this.student.work;
    for (const editor of Object.values(this.editors)) editor.load(this.saved);
    if (isOtherVisit) return this.showVisit();
    this.drawHeading();
    this.drawLock();
  }

  showCheck(check) { if (check === this.latestCheck) this.drawResults(); }

  // Removes everything of the previous visit, and shows the task of the present student.
  showVisit() {
    this.task = this.lab;
    this.closeReports();
    this.drawReports();
    this.drawSheet();
    this.drawResults();
    this.drawLock();
    if (!this.saved.student) return;
    this.loadAssignment();
    Object.values(this.editors).forEach(mentionOtherVersions);
  }

  selectFile(name) {
    this.file = name;
    selectTab($(".work", this.view), Object.keys(this.editors).indexOf(name));
  }

  // The seed and an experiment's twist depend on the student id.
  async loadAssignment() {
    const {saved} = this, task = await this.python.call("assignment", {work: this.work});
    if (saved !== this.student.work || !this.view.isConnected) return;
    if (task.wasWaiting) return this.loadAssignment();
    if (task.error) return;
    this.task = task;
    this.drawSheet();
    this.drawHeading();
    if (!this.latestCheck?.parts) this.drawParts(this.task.parts);
  }

  drawSheet() {
    const sheet = $(".sheet", this.view), {seed, twist} = this.task;
    // The sheet was rendered when the site was built, and the seed is a number.
    const html = this.lab.sheets[twist ?? ""].replaceAll("{seed}", seed ?? "YOUR-SEED");
    if (html === this.sheetHtml) return;
    sheet.innerHTML = this.sheetHtml = html;
    if (!this.lab.side && seed === null) ($("h1", sheet) ?? sheet.firstElementChild).after(element("p", {className: "note"}, "Your own seed and task appear here once you have entered your student id and Python has loaded."));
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
  // `keep` gets a successful response even if the student has left the lab.
  async request(activity, name, values = {}, keep) {
    if (this.saved.student) return this.call(activity, name, {work: this.work, ...values}, keep);
    this.student.ask();
    return null;
  }

  // Like `request`, for a call that does not need the work.
  async call(activity, name, values, keep) {
    if (this.isBusy) return null;
    const {saved} = this, error = $(".error", this.view);
    this.activity = activity;
    this.drawHeading();
    error.textContent = "";
    this.revealResults();
    const response = await this.python.call(name, values);
    if (!response.error) keep?.(response);
    this.activity = "";
    this.drawHeading();
    // The response is for the student who asked.
    if (saved !== this.saved) return null;
    error.textContent = response.error ?? "";
    return response.error || !this.view.isConnected ? null : response;
  }

  check() {
    if (this.isBusy) return;
    if (!this.saved.student) return this.student.ask();
    this.revealResults();
    runCheck(this.python, this.saved, this.work, this.catalogue.version);
  }

  // A command may run the student's files of other labs. The option for a missing one is left out.
  withSolutions(command) {
    const solutions = {}, missing = [];
    for (const [option, module] of command.matchAll(/ --leader(?:less)? (\w+):backend\b/g)) {
      const name = `${module}.py`, text = this.saved.solution(name);
      if (name in this.lab.files) continue;
      if (text === undefined) {
        missing.push(name);
        command = command.replace(option, "");
      } else solutions[name] = text;
    }
    return {command, solutions, missing};
  }

  // Each report gets a tab next to the instructions, so that the student can copy numbers from it.
  async simulate(written) {
    const {command, solutions, missing} = this.withSolutions(written.replace(/--seed \S+/, "--seed {seed}"));
    const reports = this.saved.reports(this.lab.name), reading = $(".reading", this.view);
    const keep = response => {
      reports.set(command, response);
      reportEvents.dispatchEvent(new Event("change"));
    };
    if (!await this.request("Simulating…", "simulate_lab", {command, solutions}, keep)) return;
    if (missing.length) say(missing.map(name => `You have no ${name} in this browser, so the built-in system ran in its place.`).join(" "));
    const index = 1 + [...reports.keys()].indexOf(command);
    selectTab(reading, index);
    $(".tabs", reading).children[index].focus();
  }

  // Shows those of the visit's reports of this lab that are new to this view. It selects none of them.
  drawReports() {
    const reading = $(".reading", this.view), tabs = $(".tabs", reading), panes = $(".panes", reading);
    [...this.saved.reports(this.lab.name)].forEach(([command, response], index) => {
      if (index === this.shownReports.length) {
        // The commands of a sheet may differ only in an option.
        const label = command.replace("replication simulate ", "").replace(" --seed {seed}", "");
        tabs.append(Object.assign(button(label, () => selectTab(reading, index + 1)), {ariaPressed: false}));
        panes.append(element("div", {className: "frame", hidden: true}));
      }
      if (response !== this.shownReports[index]) showReport(panes.children[index + 1], response.pages, response.report);
      this.shownReports[index] = response;
      tabs.hidden = false;
    });
  }

  closeReports() {                         // they are of another student's seed
    const reading = $(".reading", this.view);
    for (const report of reading.querySelectorAll(":is(.tabs, .panes) > :not(:first-child)")) report.remove();
    this.shownReports = [];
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

  download() {
    const {work} = this, {fileBytesMax} = this.catalogue;
    saveZip(this.catalogue.courseZip ? {...work, course_folder: true} : work);
    const oversized = Object.keys(work.files).find(name => new Blob([work.files[name]]).size > fileBytesMax);
    if (oversized) say(`The zip was saved, but it cannot be graded: ${oversized} is larger than ${fileBytesMax / 1e6} MB.`, {isWarning: true});
    else if (ANSWERS in work.files) this.warnOfUnanswered(work);
  }

  // The zip is saved first, because Python may be loading or busy.
  async warnOfUnanswered(work) {
    const {saved} = this, waiting = "The zip was saved. Looking for missing answers…";
    say(waiting);
    const {unanswered, error} = await this.python.call("unanswered", {work});
    if (saved !== this.student.work) return;
    if (error) say("The zip was saved, but it could not be checked for missing answers.");
    else if (unanswered) say(`The zip of lab ${this.lab.number} was saved, but it is incomplete. ${unanswered} Press Check for the details.`, {isWarning: true});
    else if (isSaying(waiting)) say("The zip was saved, and no answer is missing.");
  }

  async open(file) {
    const fail = problem => { $(".error", this.view).textContent = `${file.name} ${problem}`; };
    say("");
    if (file.size > OPEN_MEGABYTES_MAX * 1e6) return fail(`is larger than the limit of ${OPEN_MEGABYTES_MAX} MB`);
    const content = await readBase64(file).catch(error => fail(`cannot be read: ${error.message}`));
    // The visit may have ended while the file was being chosen.
    if (content === undefined || !this.saved.student) return;
    const response = await this.call("Opening…", "open_file", {lab: this.lab.name, name: file.name, content});
    if (!response) return;
    const {files, task} = response, names = Object.keys(files);
    if (task && !await this.settleOwner(file.name, task.student.trim())) return;
    const copied = names.filter(name => this.editors[name].replace({text: files[name], lockFormat: task?.format}, "before Open"));
    const sentences = [`Opened ${names.join(" and ")}.`];
    if (copied.length) sentences.push("Your previous text is under Restore.");
    if (task && task.student !== this.saved.student) sentences.push(`The file is from the id "${task.student}", which has other seeds.`);
    if (task && task.course !== this.saved.course) sentences.push("The file is from another course, whose task may differ.");
    this.selectFile(names[0]);
    say(sentences.join(" "));
  }

  // If a file is from another id, asks whose work it is to become, and changes to that id. Returns false if cancelled.
  async settleOwner(fileName, owner) {
    const {id} = this.student;
    if (!owner || owner === id) return true;
    const chosen = await choose("Who is working?", `${fileName} is from the id "${owner}", but this tab has the id "${id}".`,
      [[`I am "${owner}"`, owner], [`I am "${id}": copy the file into my work`, id]]);
    if (chosen === owner) this.student.enter(owner);
    return chosen !== null;
  }

  // Offers to move work that was begun with an earlier release to the site's release.
  drawLock() {
    const release = this.catalogue.earlierReleases[this.work.format], note = $(".lock", this.view);
    note.hidden = !release;
    $(".release", note).textContent = release;
  }

  async moveLock() {
    const {work} = this, response = await this.request("Moving…", "move_lock");
    if (!response) return;
    if (JSON.stringify(work) !== JSON.stringify(this.work)) return say("The lab was not moved, because you edited it meanwhile. Try again.");
    for (const [name, editor] of Object.entries(this.editors))
      editor.replace({text: response.files[name], lockFormat: this.catalogue.lockFormat}, "before the move to a new release");
    this.saved.checks.delete(this.lab.name);
    this.drawResults();
    say(response.advice);
  }

  // On a narrow screen, the results are below the editor and may be out of sight.
  revealResults() {
    const results = $(".results", this.view);
    results.scrollTop = 0;
    results.scrollIntoView({block: "nearest"});
  }

  drawResults() {
    const check = this.latestCheck;
    $(".error", this.view).textContent = check?.error ?? "";
    $(".unanswered", this.view).textContent = check?.unanswered ?? "";
    this.drawHeading();
    this.drawParts(check?.parts ?? this.task.parts, check?.pages && check);
  }

  // The heading says what is running, or else gives the points of the last check, which may be of an earlier visit.
  drawHeading() {
    const check = this.latestCheck, isChecked = Boolean(check?.pages), results = $(".results", this.view);
    const parts = isChecked ? check.parts : this.task.parts;
    const earlier = describePoints(this.lab, this.saved, this.catalogue.version);
    let points = earlier ? `Last check: ${earlier}` : `${totalPoints(parts)} points, not checked yet`;
    if (isChecked) points = describeResults(parts);
    const heading = $("h2", results), text = this.activity || (check?.isRunning ? "Checking…" : points);
    // A screen reader would announce the same text again after every keystroke.
    if (heading.textContent !== text) heading.textContent = text;
    results.classList.toggle("outdated", isChecked && JSON.stringify(check.work) !== JSON.stringify(this.work));
    this.view.ariaBusy = String(this.isBusy);
  }

  // If `parts` are the results of a finished check, `checked` is that check.
  drawParts(parts, checked) {
    $(".results ol", this.view).replaceChildren(...parts.map((part, index) => {
      const [className, mark] = part.score ? ["passed", "✔"] : part.ownRelease ? ["ungraded", "?"] : part.ran ? ["failed", "✘"] : ["", "○"];
      const item = element("li", {className}, element("h3", {}, element("b", {}, mark), element("span", {}, `${index + 1}. ${part.name}`),
        element("small", {}, part.ran ? `${part.ownRelease ? "?" : part.score} of ${part.points}` : `${checked && part.isSecret ? `${part.isUndecided ? "?" : 0} of ` : ""}${part.points}`)));
      const skipReason = part.skipReason || (part.isPrivate && "This part is private: it runs only in grading.");
      if (skipReason) item.append(element("p", {}, skipReason));
      if (part.ownRelease) item.append(element("p", {}, `Not graded, because you began this lab with release ${part.ownRelease}.`));
      if (part.ran) item.append(...part.reasons.map(reason => element("p", {className: reason.startsWith("Hint: ") ? "hint" : ""}, reason)));
      if (checked && (part.report || part.replaySeed !== null)) item.append(element("div", {className: "actions"},
        part.report && button(part.hasTrace ? "Show the trace" : "Show the report", () => openReport(`Part ${index + 1}: ${part.name}`, checked.pages, part.report)),
        part.replaySeed !== null && button("Replay in slow motion", () => this.replay(checked.work, index + 1, part.replaySeed))));
      if (part.printed) item.append(element("details", {}, element("summary", {}, "What your code printed"), element("pre", {tabIndex: 0}, part.printed)));
      return item;
    }));
  }
}
