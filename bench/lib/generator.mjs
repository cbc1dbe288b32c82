/** Load on Kvorum or a store that it is compared with, from processes of their own. */
import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { atExit } from "./cleanup.mjs";
import { summaryOf } from "./histogram.mjs";
import { present } from "./present.mjs";
import { unlessSmoke } from "./smoke.mjs";
import { warmUp } from "./warm-up.mjs";

/** @import { Report } from "./generator-worker.mjs" */

const WORKER = fileURLToPath(new URL("./generator-worker.mjs", import.meta.url));

/** How long a generator may run beyond its load before it is killed. */
const GRACE_SECONDS = 15;
const MAX_WARM_SECONDS = unlessSmoke(Infinity, 0.01);

/**
 * @typedef {object} Load
 * @property {"resp" | "etcd" | "nats" | "zookeeper"} [protocol] By default "resp".
 * @property {number[]} ports Connections go to them in turn.
 * @property {"write" | "upsert" | "read" | "fill"} [kind] By default "write". "fill" writes every key once, and
 *   "upsert" keys that may not exist.
 * @property {number} [reads] The share of writes that are reads instead.
 * @property {number} clients Closed loops.
 * @property {number} [pipeline] The requests that each client has under way.
 * @property {number} [rate] Makes an open loop: requests a second, timed from when each was due.
 * @property {number} [seconds] Infinity: until the keys are filled, `requests` are sent, or it is ended.
 * @property {number} [warmSeconds] They come first and do not count: a generator has to be compiled.
 * @property {number} [requests]
 * @property {number} keys How many there are.
 * @property {string} [value] What is written.
 * @property {number} [valueBytes] Each write has a new value of this size instead: random, or with `json` like JSON.
 * @property {boolean} [json]
 * @property {boolean} [repetitive] With `json`: the documents differ in few fields.
 * @property {boolean} [setUp] Does whatever the store needs before its first write.
 * @property {(stop: () => void) => void} [onStart] Called when it begins to count.
 * @property {boolean} [tolerant] Failed requests are no error.
 * @property {number} [beside] For `measureLoad`: so many more connections write meanwhile.
 * @property {number} [wait] This and the rest are explained in wire/resp.mjs.
 * @property {number} [replicas]
 * @property {string} [prefix]
 *
 * @typedef {ReturnType<typeof resultOf>} LoadResult
 */

/**
 * Runs one load to its end. Latencies are in microseconds. Rejects when a request fails, and when there is no end long
 * after there should be one.
 * @type {(load: Load) => Promise<LoadResult>}
 */
export async function generate({ tolerant = false, onStart = () => undefined, ...options }) {
  const warmSeconds = Math.min(options.warmSeconds ?? 0, MAX_WARM_SECONDS);
  const worker = start({ ...options, warmSeconds });
  try {
    await worker.until("connected");
    worker.tell("go");
    await worker.until("counting");
    if (warmSeconds > 0) await worker.until("counting");
    onStart(() => worker.tell("stop"));
    return resultOf(/** @type {Report} */ (await worker.until("result")), tolerant);
  } finally {
    worker.kill();
  }
}

/**
 * `generate`, with `cpu`: the processor time for an operation of the servers, whose total `serverCpu()` gives.
 * @param {() => number} serverCpu
 * @param {Load} load
 */
export async function measureLoad(serverCpu, { beside = 0, ...load }) {
  let before = 0;
  const [result] = await Promise.all([
    generate({ ...load, onStart: () => (before = serverCpu()) }),
    beside > 0 ? generate({ ...load, kind: "write", clients: beside }) : null,
  ]);
  return { ...result, cpu: (serverCpu() - before) / result.ops };
}

/** @type {(name: string, load: Load) => Promise<void>} */
export const warmUpLoad = (name, load) =>
  warmUp(name, async (seconds) => (await generate({ ...load, seconds })).perSecond);

/**
 * Starts a load that lasts while something else happens. Gives a function that ends it and gives its result.
 * @type {(options: Load) => Promise<() => Promise<LoadResult>>}
 */
export function startLoad(options) {
  return new Promise((started, failed) => {
    /** @param {() => void} stop */
    const onStart = (stop) =>
      started(() => {
        stop();
        return done;
      });
    const done = generate({ ...options, seconds: Infinity, onStart });
    done.catch(failed);
  });
}

/**
 * What a generator says comes one after the other; `until` takes the next.
 * @param {Load} options
 */
function start(options) {
  const child = fork(WORKER, { serialization: "advanced", stdio: ["ignore", "inherit", "pipe", "ipc"] });
  const cancelKill = atExit(() => child.kill("SIGKILL"));
  /** @type {unknown[]} */
  const said = [];
  /** @type {((value?: unknown) => void) | null} */
  let waiting = null;
  /** @type {Error | null} */
  let ended = null;
  let complaint = "";
  const wake = () => waiting?.();
  present(child.stderr).on("data", (text) => {
    complaint += text;
  });
  child.on("message", (message) => {
    said.push(message);
    wake();
  });
  child.once("close", (code, signal) => {
    ended = new Error(complaint.trim() || `a generator ended with ${code ?? signal}`);
    wake();
  });
  const { seconds = 0, warmSeconds = 0 } = options;
  const limitMs = (seconds + warmSeconds + GRACE_SECONDS) * 1000;
  const timeout = limitMs < Infinity ? setTimeout(() => child.kill("SIGKILL"), limitMs) : undefined;
  /** @param {string} name */
  const until = async (name) => {
    while (said.length === 0) {
      if (ended !== null) throw ended;
      await new Promise((done) => {
        waiting = done;
      });
    }
    const message = said.shift();
    if (name !== "result" && message !== name) throw new Error(`a generator said ${message}, not ${name}`);
    return message;
  };
  const kill = () => {
    clearTimeout(timeout);
    cancelKill();
    child.kill("SIGKILL");
  };
  child.send(options);
  // Telling fails only when the generator has ended, which `until` reports.
  return { until, tell: (/** @type {string} */ word) => child.send(word, () => undefined), kill };
}

/**
 * @param {Report} report
 * @param {boolean} tolerant
 */
function resultOf({ ops, errors, firstError, seconds, histogram }, tolerant) {
  if (errors > 0 && !tolerant) throw new Error(`${errors} of ${ops} requests failed: ${firstError}`);
  return { ops, seconds, perSecond: ops / seconds, ...summaryOf([histogram]) };
}
