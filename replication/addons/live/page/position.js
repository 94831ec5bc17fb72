// Where the user is in a run, so that a reload returns there. It belongs to the browser's tab and
// not to the URL, because a link to a run replays it from the start.
const STORAGE_KEY = "replication-live-position";
const runAddress = () => location.pathname + location.hash;

export function savePosition(position) {
  try {
    sessionStorage.setItem(STORAGE_KEY, JSON.stringify({run: runAddress(), position}));
  } catch { /* the browser blocks storage, so a reload replays the run */ }
}

export function savedPosition() {          // returns the position in the run that the URL has, if one was saved
  try {
    const saved = JSON.parse(sessionStorage.getItem(STORAGE_KEY));
    return saved?.run === runAddress() ? saved.position : undefined;
  } catch { return undefined; }
}
