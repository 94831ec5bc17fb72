// Converts saved work of storage format 1, which had plain text under `FOLDER:NAME` and one version of each file.
import {SITE, hasUnsaved, keys, read, storedNames} from "./storage.js";
import {SavedWork} from "./work.js";

const LOCK_FORMAT = 4;
// "student" was the id that was entered last. The other names are paths of files, or "LAB/points".
const NAME = /^(student$|[\w-]+\/)/;

// The files go to the last id in `course`, unless that student has edited them since. Format 1 did not record who wrote
// a file, so each one also becomes a copy without an id, which all students can restore.
export function migrateFormat1(course) {
  const names = storedNames().filter(name => name.startsWith(SITE)).map(name => name.slice(SITE.length)).filter(name => NAME.test(name));
  const owner = new SavedWork(course, read(`${SITE}student`) ?? "");
  const isNewTo = (kind, name) => owner.student && !keys(kind).some(key => key[2] === owner.student && key[3] === name);
  for (const name of names.filter(each => each !== "student")) {
    const text = read(SITE + name);
    // Another tab may be converting the same entries.
    if (text === null) continue;
    if (name.endsWith("/points")) {
      const lab = name.split("/")[0], [score, total] = text.split(" of ").map(Number);
      if (isNewTo("points", lab)) owner.savePoints(lab, {score, total});
    } else {
      const version = name.startsWith("scenario/") ? {text} : {text, lockFormat: LOCK_FORMAT};
      new SavedWork(course, "").keepCopy(name, version, "from an earlier version of this site", {timeMs: 0});
      if (isNewTo("file", name)) owner.saveVersion(name, version);
    }
  }
  // If the storage is full, the next visit tries again.
  if (!hasUnsaved()) for (const name of names) localStorage.removeItem(SITE + name);
}
