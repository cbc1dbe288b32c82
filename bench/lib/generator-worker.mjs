/**
 * The process behind generator.mjs: the load generator of `kvorum bench`, with lanes for every protocol. An
 * operation is `pipeline` requests; when all of them are answered, a client's next ones go.
 */
import process from "node:process";
import { arrivalsOf } from "../../dist/cli/tools/bench/generator/arrivals.js";
import { LoadGenerator } from "../../dist/cli/tools/bench/generator/generator.js";
import { MetronomeClock } from "../../dist/cli/tools/bench/load-clock.js";
import { Histogram } from "./histogram.mjs";
import { EtcdConnection } from "./wire/etcd.mjs";
import { NatsConnection } from "./wire/nats.mjs";
import { RespConnection } from "./wire/resp.mjs";
import { ZooKeeperConnection } from "./wire/zookeeper.mjs";

/**
 * @import { Load } from "./generator.mjs"
 * @import { Caller } from "./wire/connection.mjs"
 * @import { Lane } from "../../dist/cli/tools/bench/generator/generator.js"
 * @import { PlannedOperation } from "../../dist/cli/tools/bench/generator/plan.js"
 * @typedef {ReturnType<typeof report>} Report
 */

const PROTOCOLS = {
  resp: RespConnection,
  etcd: EtcdConnection,
  nats: NatsConnection,
  zookeeper: ZooKeeperConnection,
};
/** Clients of protocols that allow it share so many connections. */
const SHARED_CONNECTIONS = 8;
/** Requests that an open loop may have under way for each client. */
const OPEN_LOOP_DEPTH = 512;
/** generator.mjs gives up first. */
const GRACE_MS = 3_600_000;

const told = () => new Promise((done) => process.once("message", done));
const {
  protocol = "resp",
  ports,
  kind = "write",
  clients,
  pipeline = 1,
  seconds = Infinity,
  requests = Infinity,
  rate = 0,
  reads = 0,
  warmSeconds = 0,
  keys,
  setUp,
  ...options
} = /** @type {Load} */ (await told());
const Protocol = PROTOCOLS[protocol];

const connections = await Promise.all(
  Array.from(
    { length: Protocol.sharesConnections ? Math.min(clients, SHARED_CONNECTIONS) : clients },
    (_, i) => new Protocol(options).open(ports[i % ports.length]),
  ),
);
if (setUp) await connections[0].setUp(options);
process.send?.("connected");
await told();

const clock = new MetronomeClock();
/**
 * What counts, from its start on.
 * @type {ReturnType<typeof counters>}
 */
let counted;

/** @param {number} errors */
function counters(errors) {
  return {
    ops: 0,
    errors,
    histogram: new Histogram(),
    since: performance.now(),
  };
}

function count() {
  // Failures count from the beginning.
  counted = counters(counted?.errors ?? 0);
  process.send?.("counting");
}

let filled = 0;
const chosen = Array.from({ length: pipeline }, () => 0);

/**
 * The next operation, whose keys are good until the next call. Filling takes each key once.
 * @type {() => { kind: NonNullable<Load["kind"]>, keys: number[] }}
 */
function next() {
  if (kind === "fill") {
    const first = filled;
    filled = Math.min(keys, filled + pipeline);
    return { kind, keys: Array.from({ length: filled - first }, (_, i) => first + i) };
  }
  for (let i = 0; i < pipeline; i++) chosen[i] = Math.floor(Math.random() * keys);
  return { kind: reads > 0 && Math.random() < reads ? "read" : kind, keys: chosen };
}

/**
 * One for each operation that may be under way: protocols tell clients apart by their objects.
 * @type {(_: unknown, i: number) => Lane}
 */
function laneOf(_, i) {
  const connection = connections[i % connections.length];
  /** @type {Caller} */
  const client = { left: 0, since: 0, done() {} };
  return {
    send(_planned, done) {
      const operation = next();
      client.left = operation.keys.length;
      client.done = done;
      if (pipeline > 1) client.since = clock.now();
      connection.request(client, operation.kind, operation.keys);
      // In a closed loop the connection flushes, once it has taken all answers that have come.
      if (rate > 0) connection.flush();
    },
  };
}

/** @param {number} milliseconds */
const record = (milliseconds) => counted.histogram.record(1000 * milliseconds);

/**
 * The generator times the last answer of an operation; the earlier ones of a pipeline are timed here.
 * @type {(client: Caller, times: number, failed: number) => void}
 */
function answered(client, times, failed) {
  counted.ops += times;
  counted.errors += failed;
  client.left -= times;
  const earlier = client.left === 0 ? times - 1 : times;
  const took = earlier > 0 ? clock.now() - client.since : 0;
  for (let i = 0; i < earlier; i++) record(took);
  if (client.left === 0) client.done(null);
}

function report() {
  const { ops, errors, histogram, since } = counted;
  return {
    ops,
    errors,
    firstError: connections.find(({ firstError }) => firstError !== null)?.firstError ?? null,
    seconds: (performance.now() - since) / 1000,
    histogram: histogram.export(),
  };
}

function finish() {
  process.send?.(report());
  for (const connection of connections) connection.close();
  clock.close();
  process.disconnect?.();
}

/**
 * A planned operation has only one key, so the lanes choose their own.
 * @type {PlannedOperation}
 */
const PLANNED = { kind: "set", key: 0, item: 0 };

const start = clock.now();
const slots = rate > 0 ? clients * OPEN_LOOP_DEPTH : clients;
const generator = new LoadGenerator(
  {
    lanes: Array.from({ length: slots }, laneOf),
    slots,
    plan: { next: () => PLANNED },
    arrivals: rate > 0 ? arrivalsOf("constant", { rate, start, chance: { next: Math.random } }) : null,
    start,
    // `measure` times the load, so that a stall in the warm-up cannot end it before anything is counted.
    warmup: 0,
    duration: null,
    requests: Math.ceil((kind === "fill" ? keys : requests) / pipeline),
    gracePeriod: GRACE_MS,
  },
  clock,
  { measuring() {}, late() {}, answered: (_kind, due, _sent, now) => record(now - due) },
);

function measure() {
  count();
  if (kind !== "fill" && seconds < Infinity) setTimeout(() => generator.interrupt(), seconds * 1000).unref();
}

if (warmSeconds > 0) {
  count();
  setTimeout(measure, warmSeconds * 1000);
} else measure();
process.once("message", () => generator.interrupt());
for (const connection of connections) connection.onAnswer = answered;
generator.run(finish);
for (const connection of connections) connection.flush();
