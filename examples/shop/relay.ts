/** The process that moves rows from the outbox into the queues. */
import { assignment } from "../web/process.ts";
import { type Assignment, post } from "./reports.ts";
import { openShop } from "./shop.ts";

const { site, ...addresses } = assignment<Assignment>();
const { outbox, queues } = await openShop(addresses);

await outbox.relay(Object.values(queues), {
  onError: (error) => console.error(`relay: ${String(error)}`),
  onEnqueued: async (ids, queue) => {
    if (queue !== "steps:payment") return;
    await Promise.all(ids.map((order) => post(`${site}/api/reports`, { order, moment: "relay" })));
  },
}).done;
