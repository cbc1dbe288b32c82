/** Servers up to 0.4.0 cannot read a request with a signature, and ignore arguments without noticing. */
import { RELAYED_SUFFIX } from "../../../api/objects/served.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Outgoing } from "../../served/caller/outgoing.ts";

/** Ends the names of later servers. */
const SUFFIX = `_s${RELAYED_SUFFIX}`;

export const checksSignatures = (server: string): boolean => server.endsWith(SUFFIX);

/** The object may keep coming back, as for a method that only the older server has. */
const MAX_MOVE_MS = 5_000;
const NO_ARGUMENTS_BYTES = "[]".length;

/** Whether the caller should rather move the object from such a server than send it this call. */
export const avoidsOlderServer = ({ method, args, timeout }: Outgoing, waited: Millis): boolean =>
  method !== "" && args.length > NO_ARGUMENTS_BYTES && waited < Math.min(MAX_MOVE_MS, timeout / 2);
