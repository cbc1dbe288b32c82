// @ts-nocheck
/** An application with many small objects of one kind. It is their caller, and holds their copies or serves them. */
import { connect, register, replicated, served } from "../../../dist/entries/client.js";
import { callerOfMany, forEachBelow, randomBelow, repeatFor, TEXT } from "./load.mjs";
import { takeOrders } from "./remote.mjs";

class Sum {
  calls = 0;
  sum = 0;

  add(amount) {
    this.calls++;
    return (this.sum += amount);
  }

  totals() {
    return { calls: this.calls, sum: this.sum };
  }
}

const clients = [];
const objects = [];
let plain;
let server;

async function open(url, name, declaration) {
  const db = await connect(url, { keyspaces: { [name]: declaration }, ensure: true, timeout: 60_000 });
  clients.push(db);
  return db[name];
}

const totals = (i) => objects[i].call.totals();

await takeOrders({
  async start(url, kind, shards, count) {
    const name = `${kind}${shards}`;
    const sharding = shards > 0 ? { shards } : {};
    const isServed = kind === "served";
    const declaration = isServed
      ? served(Sum, { ...sharding, readOnly: ["totals"] })
      : replicated(Sum, sharding);
    plain = await open(url, `plain${shards}`, register(sharding));
    if (isServed) server = await (await open(url, name, declaration)).serve();
    const keyspace = await open(url, name, declaration);
    await forEachBelow(count, 64, async (i) => {
      objects[i] = isServed ? keyspace.get(`object:${i}`) : await keyspace.open(`object:${i}`);
    });
  },
  write: (seconds, callers, keys) =>
    repeatFor(seconds, callers, () => plain.set(`key:${randomBelow(keys)}`, TEXT)),
  readAny: (seconds, callers) => repeatFor(seconds, callers, () => totals(randomBelow(objects.length))),
  ...callerOfMany({ add: (i, amount) => objects[i].call.add(amount), totals }),
});
await server?.close();
for (const db of clients) db.close();
process.exit();
