// A CodeMirror editor for a Python or TOML file, whose text is saved with every change that is made in this tab.
import {closeBrackets, closeBracketsKeymap} from "@codemirror/autocomplete";
import {defaultKeymap, history, historyKeymap, indentWithTab} from "@codemirror/commands";
import {python} from "@codemirror/lang-python";
import {StreamLanguage, bracketMatching, indentOnInput, indentUnit, syntaxHighlighting} from "@codemirror/language";
import {toml} from "@codemirror/legacy-modes";
import {Annotation, Compartment, Transaction} from "@codemirror/state";
import {EditorView, highlightActiveLineGutter, keymap, lineNumbers} from "@codemirror/view";
import {classHighlighter} from "@lezer/highlight";
import {say} from "./dom.js";
import {isSameVersion} from "./work.js";

// Marks a change that came from storage. Saving it again could overwrite newer text from another tab.
const loaded = Annotation.define();

// Returns the change from `before` to `after` without their common start and end, so that the cursor stays in place.
function difference(before, after) {
  const shorter = Math.min(before.length, after.length);
  let start = 0, end = 0;
  while (start < shorter && before[start] === after[start]) start++;
  while (start + end < shorter && before.at(-1 - end) === after.at(-1 - end)) end++;
  return {from: start, to: before.length - end, insert: after.slice(start, after.length - end)};
}

export class Editor {
  #history = new Compartment();
  #original;
  // The version that this editor has last loaded or saved, or null for the original text.
  #version;

  // It edits the file at `path` in `work`, a SavedWork. New work gets `lockFormat`. Ctrl+Enter calls `onRun`.
  constructor(parent, {name, work, path, original, lockFormat, onRun, onChange}) {
    Object.assign(this, {name, work, path, onChange});
    this.#original = {text: original, lockFormat};
    this.#version = work.version(path);
    const onUpdate = update => {
      if (!update.docChanged) return;
      if (update.transactions.some(each => each.docChanged && !each.annotation(loaded))) this.#save({...this.version, text: this.text});
      onChange?.();
    };
    this.view = new EditorView({parent, doc: this.version.text, extensions: [
      lineNumbers(), highlightActiveLineGutter(), this.#history.of(history()), indentOnInput(), indentUnit.of("    "),
      bracketMatching(), closeBrackets(), syntaxHighlighting(classHighlighter), EditorView.lineWrapping,
      name.endsWith(".py") ? python() : StreamLanguage.define(toml),
      keymap.of([{key: "Mod-Enter", run: () => { onRun(); return true; }}, ...closeBracketsKeymap, ...defaultKeymap, ...historyKeymap, indentWithTab]),
      EditorView.contentAttributes.of({"aria-label": name}),
      EditorView.updateListener.of(onUpdate),
    ]});
  }

  get text() { return this.view.state.doc.toString(); }

  get version() { return this.#version ?? this.#original; }

  get isOriginal() { return this.text === this.#original.text; }

  // Shows what is saved in `work`, which may be another student's than before. It writes nothing.
  load(work) {
    if (work !== this.work) {
      // Undo must not lead to the previous student's text.
      for (const extension of [[], history()]) this.view.dispatch({effects: this.#history.reconfigure(extension)});
      this.work = work;
    }
    this.#version = work.version(this.path);
    this.#show(Transaction.addToHistory.of(false));
  }

  // Replaces the file with `version`, and keeps a copy of the present one, with `reason`. Returns whether it did that.
  replace({text, lockFormat = this.#original.lockFormat}, reason) {
    text = this.view.state.toText(text).toString();
    const needsCopy = !this.isOriginal && !isSameVersion({text, lockFormat}, this.version);
    if (needsCopy) this.work.keepCopy(this.path, this.version, reason);
    this.#save({text, lockFormat});
    this.#show();
    this.onChange?.();
    return needsCopy;
  }

  reset() {
    if (this.isOriginal || !confirm(`Reset ${this.name}? A copy is kept under Restore.`)) return;
    this.replace(this.#original, "before Reset");
    say(`${this.name} was reset. Your text is under Restore.`);
  }

  destroy() { this.view.destroy(); }

  #show(...annotations) {
    const {text} = this.version;
    if (text !== this.text) this.view.dispatch({changes: difference(this.text, text), annotations: [loaded.of(true), ...annotations]});
  }

  #save(version) {
    // A tab that was suspended may not have been notified of another tab's change yet.
    const stored = this.work.version(this.path);
    if (stored && stored.text !== this.version.text && stored.text !== version.text) {
      this.work.keepCopy(this.path, stored, "from another tab");
      say(`${this.name} was also changed in another tab. That text is under Restore.`);
    }
    this.#version = version.text === this.#original.text ? null : version;
    this.work.saveVersion(this.path, this.#version);
  }
}
