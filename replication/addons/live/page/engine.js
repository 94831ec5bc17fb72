// Connects the page to its engine: a local server, or Python in a web worker.
export async function connect() {
  return document.documentElement.dataset.engine === "worker" ? connectWorker() : connectServer();
}

function connectServer() {
  const page = crypto.randomUUID(), key = new URLSearchParams(location.search).get("key") ?? "";
  return async request => {
    const reply = await fetch("engine", {method: "POST", headers: {"X-Page": page, "X-Key": key}, body: JSON.stringify(request)});
    if (!reply.ok) throw new Error(await reply.text());
    return reply.json();
  };
}

async function connectWorker() {
  const python = new Worker("worker.js", {type: "module"}), waiting = [];
  await new Promise((ready, failed) => {
    python.onerror = event => failed(new Error(event.message));
    python.onmessage = ({data}) => data.ready ? ready() : data.failed ? failed(new Error(data.failed))
      : document.dispatchEvent(new CustomEvent("loading", {detail: data.loading}));
    python.postMessage({pyodide: document.documentElement.dataset.pyodide});
  });
  python.onmessage = ({data}) => waiting.shift()(JSON.parse(data));
  return request => new Promise(resolve => { waiting.push(resolve); python.postMessage(JSON.stringify(request)); });
}
