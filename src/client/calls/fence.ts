/** A fenced write is a transaction that begins by checking the lock. */
import { word } from "./operation.ts";
import type { Fence } from "./options.ts";
import { encodeText } from "./utf8.ts";
import type { ClientCommand } from "../../api/transport.ts";
import * as lockCalls from "../../api/types/lock/calls.ts";
import { nameText } from "./name-text.ts";

export function fenceCheck({ key, token }: Fence): ClientCommand {
  const { name, rest } = lockCalls.check(word(token));
  return { name, args: [encodeText(nameText(key, "The key of a fence")), ...rest] };
}
