// Python in a web worker, so that the page stays responsive and code that hangs can be stopped.
const ERROR_CHARACTERS_MAX = 600;

// It sends a "change" event whenever its state changes: "loading", "ready", "busy" or "failed".
export class Python extends EventTarget {
  #worker;
  #waiting = [];
  #isReady;
  #failure;

  constructor() {
    super();
    this.#start();
  }

  get state() { return this.#failure ? "failed" : !this.#isReady ? "loading" : this.#waiting.length ? "busy" : "ready"; }

  // The names of the calls that are running or waiting.
  get calls() { return this.#waiting.map(({name}) => name); }

  // Calls a method of Requests (requests.py). If that fails or is stopped, the result is {error}.
  // It also has `wasWaiting` if the call never began, because another one was running.
  call(name, values, onProgress) {
    if (this.#failure) return Promise.resolve({error: this.#failure});
    return new Promise(resolve => {
      this.#waiting.push({name, resolve, onProgress});
      this.#worker.postMessage({name, json: JSON.stringify(values)});
      this.#changed();
    });
  }

  // Ends all calls with an error, and starts a new interpreter.
  stop(error = "Stopped. If the run did not end by itself, look for an endless loop.") {
    this.#end(error);
    this.#start();
  }

  #start() {
    this.#isReady = false;
    this.#worker = new Worker(new URL("worker.js", import.meta.url), {type: "module"});
    this.started = new Promise(done => {
      const fail = reason => { this.#end(this.#failure = `Python could not be loaded: ${reason}`); done(); };
      this.#worker.onerror = event => fail(event.message ?? "a file is missing");
      this.#worker.onmessage = ({data}) => {
        if (data.ready) { this.#isReady = true; done(); }
        else if (data.failed) fail(data.failed.slice(-ERROR_CHARACTERS_MAX));
        else if (data.crashed) this.stop(`Python crashed: ${data.crashed.slice(-ERROR_CHARACTERS_MAX)}`);
        else if (data.progress) this.#waiting[0].onProgress?.(JSON.parse(data.progress));
        else this.#waiting.shift().resolve(JSON.parse(data.response));
        this.#changed();
      };
    });
    this.#changed();
  }

  #end(error) {
    this.#worker.onmessage = null;
    this.#worker.terminate();
    this.#waiting.splice(0).forEach(({resolve}, index) => resolve({error, wasWaiting: index > 0}));
    this.#changed();
  }

  #changed() { this.dispatchEvent(new Event("change")); }
}
