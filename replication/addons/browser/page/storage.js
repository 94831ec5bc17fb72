// JSON values in the browser's localStorage. A key is an array, and a value that does not fit stays in memory.
//
// An entry is named `FOLDER:FORMAT:KEY`, since several sites may share a host.
const FORMAT = 2;
export const SITE = `${new URL(".", location).pathname}:`;
const PREFIX = `${SITE}${FORMAT}:`;

// The writes that the browser has refused so far, oldest first.
const unsaved = new Map();

// Sends "change" if another tab may have written, and "write" after each write of this tab.
export const storageEvents = new EventTarget();
for (const type of ["storage", "pageshow"]) addEventListener(type, () => storageEvents.dispatchEvent(new Event("change")));

export const hasUnsaved = () => unsaved.size > 0;

// If storage is blocked, every access throws.
export function read(name) {
  try { return localStorage.getItem(name); } catch { return null; }
}

export function storedNames() {
  try { return Object.keys(localStorage); } catch { return []; }
}

const nameOf = key => PREFIX + JSON.stringify(key);

// Returns undefined if there is no such entry.
export function load(key) {
  const json = unsaved.get(nameOf(key)) ?? read(nameOf(key));
  return json === null ? undefined : JSON.parse(json);
}

// Returns the keys whose first element is `kind`.
export const keys = kind => [...new Set([...storedNames(), ...unsaved.keys()])].filter(name => name.startsWith(PREFIX))
  .map(name => JSON.parse(name.slice(PREFIX.length))).filter(key => key[0] === kind);

export function save(key, value) {
  unsaved.delete(nameOf(key));
  unsaved.set(nameOf(key), JSON.stringify(value));
  flush();
}

export function remove(key) {
  unsaved.delete(nameOf(key));
  if (read(nameOf(key)) !== null) localStorage.removeItem(nameOf(key));
  flush();
}

// Writes are stored in order, so a file is never replaced before its copy is stored.
function flush() {
  for (const [name, json] of unsaved) {
    try { localStorage.setItem(name, json); } catch { break; }
    unsaved.delete(name);
  }
  storageEvents.dispatchEvent(new Event("write"));
}
