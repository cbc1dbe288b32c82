/** Adapts active replication to the host's protocol interface. */
import type { OrderedProtocol } from "../../core/replication/ordered.ts";
import type { ShippingRecovered } from "../log-shipping/recovery.ts";
import { Active } from "./active.ts";
import { activeCodec } from "./codec.ts";
import type { ActiveOptions } from "./options.ts";

export { activeCodec, FIRST_ACTIVE_RECORD } from "./codec.ts";

/** Without a sequencer, about as many entries as busy front ends have under way. */
const OTHERS_AHEAD = 32;

export const hosted = (options: ActiveOptions, recovered: ShippingRecovered): OrderedProtocol => ({
  machine: new Active(options, recovered),
  codec: activeCodec,
  followersRead: true,
  logsAreComplete: false,
  leaderLogIsComplete: options.order === "sequencer",
  hasViews: true,
  // One disk is enough for a first answer, as for a primary alone. A proposal that asks for more is uniform.
  ack: options.answer === "first" ? "primary" : "majority",
  othersAhead: options.order === "agreed" ? OTHERS_AHEAD : 0,
  asksToRead: () => false,
});
