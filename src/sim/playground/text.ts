/** Formats replies, commands and log entries as text. */
import { binaryBytes } from "../../core/bytes.ts";
import type { NodeId } from "../../core/ids.ts";
import type { PlainData } from "../../core/replication/machine.ts";
import type { LogEntry } from "../../core/replication/ordered.ts";
import { Double, Failure, MapReply, NullArray, type Reply, SetReply, Status } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { callsOf, type Operation } from "../../data/engine/log/batch.ts";
import { decodeBatch } from "../../data/shard/batch-codec.ts";
import type { Ballot } from "../../protocols/paxos/ballot.ts";

export type NameOf = (node: NodeId) => string;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export const bytesOf = (text: string): Uint8Array => encoder.encode(text);
export const textOf = (bytes: Uint8Array): string => decoder.decode(bytes);

/** Nodes keep keys as binary strings. */
export const keyText = (key: string): string => textOf(binaryBytes(key));

export const clip = (text: string, longest = 200): string =>
  text.length <= longest ? text : `${text.slice(0, longest - 1)}…`;

/** Sets and maps are sorted, so that equal replies read the same. */
export function plainReply(reply: Reply): PlainData {
  if (reply === null || reply instanceof NullArray) return null;
  if (typeof reply === "bigint") return Number.isSafeInteger(Number(reply)) ? Number(reply) : String(reply);
  if (typeof reply !== "object") return reply;
  if (reply instanceof Uint8Array) return textOf(reply);
  if (reply instanceof Status) return reply.text;
  if (reply instanceof Failure) return reply.message;
  if (reply instanceof Double) return reply.value;
  if (reply instanceof SetReply) return reply.members.map(replyText).sort();
  if (!(reply instanceof MapReply)) return reply.map(plainReply);
  const pairs = reply.pairs.map(([key, value]) => [replyText(key), plainReply(value)] as const);
  return Object.fromEntries(pairs.sort(([a], [b]) => (a < b ? -1 : 1)));
}

export const replyText = (reply: Reply): string =>
  reply instanceof SetReply
    ? `{${reply.members.map(replyText).sort().join(", ")}}`
    : plainText(plainReply(reply));

function plainText(data: PlainData): string {
  if (data === null) return "(nil)";
  if (typeof data !== "object") return String(data);
  if (Array.isArray(data)) return `[${data.map(plainText).join(", ")}]`;
  const pairs = Object.entries(data).map(([key, value]) => `${key}: ${plainText(value)}`);
  return `{${pairs.join(", ")}}`;
}

const callText = ({ spec, args }: CommandCall): string =>
  [spec.name.toUpperCase(), ...args.map(textOf)].join(" ");

export function operationText(operation: Operation): string {
  const calls = clip(callsOf(operation).map(callText).join("; "));
  const step = operation.kind === "transaction" ? operation.step : undefined;
  if (step === undefined) return calls;
  if (step.type === "finish") return step.commit ? "finish: commit" : "finish: abort";
  return calls === "" ? step.type : `${step.type}: ${calls}`;
}

export const batchText = (command: Uint8Array): string =>
  clip(decodeBatch(command).operations.map(operationText).join(", "));

export function entryText(entry: LogEntry, nameOf: NameOf): string {
  if (entry.kind === "noop") return "no-op";
  if (entry.kind === "command") return batchText(entry.command);
  return (["voters", "outgoing", "learners"] as const)
    .filter((part) => entry.configuration[part].length > 0)
    .map((part) => `${part} ${entry.configuration[part].map(nameOf).join(" ")}`)
    .join(", ");
}

export const ballotText = ({ round, node }: Ballot, nameOf: NameOf): string =>
  round === 0 ? "none" : `${round}.${nameOf(node)}`;
