// The dialog that lists the other versions of a file.
import {$, element, say} from "./dom.js";
import {isSameVersion} from "./work.js";

const dialog = $("#restore");
// Smaller values only keep apart the copies whose time is unknown.
const KNOWN_TIME_MS_MIN = 1000;

const describeCourse = course => course ? `the course ${course}` : "this site before it had a course code";
const describeCopy = ({timeMs, reason}) => [timeMs >= KNOWN_TIME_MS_MIN && new Date(timeMs).toLocaleString(), reason].filter(Boolean).join(", ");

// Says where the work may be if an editor has its original text, as it does after the site got another course code.
export function mentionOtherVersions({work, path, name, isOriginal}) {
  if (!isOriginal) return;
  const {ofOtherCourses: [other], withoutId} = work.otherVersions(path);
  if (other) say(`Your ${name} from ${describeCourse(other.course)} is under Restore.`);
  else if (withoutId.length) say(`If you edited ${name} in this browser without an id, your text is under Restore.`);
}

// A closed dialog keeps no text, since the next student may use this tab.
dialog.onclose = () => { if (!dialog.open) dialog.querySelectorAll("ol").forEach(list => list.replaceChildren()); };

export function openRestore(editor) {
  const {work, path} = editor, {copies, ofOtherCourses, withoutId} = work.otherVersions(path);
  const item = (version, title, ...buttons) => element("li", {},
    element("div", {className: "actions"}, element("h3", {}, title), isSameVersion(version, editor.version)
      ? element("small", {}, "In the editor")
      : element("button", {className: "use", onclick: () => { dialog.close(); editor.replace(version, "before Restore"); }}, "Restore"), ...buttons),
    element("pre", {tabIndex: 0}, version.text));
  const deleteButton = (version, question) => element("button", {className: "delete", onclick: () => {
    if (!confirm(question)) return;
    work.delete(version);
    openRestore(editor);
  }}, "Delete");
  const own = [
    ...copies.map(copy => item(copy, describeCopy(copy), deleteButton(copy, "Delete this copy permanently?"))),
    ...ofOtherCourses.map(version => item(version, `From ${describeCourse(version.course)}`)),
  ];
  const unowned = withoutId.map(version => item(version, describeCopy(version) || "The latest text",
    deleteButton(version, "This text may be another student's. Delete it permanently?")));
  $("h2", dialog).textContent = `Copies of ${editor.name}`;
  $("p", dialog).textContent = own.length ? "Restore keeps a copy of the text that it replaces." : "You have no copy of this file yet.";
  $(".own", dialog).replaceChildren(...own);
  $("details ol", dialog).replaceChildren(...unowned);
  $("details", dialog).hidden = !unowned.length;
  if (dialog.open) return;
  $("details", dialog).open = false;
  dialog.showModal();
}
