/** Many visitors in one process, each with a connection of its own and its product's own client. */
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocket } from "ws";
import { connectPage } from "../../../dist/entries/page.js";
import { now, takeOrders } from "../objects/remote.mjs";
import { present } from "../present.mjs";
import { requirePeer } from "./peers.mjs";

/**
 * @import { Page } from "../../../dist/entries/page.js"
 * @import { App } from "./server.mjs"
 * @typedef {typeof orders} Orders
 * @typedef {{ add(): unknown, object?: ReturnType<Page<App>["rooms"]["get"]>, livePort?: number | null }} Visitor
 * @typedef {{ madeAt: number, unseen: number, seenAt?: number, answer?: unknown }} Call
 * @typedef {{ name: string, visitors: Visitor[], calls: Call[] }} Room
 */

const JOINING_AT_ONCE = 50;
const TIMEOUT_US = 60e6;

/**
 * Where the load balancer sends new connections, in turn.
 * @type {number[]}
 */
let ports;
let connections = 0;
let visitors = 0;
let updates = 0;
/** @type {(frame: Buffer) => void} */
let onFrame = () => undefined;
/** @type {Room[]} */
const rooms = [];

/** @type {NonNullable<import("../../../dist/entries/page.js").PageOptions["socket"]>} */
function socket(_url, listener) {
  return new WebSocket(`ws://127.0.0.1:${ports[connections++ % ports.length]}/kvorum`, {
    perMessageDeflate: false,
  })
    .on("open", listener.onOpen)
    .on("message", (data) => (onFrame(/** @type {Buffer} */ (data)), listener.onMessage(String(data))))
    .on("error", listener.onClose)
    .on("close", listener.onClose);
}

/**
 * Each joins a room, reports every count that it sees, and returns with `add`.
 * @type {Record<string, (name: string, onCount: (count: number) => void) => Promise<Visitor>>}
 */
const JOIN = {
  async kvorum(name, onCount) {
    /** @type {Page<App>} */
    const page = connectPage("/kvorum", { token: `visitor ${++visitors}`, socket });
    const object = page.rooms.get(name);
    /** @type {Visitor} */
    const visitor = { object, add: object.call.add, livePort: null };
    object.subscribe(({ view, status }) => {
      visitor.livePort = status === "live" ? (visitor.livePort ?? ports[0]) : null;
      if (view !== undefined) onCount(view.count);
    });
    const giveUp = () =>
      fail(`A visitor of ${name} is still ${object.status} after 30 s: ${object.error?.message}`);
    const timer = setTimeout(giveUp, 30_000);
    await object.read();
    clearTimeout(timer);
    return visitor;
  },
  async colyseus(title, onCount) {
    const { Client } = requirePeer("@colyseus/sdk");
    const room = await new Client(`http://127.0.0.1:${ports[0]}`).joinOrCreate("room", { title });
    room.onStateChange((/** @type {{ count: number }} */ { count }) => onCount(count));
    return { add: () => room.send("add") };
  },
  async rivet(name, onCount) {
    process.env["RIVET_LOG_LEVEL"] = "silent";
    const client = requirePeer("rivetkit/client").createClient({
      endpoint: `http://127.0.0.1:${ports[0]}`,
      devtools: false,
    });
    const connection = client.room.getOrCreate([name]).connect();
    connection.on("count", onCount);
    await connection.count();
    return { add: () => connection.add() };
  },
};

/** @type {(what: string, condition: () => boolean) => Promise<void>} */
async function until(what, condition) {
  for (const began = now(); !condition(); await sleep(20))
    if (now() - began > TIMEOUT_US) throw new Error(`It takes over a minute until ${what}.`);
}

/** @type {(product: string, room: Room) => Promise<void>} */
async function enter(product, room) {
  let seen = 0;
  /** @param {number} count */
  const onCount = (count) => {
    if (count > room.calls.length) fail(`${room.name} counts ${count} after ${room.calls.length} calls.`);
    for (; seen < count; seen++) if (--room.calls[seen].unseen === 0) room.calls[seen].seenAt = now();
  };
  room.visitors.push(await JOIN[product](room.name, onCount));
}

/**
 * Clients catch what their listeners throw.
 * @param {string} problem
 */
function fail(problem) {
  console.error(problem);
  process.exit(1);
}

const orders = {
  /** @param {number[]} to */
  route(...to) {
    ports = to;
  },

  /** @type {(product: string, prefix: string, count: number, size: number) => Promise<void>} */
  async join(product, prefix, count, size) {
    for (let at = 0; at < count; at++) rooms.push({ name: `${prefix}-${at}`, visitors: [], calls: [] });
    // The first visitor of each room comes alone, since matchmaking would open several.
    for (const waiting of [[...rooms], rooms.flatMap((room) => Array(size - 1).fill(room))]) {
      const admit = async () => {
        while (waiting.length > 0) await enter(product, waiting.pop());
      };
      await Promise.all(Array.from({ length: JOINING_AT_ONCE }, admit));
    }
  },

  /** Viewers of the room "busy-0", which count their updates. */
  async watch(count = 0) {
    for (let left = count; left > 0; left -= JOINING_AT_ONCE)
      await Promise.all(
        Array.from({ length: Math.min(left, JOINING_AT_ONCE) }, () => JOIN.kvorum("busy-0", () => updates++)),
      );
  },

  updates: () => updates,

  untilAllAreBack: () =>
    until("all are back", () =>
      rooms.every((room) => room.visitors.every(({ livePort }) => livePort === ports[0])),
    ),

  /**
   * An open loop in each room. Returns the microseconds from each call until the last visitor saw it.
   * @type {(seconds: number, pace: number) => Promise<number[]>}
   */
  async play(seconds, pace) {
    /** @type {Call[]} */
    const calls = [];
    const began = now();
    /** @param {Room} room */
    const playIn = async (room) => {
      for (let turn = 0; turn < seconds * pace; turn++) {
        await sleep(Math.max(0, (began - now()) / 1000 + (1000 * (turn + Math.random())) / pace));
        /** @type {Call} */
        const call = { madeAt: now(), unseen: room.visitors.length };
        calls.push(call);
        call.answer = room.visitors[room.calls.push(call) % room.visitors.length].add();
      }
    };
    await Promise.all(rooms.map(playIn));
    await Promise.all(calls.map(({ answer }) => answer));
    await until("every call is seen", () => calls.every(({ unseen }) => unseen === 0));
    return calls.map(({ madeAt, seenAt }) => present(seenAt) - madeAt);
  },

  /**
   * Returns the size of the view.
   * @param {number} rows
   */
  async fill(rows) {
    const object = present(rooms[0].visitors[0].object);
    await object.call.fill(rows);
    await until("the rows are seen", () =>
      rooms[0].visitors.every((each) => each.object?.view?.rows.length === rows),
    );
    return JSON.stringify(object.view).length;
  },

  /**
   * Returns the size of the largest frame.
   * @param {number} times
   */
  async vote(times) {
    const object = present(rooms[0].visitors[0].object);
    let largest = 0;
    onFrame = ({ length }) => (largest = Math.max(largest, length));
    for (let vote = 0; vote < times; vote++)
      await object.call.vote((vote * 7919) % present(object.view).rows.length);
    return largest;
  },
};
await takeOrders(orders);
process.exit();
