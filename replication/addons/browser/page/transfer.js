// Saves a lab as the zip of `replication lab submit`, and reads a file to open. Neither needs Python.
import {strToU8, zipSync} from "fflate";
import {element} from "./dom.js";

// JSON's escapes are valid TOML, which also requires an escape for DEL.
const tomlValue = value => JSON.stringify(value.toWellFormed?.() ?? value).replaceAll("\x7f", "\\u007f");

// A zip records only the local time. This extended timestamp, as in save_times.py, adds the time in UTC.
function utcTimestamp() {
  const field = Uint8Array.of(1, 0, 0, 0, 0);
  new DataView(field.buffer).setUint32(1, Date.now() / 1000, true);
  return {0x5455: field};
}

// `work` is a Work of requests.py.
export function saveZip({files, ...task}) {
  const lock = Object.entries(task).map(([key, value]) => `${key} = ${tomlValue(value)}\n`).join("");
  const texts = {"lab.lock": `# Identifies the lab and the student. Submit it unchanged.\n\n${lock}`, ...files};
  const zip = zipSync(Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, strToU8(text)])), {extra: utcTimestamp()});
  // The browser replaces the characters that a file name cannot have.
  element("a", {href: URL.createObjectURL(new Blob([zip], {type: "application/zip"})), download: `${task.student}-${task.lab}.zip`}).click();
}

export const readBase64 = file => new Promise((resolve, reject) => {
  const reader = new FileReader();
  reader.onload = () => resolve(reader.result.split(";base64,")[1] ?? "");
  reader.onerror = () => reject(reader.error);
  reader.readAsDataURL(file);
});
