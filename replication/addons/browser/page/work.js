// A student's saved work. Only the functions that a user's action calls write; showing the work never does.
//
//   ["file", course, student, path]          a version, or null for the original text
//   ["copy", course, student, path, timeMs]  a version that was replaced, with `reason` and `isAutomatic`
//   ["points", course, student, lab]         {score, total, undecided, version, files} of the last check
//
// The student "" stands for work without an id. A `timeMs` of 0 is unknown, and so is a `score` of null.
// `total` leaves out the parts that a check cannot mark. `undecided` is how many of their points grading may still award,
// and earlier releases did not store it.
// A path is "05-quorums/quorum.py" or "scenario/NAME". A version is {text, lockFormat}. The latter is the format of
// lab.lock when the work began, which tells the grader whose numbers and checks the student saw.
import {keys, load, remove, save} from "./storage.js";

// After such a break, another student may have sat down at a tab that was left open.
const BREAK_MS = 10 * 60_000;
// For each file. All students of a browser share about 5 MB.
const AUTOMATIC_COPIES_MAX = 3;

export const isSameVersion = (one, other) => one.text === other.text && one.lockFormat === other.lockFormat;

// Returns the ids that have a version or a copy of a file, in any course.
export function studentsWithWork() {
  const students = [...keys("file"), ...keys("copy")].filter(key => load(key)).map(key => key[2]);
  return [...new Set(students)].filter(Boolean);
}

// Returns the stored versions of one kind that `isWanted(course, student)` selects, the newest first.
function findVersions(kind, path, isWanted) {
  return keys(kind)
    .filter(key => key[3] === path && isWanted(key[1], key[2]) && load(key))
    .map(key => ({...load(key), key, course: key[1], timeMs: key[4] ?? 0}))
    .sort((a, b) => b.timeMs - a.timeMs);
}

// The work of one student, during one visit.
export class SavedWork {
  // When this visit last saved each path.
  #savedMs = new Map();
  // This visit's latest check of each lab (checks.js), by the lab's name. Only its points are stored.
  checks = new Map();
  // This visit's reports, which are too large to store: for each lab's name, a Map from a command to its response.
  #reports = new Map();

  constructor(course, student) { Object.assign(this, {course, student}); }

  // Returns null if the file has its original text.
  version(path) { return load(this.#key("file", path)) ?? null; }

  // Returns the text of a lab's file such as "log.py", or undefined if the student has not edited one.
  solution(name) {
    const paths = keys("file").map(key => key[3]).filter(path => path.endsWith(`/${name}`) && !path.startsWith("scenario/"));
    return paths.map(path => this.version(path)).find(Boolean)?.text;
  }

  // Keeps a copy of the stored version if this is the visit's first change of the file, or the first after a break.
  saveVersion(path, version) {
    const stored = this.version(path), savedMs = this.#savedMs.get(path);
    if (stored && (savedMs === undefined || Date.now() - savedMs > BREAK_MS)) {
      const reason = savedMs === undefined ? "before the first edit of a visit" : "before the first edit after a break";
      this.keepCopy(path, stored, reason, {isAutomatic: true});
      for (const copy of this.#copies(path).filter(each => each.isAutomatic).slice(AUTOMATIC_COPIES_MAX)) this.delete(copy);
    }
    this.#savedMs.set(path, Date.now());
    save(this.#key("file", path), version);
  }

  // `reason` is a phrase such as "before Reset". No version is kept twice. Only automatic copies give way to newer ones.
  keepCopy(path, {text, lockFormat}, reason, {isAutomatic = false, timeMs = Date.now()} = {}) {
    const copies = this.#copies(path), same = copies.find(copy => isSameVersion(copy, {text, lockFormat}));
    if (same && !same.isAutomatic) return;
    while (copies.some(copy => copy.timeMs === timeMs)) timeMs++;
    save([...this.#key("copy", path), timeMs], {text, lockFormat, reason, isAutomatic});
    if (same) this.delete(same);
  }

  // Deletes one of `otherVersions`.
  delete({key}) { remove(key); }

  // The versions that a file can be restored to: {copies, ofOtherCourses, withoutId}. Work without an id may be that of
  // any student, so all can restore it.
  otherVersions(path) {
    const withoutId = ["file", "copy"].flatMap(kind => findVersions(kind, path, (_, student) => !student));
    if (!this.student) return {copies: [], ofOtherCourses: [], withoutId};
    const ofOtherCourses = findVersions("file", path, (course, student) => course !== this.course && student === this.student);
    return {copies: this.#copies(path), ofOtherCourses, withoutId};
  }

  reports(lab) {
    if (!this.#reports.has(lab)) this.#reports.set(lab, new Map());
    return this.#reports.get(lab);
  }

  // Returns undefined if the lab has not been checked.
  points(lab) { return load(this.#key("points", lab)); }

  savePoints(lab, points) { save(this.#key("points", lab), points); }

  #key(kind, name) { return [kind, this.course, this.student, name]; }

  #copies(path) { return findVersions("copy", path, (course, student) => course === this.course && student === this.student); }
}

// The work of a visit without an id. It is stored too, but later visits find it only under Restore.
export class UnnamedWork extends SavedWork {
  #versions = new Map();

  constructor(course) { super(course, ""); }

  version(path) { return this.#versions.get(path) ?? null; }

  saveVersion(path, version) {
    const stored = super.version(path);
    if (stored && stored.text !== this.version(path)?.text) this.keepCopy(path, stored, "from an earlier visit");
    super.saveVersion(path, version);
    this.#versions.set(path, version);
  }
}
