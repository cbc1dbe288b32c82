/** The calls that `tables.mjs --only waiting` makes at once, each of which writes one row of a large table. */
import { connect, served, servedContext, table as tableOf } from "../../dist/entries/client.js";
import { forEachBelow, randomBelow, TEXT } from "./objects/load.mjs";
import { present } from "./present.mjs";
import { comparisonTable, whole } from "./table.mjs";
import { warmUp } from "./warm-up.mjs";

/**
 * @import { Database, Table } from "../../dist/entries/client.js"
 * @import { Rounds } from "./table.mjs"
 * @typedef {{ group: number, text: string }} Row
 * @typedef {"rows" | "summed"} Name
 */

const ROWS_PER_FILL = 1000;
const someRow = () => ({ group: randomBelow(100), text: TEXT });
/** Tells the benchmark, which is also the server, that a message has run. */
let onMessage = () => {};

class Stock {
  /** @type {Table<Row>} */
  rows = tableOf({ by: ["group"] });
  /** @type {Table<Row>} */
  summed = tableOf({ by: ["group"], onChange: "_sum" });
  /** @type {Table<{ method: "add" | "set", id: number }>} */
  sent = tableOf({ onChange: "_send" });
  total = 0;

  /** @type {(key: string, row?: Row, old?: Row) => void} */
  _sum(_key, row, old) {
    this.total += (row?.group ?? 0) - (old?.group ?? 0);
  }
  /** @type {(key: string, row: { method: "add" | "set", id: number }) => void} */
  _send(_key, { method, id }) {
    const { db, send } = servedContext();
    send(/** @type {Database<typeof keyspaces>} */ (db).stocks, "large").receive(method, id);
  }
  /** @type {(method: "add" | "set", ids: number[]) => void} */
  send(method, ids) {
    for (const id of ids) this.sent.add({ method, id });
  }
  /** @type {(method: "add" | "set", id: number) => void} */
  receive(method, id) {
    this[method]("rows", id);
    onMessage();
  }
  /** @type {(name: Name, id: number) => void} */
  add(name, _id) {
    this[name].add(someRow());
  }
  /** @type {(name: Name, ...ids: number[]) => void} */
  set(name, ...ids) {
    for (const id of ids) this[name].set(`item/${id}`, someRow());
  }
  /** @param {number} id */
  remove(id) {
    this.rows.delete(`item/${id}`);
  }
  /** @param {number} id */
  setAndCount(id) {
    this.set("rows", id);
    return this.rows.count();
  }
  /** @param {number} id */
  async change(id, factor = 1) {
    present(await this.rows.get(`item/${id * factor}`)).group++;
  }
}

const keyspaces = { stocks: served(Stock, { shards: 1 }) };

/** @type {(url: string, sizes: { rows: number, calls: number, rounds: number }) => Promise<void>} */
export async function measureWaitingCalls(url, { rows, calls, rounds }) {
  const db = await connect(url, { keyspaces, ensure: true });
  let server = await db.stocks.serve();
  const { call } = db.stocks.get("large", { timeout: 600_000 });
  await forEachBelow(Math.ceil(rows / ROWS_PER_FILL), 1, async (part) => {
    const ids = Array.from({ length: ROWS_PER_FILL }, (_, at) => part * ROWS_PER_FILL + at);
    await Promise.all([call.set("rows", ...ids), call.set("summed", ...ids)]);
  });
  let unused = rows + ROWS_PER_FILL;
  /** @typedef {(ids: number[]) => Promise<unknown>} Burst */
  /** @type {(make: (id: number) => Promise<unknown>) => Burst} */
  const each = (make) => (ids) => Promise.all(ids.map(make));
  /** @type {(method: "add" | "set") => Burst} */
  const messages = (method) => async (ids) => {
    let left = ids.length;
    const arrived = new Promise((resolve) => (onMessage = () => void (--left === 0 && resolve(null))));
    await Promise.all([db.stocks.get("sender").call.send(method, ids), arrived]);
    // This call commits after the last message.
    await call.set("rows");
  };
  /** @type {Record<string, Burst>} */
  const bursts = {
    add: each((id) => call.add("rows", id)),
    "set a new row": each(() => call.set("rows", unused++)),
    "set a stored row": each((id) => call.set("rows", id)),
    delete: each((id) => call.remove(id)),
    "set, and count": each((id) => call.setAndCount(id)),
    "add, with a trigger": each((id) => call.add("summed", id)),
    "set, with a trigger": each((id) => call.set("summed", id)),
    "a trigger's messages that add": messages("add"),
    "a trigger's messages that set": messages("set"),
    "get and change": each((id) => call.change(id)),
    "the same by a computed key": each((id) => call.change(id / 2, 2)),
  };
  /** @param {Burst} burst */
  const timeOf = async (burst) => {
    const ids = Array.from({ length: calls }, () => randomBelow(rows));
    const began = performance.now();
    await burst(ids);
    const ms = performance.now() - began;
    if (burst === bursts["delete"]) await call.set("rows", ...ids);
    return ms;
  };
  await warmUp("waiting calls", async (seconds) => {
    let [ms, made] = [0, 0];
    for (; ms < 1000 * seconds; made += calls * Object.keys(bursts).length)
      for (const burst of Object.values(bursts)) ms += await timeOf(burst);
    return (1000 * made) / ms;
  });
  /** @type {[string, Rounds][]} */
  const results = Object.keys(bursts).map((name) => [name, []]);
  for (let round = 0; round < rounds; round++)
    for (const [name, times] of results) {
      // A new server has loaded the object, and knows none of its rows.
      await server.close();
      server = await db.stocks.serve();
      await Promise.all([call.set("rows"), db.stocks.get("sender").call.set("rows")]);
      times.push({ ms: await timeOf(bursts[name]) });
    }
  console.log(comparisonTable(`${calls} calls at once, ${whole(rows)} rows`, { ms: "ms" }, results));
  await server.close();
  db.close();
}
