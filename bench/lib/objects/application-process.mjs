/** An application with many small objects of one kind. It is their caller, and holds their copies or serves them. */
import { connect, register, replicated, served } from "../../../dist/entries/client.js";
import { callerOfMany, forEachBelow, randomBelow, repeatFor, TEXT } from "./load.mjs";
import { takeOrders } from "./remote.mjs";

/**
 * @import { Totals } from "./load.mjs"
 * @import { Run } from "./load.mjs"
 * @typedef {typeof orders} Orders
 */

class Sum {
  calls = 0;
  sum = 0;

  /** @param {number} amount */
  add(amount) {
    this.calls++;
    return (this.sum += amount);
  }

  totals() {
    return { calls: this.calls, sum: this.sum };
  }
}

/** @type {{ close(): void }[]} */
const clients = [];
/** @type {{ call: { add(amount: number): Promise<number>, totals(): Promise<Totals> } }[]} */
const objects = [];
/** @type {{ set(key: string, value: string): Promise<unknown> }} */
let plain;
let server = /** @type {{ close(): Promise<void> } | undefined} */ (undefined);

/**
 * @template {import("../../../dist/entries/client.js").Keyspaces[string]} Declaration
 * @param {string} url
 * @param {string} name
 * @param {Declaration} declaration
 */
async function open(url, name, declaration) {
  const db = await connect(url, { keyspaces: { [name]: declaration }, ensure: true, timeout: 60_000 });
  clients.push(db);
  return db[name];
}

/** @param {number} i */
const totals = (i) => objects[i].call.totals();

const orders = {
  /** @type {(url: string, kind: "served" | "replicated", shards: number, count: number) => Promise<void>} */
  async start(url, kind, shards, count) {
    const name = `${kind}${shards}`;
    const sharding = shards > 0 ? { shards } : {};
    plain = await open(url, `plain${shards}`, register(sharding));
    if (kind === "served") {
      const declaration = served(Sum, { ...sharding, readOnly: ["totals"] });
      server = await (await open(url, name, declaration)).serve();
      const keyspace = await open(url, name, declaration);
      for (let i = 0; i < count; i++) objects[i] = keyspace.get(`object:${i}`);
    } else {
      const keyspace = await open(url, name, replicated(Sum, sharding));
      await forEachBelow(count, 64, async (i) => (objects[i] = await keyspace.open(`object:${i}`)));
    }
  },
  /** @type {(seconds: number, callers: number, keys: number) => Run} */
  write: (seconds, callers, keys) =>
    repeatFor(seconds, callers, () => plain.set(`key:${randomBelow(keys)}`, TEXT)),
  /** @type {(seconds: number, callers: number) => Run} */
  readAny: (seconds, callers) => repeatFor(seconds, callers, () => totals(randomBelow(objects.length))),
  ...callerOfMany({ add: (i, amount) => objects[i].call.add(amount), totals }),
};
await takeOrders(orders);
await server?.close();
for (const db of clients) db.close();
process.exit();
