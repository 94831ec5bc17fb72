// Runs this project's Python code with Pyodide, and answers the requests of python.js in order.
import {download} from "./download.js";
import {loadPyodide} from "./pyodide/pyodide.mjs";

const HASH_SEED = "6640";           // as on the command line
const TIMER_SLOWDOWN = 3;           // code takes up to this much longer than on the command line
const POLLS_PER_CLOCK_READING = 200;

// The simulator finds an endless loop with a timer signal, which a busy worker never receives. Python
// does poll its interrupt buffer for signals, so this buffer has one whenever the timer is due.
function emulateIntervalTimer(python) {
  const signal = python.pyimport("signal"), number = signal.SIGVTALRM;
  let intervalMs = 0, due = 0, polls = 0;
  signal.setitimer = (_, seconds) => {
    intervalMs = 1000 * seconds * TIMER_SLOWDOWN;
    due = performance.now() + intervalMs;
    python.setInterruptBuffer(seconds ? buffer : undefined);
    return [0, 0];
  };
  const buffer = {
    get 0() {
      if (++polls % POLLS_PER_CLOCK_READING || performance.now() < due) return 0;
      due = performance.now() + intervalMs;
      return number;
    },
    set 0(_) {},
  };
}

async function start() {
  const [code, script] = await Promise.all([download("python.zip"), download("pyodide/pyodide.asm.mjs", "text/javascript")]);
  const {default: createPyodideModule} = await import(URL.createObjectURL(await script.blob()));
  // Pyodide fetches its other files itself. It ignores a failure to load them, and would never start.
  self.fetch = url => download(url, String(url).endsWith(".wasm") ? "application/wasm" : "")
    .catch(error => { postMessage({failed: String(error)}); throw error; });
  const indexURL = new URL("pyodide/", location).href;
  const python = await loadPyodide({indexURL, createPyodideModule, env: {PYTHONHASHSEED: HASH_SEED}});
  python.unpackArchive(await code.arrayBuffer(), "zip", {extractDir: python.pyimport("sysconfig").get_path("purelib")});
  emulateIntervalTimer(python);
  return python.pyimport("replication.addons.browser.requests").Requests(json => postMessage({progress: json}));
}

const started = start();
started.then(() => postMessage({ready: true}), error => postMessage({failed: String(error)}));
onmessage = async ({data: {name, json}}) => {
  const requests = await started;
  try {
    postMessage({response: requests.answer(name, json)});
  } catch (error) { postMessage({crashed: String(error)}); }
};
