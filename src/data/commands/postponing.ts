/**
 * `.postpone key earliest latest length` takes one key's expiry over a forward step of the clocks, in a keyspace
 * without a log time. It moves only an expiry within the bounds, so a repetition changes nothing.
 */
import { SINCE } from "../../core/versions.ts";
import { keyArg } from "../engine/arguments/arguments.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { writeCommand } from "../engine/define.ts";
import { expireAt, withExpiry } from "../engine/records/header.ts";
import { findKeyToWrite, storeKey } from "../engine/keys/keys.ts";

/** The new expiry, or null if it stays. */
export function postponed(args: Args, expiry: number): number | null {
  const number = (at: number): number => Number(keyArg(args, at));
  const later = expiry + number(3);
  const isMeant = expiry !== 0 && expiry >= number(1) && expiry <= number(2);
  return isMeant && later > expiry && Number.isSafeInteger(later) ? later : null;
}

export const postponeCommand: CommandSpec = writeCommand({
  id: 782,
  name: ".postpone",
  arity: 5,
  cost: { work: "constant", written: "value", reply: "small" },
  frees: true,
  peerVersion: SINCE.postponing,
  run(records, args, context) {
    const key = keyArg(args, 0);
    const header = findKeyToWrite(records, context, key);
    if (header === undefined) return 0;
    const expiry = postponed(args, expireAt(header));
    if (expiry === null) return 0;
    storeKey(records, context, key, header, withExpiry(header, context.version, expiry));
    return 1;
  },
});
