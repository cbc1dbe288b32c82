/** A fenced write is a transaction that begins by checking the lock. */
import { word } from "../calls/operation.ts";
import { encodeText } from "../schema/codec.ts";
import type { ClientCommand } from "../../api/transport.ts";
import * as lockCalls from "../../api/types/lock/calls.ts";
import { nameText } from "../calls/name-text.ts";

/** Proof of holding a lock. Plain data, so that it can be passed on to other processes. */
export interface Fence {
  /** The lock's whole key, with the prefix of its keyspace. */
  readonly key: string;
  readonly token: number;
}

export function fenceCheck({ key, token }: Fence): ClientCommand {
  const { name, rest } = lockCalls.check(word(token));
  return { name, args: [encodeText(nameText(key, "The key of a fence")), ...rest] };
}
