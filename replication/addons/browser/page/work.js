// A student's saved work. Only the functions that a user's action calls write; showing the work never does.
//
//   ["student"]                              the id that was entered last; "" is work without an id
//   ["file", course, student, path]          a version, or null for the original text
//   ["copy", course, student, path, timeMs]  a version that was replaced, with the `reason`
//   ["points", course, student, lab]         {score, total, version, files} of the last check
//
// A path is "05-quorums/quorum.py" or "scenario/NAME". A version is {text, lockFormat}. The latter is the format of
// lab.lock when the work began, which tells the grader which release's numbers to accept.
import {hasUnsaved, keys, load, loadFormat1, namesOfFormat1, remove, save} from "./storage.js";

const LOCK_FORMAT_OF_FORMAT_1 = 4;

// Format 1 had one version of each file, without a course. It belongs to the id that was entered last.
const studentOfFormat1 = () => loadFormat1("student") ?? "";

function versionOfFormat1(path) {
  const text = loadFormat1(path);
  return text === null ? null : {text, lockFormat: LOCK_FORMAT_OF_FORMAT_1};
}

export const currentStudent = () => load(["student"]) ?? studentOfFormat1();
export const saveStudent = student => save(["student"], student);

export class SavedWork {
  constructor(course, student) { Object.assign(this, {course, student}); }

  // The paths of the files that have a version or a copy.
  get paths() {
    const earlier = namesOfFormat1().filter(name => name !== "student" && !name.endsWith("/points"));
    const paths = [...this.#keys("file"), ...this.#keys("copy")].map(key => key[3]);
    return [...new Set([...earlier, ...paths])].filter(path => this.version(path) || this.#copies(path).length);
  }

  // Returns null if the file has its original text. Work of format 1 counts for every course until it is edited in one.
  version(path) {
    const version = load(this.#key("file", path));
    if (version !== undefined) return version;
    const isEdited = keys("file").some(([, , student, other]) => student === this.student && other === path);
    return this.student === studentOfFormat1() && !isEdited ? versionOfFormat1(path) : null;
  }

  // Returns the text of a lab's file such as "log.py", or undefined if the student has not edited one.
  solution(name) {
    const paths = this.paths.filter(path => path.endsWith(`/${name}`) && !path.startsWith("scenario/"));
    return paths.map(path => this.version(path)).find(Boolean)?.text;
  }

  saveVersion(path, version) { save(this.#key("file", path), version); }

  // `reason` is a phrase such as "before Reset". No text is kept twice.
  keepCopy(path, version, reason, timeMs = Date.now()) {
    const copies = this.#copies(path);
    while (copies.some(copy => copy.timeMs === timeMs)) timeMs++;
    if (!copies.some(({text}) => text === version.text))
      save([...this.#key("copy", path), timeMs], {text: version.text, lockFormat: version.lockFormat, reason});
  }

  deleteCopy(path, timeMs) { remove([...this.#key("copy", path), timeMs]); }

  // The versions that a file can be restored to: {copies, ofOtherCourses, ofFormat1}. In a shared browser, the work of
  // format 1 may be that of any student, so all can restore it.
  otherVersions(path) {
    const ofOtherCourses = keys("file")
      .filter(([, course, student, other]) => course !== this.course && [this.student, ""].includes(student) && other === path)
      .filter(key => load(key)).map(key => ({...load(key), course: key[1]}));
    return {copies: this.#copies(path), ofOtherCourses, ofFormat1: versionOfFormat1(path)};
  }

  // Returns undefined if the lab has not been checked. Points of format 1 have neither `version` nor `files`.
  points(lab) {
    const earlier = this.student === studentOfFormat1() && loadFormat1(`${lab}/points`)?.match(/^(\d+) of (\d+)$/);
    return load(this.#key("points", lab)) ?? (earlier ? {score: Number(earlier[1]), total: Number(earlier[2])} : undefined);
  }

  savePoints(lab, points) { save(this.#key("points", lab), points); }

  // Copies all files to another student's work, but no points, since seeds depend on the id. A file that has another
  // version there keeps it, and gets a copy. Returns the paths of such files.
  copyTo(target) {
    const conflicts = [];
    for (const path of this.paths) {
      for (const copy of this.#copies(path)) target.keepCopy(path, copy, copy.reason, copy.timeMs);
      const version = this.version(path), existing = target.version(path);
      if (!version || version.text === existing?.text) continue;
      if (existing) {
        target.keepCopy(path, version, this.student ? `from the id "${this.student}"` : "from work without an id");
        conflicts.push(path);
      } else target.saveVersion(path, version);
    }
    return conflicts;
  }

  // Like `copyTo`, but this work is empty afterwards. If storage is full, its stored copies remain.
  moveTo(target) {
    const conflicts = this.copyTo(target);
    for (const path of this.paths) this.saveVersion(path, null);
    if (!hasUnsaved()) this.#keys("copy").forEach(remove);
    return conflicts;
  }

  #key(kind, name) { return [kind, this.course, this.student, name]; }

  #keys(kind) { return keys(kind).filter(([, course, student]) => course === this.course && student === this.student); }

  // The newest comes first.
  #copies(path) {
    return this.#keys("copy").filter(key => key[3] === path).map(key => ({...load(key), timeMs: key[4]})).sort((a, b) => b.timeMs - a.timeMs);
  }
}
