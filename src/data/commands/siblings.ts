/**
 * `.siblings` and `.resolve`: concurrent values of merging keyspaces, and their resolution (data/merging/siblings.ts). An ordered
 * keyspace has none, and says so.
 */
import { CodecError } from "../../core/bytes.ts";
import { Failure } from "../../core/reply.ts";
import type { CommandSpec } from "../engine/contract.ts";
import { firstKey, readCommand, writeCommand } from "../engine/define.ts";
import { type CausalContext, causalContexts, fromBytes } from "../merging/lattices/index.ts";

const NO_SIBLINGS = new Failure(
  "ERR an ordered keyspace has no concurrent values; use GET and SET",
  "contradiction",
);
const BAD_TOKEN = new Failure("ERR invalid token: use the one that KVORUM SIBLINGS returned");

/** What the reader of the siblings had seen. */
export function parseToken(arg: Uint8Array): CausalContext | Failure {
  try {
    return fromBytes(causalContexts, arg);
  } catch (error) {
    if (error instanceof CodecError) return BAD_TOKEN;
    throw error;
  }
}

export const siblingCommands: readonly CommandSpec[] = [
  /** `.siblings key [field]`: [token, values, the one that a plain read shows first]. */
  readCommand({
    id: 512,
    name: ".siblings",
    cost: { work: "constant", written: "nothing", reply: "value" },
    arity: -2,
    keys: firstKey,
    forClients: true,
    run: () => NO_SIBLINGS,
  }),
  /** `.resolve key token value [field]`: writes the value in the place of what the token's reader had seen. */
  writeCommand({
    id: 513,
    name: ".resolve",
    cost: { work: "constant", written: "arguments", reply: "small" },
    arity: -4,
    keys: firstKey,
    forClients: true,
    run: () => NO_SIBLINGS,
  }),
];
