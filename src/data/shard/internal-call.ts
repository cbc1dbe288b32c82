/** Builds calls of internal commands. */
import { commandNamed } from "./command-table.ts";
import type { Args, CommandCall } from "../engine/contract.ts";
import { binaryBytes } from "../../core/bytes.ts";

/** A command that only nodes themselves send. */
export const internalCall = (name: string, ...args: Args): CommandCall => ({
  spec: commandNamed(name),
  args,
});

/** An argument: bytes, a binary string, or a number. */
export type CallWord = Uint8Array | string | number;

export const internalCallOf = (name: string, words: readonly CallWord[]): CommandCall => ({
  spec: commandNamed(name),
  args: words.map((word) => (word instanceof Uint8Array ? word : binaryBytes(String(word)))),
});
