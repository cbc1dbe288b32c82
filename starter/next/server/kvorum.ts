/** The classes that this server runs, and its gateway. Any number of servers can share a cluster. */
import { nextGateway } from "kvorum-client/gateway";
import { createApp } from "./app.ts";
import { connectTo, serverName } from "./cluster.ts";

export const kvorum = nextGateway({
  connect: () => connectTo(),
  start: async (db) => ({ app: createApp(db), servers: [await db.polls.serve({ name: serverName })] }),
  // From run.mjs, if that has started a node.
  onStopped: () => (globalThis as { closeNode?: () => Promise<void> }).closeNode?.(),
});
