/** Servers up to 0.6.0 cannot read a request to retry or discard waiting work. */
import { KvorumError } from "../../core/errors.ts";

/** Ends the names of later servers. Its own end tells earlier callers what those know of. */
export const SERVER_SUFFIX = "_w_s_r";

/** Null if the server can read such a request. */
export function whyUnreadable(kind: string | undefined, server: string): KvorumError | null {
  if ((kind !== "retry" && kind !== "discard") || server.endsWith(SERVER_SUFFIX)) return null;
  const detail = `The object's server ${server} needs Kvorum 0.7 or later to ${kind} waiting work.`;
  return new KvorumError("upgrade-pending", detail, "Upgrade Kvorum in the programs that serve the class.");
}
