/** Adapts chain replication to the host's protocol interface. */
import type { OrderedProtocol } from "../../core/replication/ordered.ts";
import type { Chain } from "./chain.ts";
import { chainCodec } from "./codec.ts";
import type { ChainMessage } from "./messages.ts";

export { Chain } from "./chain.ts";
export { chainCodec, FIRST_CHAIN_RECORD } from "./codec.ts";
export { recover } from "../log-shipping/recovery.ts";

export const hosted = (machine: Chain): OrderedProtocol => ({
  machine,
  codec: chainCodec,
  followersRead: true,
  logsAreComplete: true,
  hasViews: true,
  // Members ask the tail, not the leader.
  asksToRead: () => false,
  asksForIndex: (message) => (message as ChainMessage).type === "question",
});
