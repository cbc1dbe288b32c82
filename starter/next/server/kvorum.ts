/** The classes that this server runs, and its gateway. Any number of servers can share a cluster. */
import { nextGateway } from "kvorum-client/gateway";
import { createApp } from "./app.ts";
import { connectTo, serverName } from "./cluster.ts";

export const kvorum = nextGateway({
  connect: () => connectTo(),
  start: async (db) => {
    const polls = await db.polls.serve({ name: serverName, namesInMetrics: true });
    // With more classes, pass their servers too: polls.metrics(rooms).
    return { app: Object.assign(createApp(db), { metrics: () => polls.metrics() }), servers: [polls] };
  },
  // From run.mjs, if that has started a node.
  onStopped: () => (globalThis as { closeNode?: () => Promise<void> }).closeNode?.(),
});
