// A CodeMirror editor for a Python or TOML file, whose text is saved with every change.
import {closeBrackets, closeBracketsKeymap} from "@codemirror/autocomplete";
import {defaultKeymap, history, historyKeymap, indentWithTab} from "@codemirror/commands";
import {python} from "@codemirror/lang-python";
import {StreamLanguage, bracketMatching, indentOnInput, indentUnit, syntaxHighlighting} from "@codemirror/language";
import {toml} from "@codemirror/legacy-modes";
import {EditorView, highlightActiveLineGutter, keymap, lineNumbers} from "@codemirror/view";
import {classHighlighter} from "@lezer/highlight";
import {load, save} from "./dom.js";

export class Editor {
  // The text is saved under `key` if it differs from `original`. Ctrl+Enter calls `onRun`.
  constructor(parent, {name, key, original, onRun, onChange}) {
    this.original = original;
    this.key = key;
    const saveChange = update => {
      if (!update.docChanged) return;
      save(key, this.text === original ? null : this.text);
      onChange?.();
    };
    this.view = new EditorView({parent, doc: load(key) ?? original, extensions: [
      lineNumbers(), highlightActiveLineGutter(), history(), indentOnInput(), indentUnit.of("    "),
      bracketMatching(), closeBrackets(), syntaxHighlighting(classHighlighter), EditorView.lineWrapping,
      name.endsWith(".py") ? python() : StreamLanguage.define(toml),
      keymap.of([{key: "Mod-Enter", run: () => { onRun(); return true; }}, ...closeBracketsKeymap, ...defaultKeymap, ...historyKeymap, indentWithTab]),
      EditorView.contentAttributes.of({"aria-label": name}),
      EditorView.updateListener.of(saveChange),
    ]});
    // Otherwise an old tab would overwrite the work that was done in another one.
    this.onStorage = event => { if (event.key?.endsWith(`:${key}`)) this.text = load(key) ?? original; };
    addEventListener("storage", this.onStorage);
  }

  get text() { return this.view.state.doc.toString(); }

  set text(text) {
    if (text !== this.text) this.view.dispatch({changes: {from: 0, to: this.view.state.doc.length, insert: text}});
  }

  reset() {
    if (this.text !== this.original && confirm("Discard your changes to this file?")) this.text = this.original;
  }

  destroy() {
    removeEventListener("storage", this.onStorage);
    this.view.destroy();
  }
}
