// Runs the engine in the browser with Pyodide, from the exported modules and plans.
const fetchBytes = async name => new Uint8Array(await (await fetch(name)).arrayBuffer());
let handleRequest = null;
onmessage = ({data}) => data.pyodide ? start(data.pyodide) : postMessage(handleRequest(data));

async function start(source) {
  try {
    postMessage({loading: "Downloading Python (7 MB, first visit only)."});
    const indexURL = new URL(source, location.href).href;
    const [{loadPyodide}, modules, plans] = await Promise.all([import(`${indexURL}pyodide.mjs`), fetchBytes("engine.zip"), fetchBytes("plans.bin")]);
    const python = await loadPyodide({indexURL});
    postMessage({loading: "Starting the clusters."});
    python.unpackArchive(modules, "zip", {extractDir: "/engine"});
    python.FS.writeFile("/plans.bin", plans);
    handleRequest = python.runPython(`
import json, sys
sys.path.insert(0, "/engine")
from pathlib import Path
from replication.addons.live.engine import Engine
from replication.addons.live.library import Packed

engine = Engine(Packed.read(Path("/plans.bin").read_bytes()))
lambda request: json.dumps(engine.answer(json.loads(request)))
`);
    postMessage({ready: true});
  } catch (error) { postMessage({failed: String(error).slice(-600)}); }
}
