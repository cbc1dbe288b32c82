/** Determines which rows an operation needs, or why an etcd keyspace rejects it. */
import { binaryString } from "../../core/bytes.ts";
import { isExternal } from "../../core/replication/replications.ts";
import { Failure } from "../../core/reply.ts";
import { optionName } from "../../data/engine/arguments/arguments.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { u64 } from "../../data/engine/records/header.ts";
import { callsOf } from "../../data/engine/log/batch.ts";
import { isForStrings } from "../../data/shard/per-key/refusals.ts";
import type { RoutingTable } from "../../node/catalog/routing-table.ts";
import type { Request } from "../../node/replicas/request.ts";
import { type RowName, rowOfKey } from "./layout.ts";

const MAX_KEYS = { write: 32, read: 1000 };
/** Below `STEPS`. */
export const MAX_COMMANDS = 1000;

const refusal = (what: string, why: string): Failure =>
  new Failure(
    `ERR ${what} is not possible in an etcd keyspace: ${why}; use a raft keyspace`,
    "contradiction",
  );

function refusalOf({ spec, args }: CommandCall): Failure | null {
  const name = spec.name.replace(/^\./, "").toUpperCase();
  if (spec.task !== undefined || spec.script !== undefined || spec.keys(args).length === 0)
    return refusal(name, "a command has to name all its keys beforehand, so there are no scripts");
  if (name === "OBJECT" && optionName(args[0]!) === "idletime")
    return refusal("OBJECT IDLETIME", "the time of a write is not kept");
  if (isForStrings({ spec, args }) || /^(LOCK[.-].*|VERSIONED|WEIGHT)$/.test(name)) return null;
  return refusal(
    name,
    "every change rewrites the key's whole value, so it holds only strings, counters and locks",
  );
}

export function rowsOf(
  { operation, write }: Request,
  keyspace: string,
  table: RoutingTable,
): RowName[] | Failure {
  const session = (token: number): RowName => ({ keyspace, kind: "sessions", id: u64(token) });
  const { envelope } = operation;
  const rows: RowName[] = [];
  if (envelope?.kind === "session") rows.push(session(envelope.token));
  else if (envelope !== undefined) rows.push({ keyspace, kind: "requests", id: binaryString(envelope.key) });
  if (operation.kind === "command" && operation.spec.name === ".session-open") return rows;
  if (operation.kind === "command" && operation.spec.name === ".session-close")
    return [...rows, session(Number(binaryString(operation.args[0]!)))];

  const calls = callsOf(operation);
  if (calls.length > MAX_COMMANDS)
    return failureReply("too-large", `A transaction in etcd has at most ${MAX_COMMANDS} commands.`);
  const refused = calls.map(refusalOf).find(Boolean);
  if (refused) return refused;
  const keys = [
    ...(operation.kind === "command" ? [] : operation.watched.map(({ key }) => key)),
    ...calls.flatMap(({ spec, args }) => spec.keys(args).map((at) => args[at]!)),
  ];
  const distinct = new Set(keys.map((key) => binaryString(key)));
  const access = write ? "write" : "read";
  if (distinct.size > MAX_KEYS[access])
    return failureReply(
      "too-large",
      `A ${access} in etcd names at most ${MAX_KEYS[access]} keys, and this one has ${distinct.size}.`,
    );
  const isAtHome = (key: Uint8Array): boolean => {
    const { name, replication } = table.keyspaceOfKey(key, 0)!;
    return name === keyspace || (operation.kind === "transaction" && isExternal(replication));
  };
  return keys.every(isAtHome) ? [...rows, ...Array.from(distinct, rowOfKey)] : failureReply("wrong-shard");
}
