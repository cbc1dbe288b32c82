/** Adapts primary-backup replication to the host's protocol interface. */
import type { OrderedProtocol } from "../../core/replication/ordered.ts";
import { primaryCodec } from "./codec.ts";
import type { PrimaryMessage } from "./messages.ts";
import type { Primary } from "./primary.ts";

export { FIRST_PRIMARY_RECORD, primaryCodec } from "./codec.ts";
export { DEFAULT_PRIMARY_OPTIONS, type PrimaryOptions } from "./options.ts";
export { Primary } from "./primary.ts";

export const hosted = (machine: Primary): OrderedProtocol => ({
  machine,
  codec: primaryCodec,
  followersRead: true,
  logsAreComplete: false,
  hasViews: true,
  get ack() {
    return machine.ack;
  },
  set ack(ack) {
    machine.ack = ack;
  },
  asksToRead: (message) => (message as PrimaryMessage).type === "question",
  asksForIndex: (message) => (message as PrimaryMessage).type === "question",
});
