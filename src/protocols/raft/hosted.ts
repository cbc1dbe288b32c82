/** The adapter between the Raft machine and its host. */

import type { OrderedProtocol } from "../../core/replication/ordered.ts";
import { raftCodec } from "./codec.ts";
import type { RaftMessage } from "./messages.ts";
import type { Raft } from "./raft.ts";

/** Adapts a Raft machine to the host's protocol interface. */
export const hosted = (machine: Raft): OrderedProtocol => ({
  machine,
  codec: raftCodec,
  followersRead: true,
  logsAreComplete: false,
  hasViews: false,
  asksToRead: (message) => (message as RaftMessage).type === "read-index",
});
