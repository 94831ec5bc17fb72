// Connects the page to its engine: that of a page that embeds it, Python in a web worker, or a local server.
export async function connect() {
  const {runtime} = document.documentElement.dataset;
  return frameElement?.engine ?? (runtime ? connectWorker(runtime) : connectServer());
}

function connectServer() {
  const page = crypto.randomUUID(), key = new URLSearchParams(location.search).get("key") ?? "";
  return async request => {
    const reply = await fetch("engine", {method: "POST", headers: {"X-Page": page, "X-Key": key}, body: JSON.stringify(request)});
    if (!reply.ok) throw new Error(await reply.text());
    return reply.json();
  };
}

async function connectWorker(runtime) {
  document.dispatchEvent(new CustomEvent("loading", {detail: "Loading Python."}));
  const {Python} = await import(`${runtime}python.js`), python = new Python();
  await python.started;
  return request => python.call("live", {request});
}
