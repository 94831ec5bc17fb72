// Who is working in this tab. Students may share a browser, so the id is stored nowhere: each visit begins without one.
import {$, choose, closeDialogs, isSaying, say} from "./dom.js";
import {SITE, storageEvents} from "./storage.js";
import {frameEvents, onInput} from "./viewer.js";
import {SavedWork, UnnamedWork, studentsWithWork} from "./work.js";

const IDLE_MINUTES_MAX = 30;
const IDLE_CHECK_INTERVAL_MS = 10_000;
const dialog = $("#who"), field = $("#student");
const noWorkMessage = id => `This browser has no saved work of "${id}" yet.`;

// It sends a "change" event when a visit begins or ends. `work` is then a new object.
// If a visit ends, "leave" comes first.
export class Student extends EventTarget {
  // Tells the site's other tabs which id was entered, or "" after signing out.
  #tabs = new BroadcastChannel(SITE);
  #lastInputMs = Date.now();

  constructor(course) {
    super();
    this.work = new UnnamedWork(course);
    $("#sign-in").onclick = () => this.ask();
    $("#sign-out").onclick = () => {
      this.#tabs.postMessage("");
      this.#leave("You have signed out.");
    };
    $(".cancel", dialog).onclick = () => dialog.close();
    $("form", dialog).onsubmit = () => { this.#confirmSpelling(field.value.trim()); };
    this.#tabs.onmessage = ({data: id}) => {
      if (id !== this.id) this.#leave(id ? "Another id was entered in another tab." : "You have signed out in another tab.");
    };
    for (const type of ["write", "change"]) storageEvents.addEventListener(type, () => {
      if (isSaying(noWorkMessage(this.id)) && studentsWithWork().includes(this.id)) say("");
    });
    // The Back button can show the page again without loading it.
    addEventListener("pagehide", () => this.#leave(""));
    setInterval(() => this.#leaveIfIdle(), IDLE_CHECK_INTERVAL_MS);
    document.addEventListener("visibilitychange", () => this.#leaveIfIdle());
    const noteInput = () => {
      this.#leaveIfIdle();
      this.#lastInputMs = Date.now();
    };
    onInput(window, noteInput);
    frameEvents.addEventListener("input", noteInput);
  }

  get id() { return this.work.student; }

  // Asks for the id. `reason` says why the previous visit ended.
  ask(reason = "") {
    $(".reason", dialog).textContent = reason;
    field.value = "";
    dialog.showModal();
  }

  // Begins a visit of `id`.
  enter(id) {
    this.#tabs.postMessage(id);
    this.#show(new SavedWork(this.work.course, id));
  }

  async #confirmSpelling(typed) {
    const fold = id => id.normalize().toLowerCase(), known = studentsWithWork();
    const similar = known.filter(id => id !== typed && fold(id) === fold(typed));
    const id = !similar.length ? typed : await choose(
      "Which spelling is your id?",
      `This browser has work of "${similar.join('" and of "')}". Each spelling has its own work and its own seeds.`,
      [...similar, typed].map(each => [`Continue as "${each}"`, each]));
    if (id === null) return;
    this.enter(id);
    if (!known.includes(id) && $("#message").hidden) say(noWorkMessage(id));
  }

  #leaveIfIdle() {
    if (Date.now() - this.#lastInputMs > IDLE_MINUTES_MAX * 60_000) this.#leave(`This tab was not used for ${IDLE_MINUTES_MAX} minutes.`);
  }

  #leave(reason) {
    if (!this.id) return;
    this.#show(new UnnamedWork(this.work.course));
    this.ask(reason);
  }

  #show(work) {
    const hasLeft = Boolean(this.id);
    this.work = work;
    if (hasLeft) this.dispatchEvent(new Event("leave"));
    this.#lastInputMs = Date.now();
    // A dialog or a message may show the previous student's work.
    closeDialogs();
    say("");
    $("#signed-in b").textContent = this.id;
    document.body.classList.toggle("has-id", Boolean(this.id));
    this.dispatchEvent(new Event("change"));
  }
}
