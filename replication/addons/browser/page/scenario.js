// A scenario in an editor, next to its report.
import {$, showView} from "./dom.js";
import {Editor} from "./editor.js";
import {pack} from "./link.js";
import {mentionOtherVersions, openRestore} from "./restore.js";
import {openLive, showReport} from "./viewer.js";

export class ScenarioView {
  // `chosen` is one of `scenarios`, or a scenario from a link.
  constructor(scenarios, chosen, seed, student, python) {
    Object.assign(this, {student, python, isBusy: false});
    const view = this.view = showView("scenario", "Scenarios"), select = $("select", view);
    select.append(...[...new Set([...scenarios, chosen])].map(({name, title}) => new Option(title ? `${name}: ${title}` : name, name)));
    select.value = chosen.name;
    select.onchange = () => {
      const next = [...scenarios, chosen].find(({name}) => name === select.value);
      history.replaceState(null, "", next.hash ?? `#${new URLSearchParams({scenario: next.name})}`);
      this.edit(next);
    };
    $(".seed", view).value = seed;
    $(".simulate", view).onclick = () => this.simulate();
    $(".watch", view).onclick = () => this.watch();
    $(".share", view).onclick = () => this.share();
    $(".reset", view).onclick = () => this.editor.reset();
    $(".restore", view).onclick = () => openRestore(this.editor);
    this.edit(chosen);
  }

  destroy() { this.editor?.destroy(); }

  loadWork() {
    const isOtherVisit = this.editor.work !== this.student.work;
    this.editor.load(this.student.work);
    if (!isOtherVisit) return;
    this.clearReport();
    this.say("");
    mentionOtherVersions(this.editor);
  }

  edit({name, hash, text}) {
    this.destroy();
    this.editor = new Editor($(".editors", this.view), {
      name: "scenario.toml", work: this.student.work, path: `scenario/${hash ?? name}`, original: text, onRun: () => this.simulate(),
    });
    mentionOtherVersions(this.editor);
  }

  get seed() { return $(".seed", this.view).value === "" ? null : $(".seed", this.view).valueAsNumber; }

  say(text) { $(".message", this.view).textContent = text; }

  clearReport() {
    $(".frame", this.view).replaceChildren();
    $(".error", this.view).textContent = "";
    $("details", this.view).hidden = true;
  }

  async request(activity, name, values) {
    if (this.isBusy || !$(".seed", this.view).reportValidity()) return null;
    this.isBusy = true;
    this.view.ariaBusy = "true";
    this.say(activity);
    $(".error", this.view).textContent = "";
    const {work} = this.student, response = await this.python.call(name, {text: this.editor.text, ...values});
    this.isBusy = false;
    this.view.ariaBusy = "false";
    // The response is for the student who asked.
    if (work !== this.student.work) return null;
    this.say(response.note ?? "");
    $(".error", this.view).textContent = response.error ?? "";
    return response.error || !this.view.isConnected ? null : response;
  }

  async simulate() {
    if (this.isBusy) return;
    const frame = $(".frame", this.view), output = $("details", this.view);
    this.clearReport();
    const response = await this.request("Simulating…", "simulate_scenario", {seed: this.seed});
    if (!response) return;
    showReport(frame, response.pages, response.report);
    $("pre", output).textContent = response.output;
    output.hidden = false;
  }

  async watch() {
    if (await this.request("Starting…", "watch_scenario")) openLive("Your scenario", this.python, {scenario: "scenario.toml", seed: this.seed ?? ""});
  }

  async share() {
    const query = new URLSearchParams({text: await pack(this.editor.text), ...(this.seed === null ? {} : {seed: this.seed})});
    const link = new URL(`#${query}`, location).href;
    try {
      await navigator.clipboard.writeText(link);
      this.say("The link is on your clipboard. It contains the scenario's text and the seed.");
    } catch { this.say(`Copy this link: ${link}`); }     // only HTTPS pages may use the clipboard
  }
}
