// Runs the checks of labs. A check belongs to the student's visit, so it continues when the student leaves the lab.
const sum = (parts, field) => parts.reduce((total, part) => total + (part[field] ?? 0), 0);
export const totalPoints = parts => sum(parts, "points");
const checkedPoints = parts => totalPoints(parts.filter(part => !part.isSecret));
// Returns null if the score is unknown, because a part could not be graded.
const totalScore = parts => parts.some(part => part.ownRelease) ? null : sum(parts, "score");
// A check cannot mark private parts and fixed answers, so grading may still award these points.
const undecidedPoints = parts => totalPoints(parts.filter(part => part.isUndecided));

// `remark` follows the points that the check has decided.
const describeScore = (score, total, undecided, remark = "") =>
  `${score ?? "?"} of ${total - undecided} points${remark}${undecided ? `; grading decides another ${undecided}` : ""}`;

export const describeResults = parts => describeScore(totalScore(parts), totalPoints(parts), undecidedPoints(parts));

// Sends "change" when a check starts, progresses or ends. The event's `detail` is that check.
export const checkEvents = new EventTarget();

// Checks `work`, and saves the points in `saved`. `version` is that of the site.
// The check is {work, isRunning, parts}, and ends either with an `error`, or with `parts`, their reports in `pages`,
// and the text `unanswered` about missing and unreadable answers.
export async function runCheck(python, saved, work, version) {
  const check = {work};
  const update = changes => checkEvents.dispatchEvent(new CustomEvent("change", {detail: Object.assign(check, changes)}));
  saved.checks.set(work.lab, check);
  update({isRunning: true});
  const {parts, pages, unanswered, error} = await python.call("check", {work}, progress => update({parts: progress}));
  if (!error) saved.savePoints(work.lab, {score: totalScore(parts), total: checkedPoints(parts), undecided: undecidedPoints(parts), version, files: work.files});
  update({isRunning: false, parts, pages, unanswered, error});
}

// Returns the points of the student's last check, or "" if they are not of this lab's present parts.
export function describePoints(lab, saved, version) {
  const points = saved.points(lab.name);
  if (points?.total !== checkedPoints(lab.parts)) return "";
  const total = totalPoints(lab.parts);
  const describe = remark => describeScore(points.score, total, points.undecided ?? total - points.total, remark);
  if (points.version !== version) return describe(" before the site was updated");
  const isEdited = Object.entries(lab.files).some(([name, original]) =>
    (saved.version(`${lab.name}/${name}`)?.text ?? original) !== points.files[name]);
  return describe(isEdited ? ", edited since" : "");
}
