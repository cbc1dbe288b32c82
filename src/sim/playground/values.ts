/** Reads a key from one replica with the ordinary commands, without a message and without time passing. */
import { infoOf } from "../../api/types/lock/replies.ts";
import { ByteReader } from "../../core/bytes.ts";
import { type LoadedRange, type RangeRequest, type RecordReader, selectRange } from "../../core/records.ts";
import type { Content } from "../../core/replication/per-key.ts";
import type { Reply } from "../../core/reply.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { stringValue } from "../../data/engine/records/header.ts";
import type { ReadDone } from "../../data/merging/contract.ts";
import type { RunStep } from "../../data/shard/apply.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { OrderedReplica } from "../../node/replicas/log/ordered-replica.ts";
import type { MergingReplica } from "../../node/replicas/merging/merging-replica.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { bytesOf, replyText, textOf } from "./text.ts";

type Waiting =
  | { readonly type: "load"; readonly requests: readonly RangeRequest[] }
  | { readonly type: "pause" | "early" };

/** `idsIn` may also name records that are deleted. */
export function runAtOnce<Done extends { readonly type: "done" }>(
  run: { next(loaded?: readonly LoadedRange[]): Waiting | Done },
  records: RecordReader,
  idsIn: (space: string) => Iterable<string>,
): Done {
  const load = (request: RangeRequest): LoadedRange => {
    const { space, from, to } = request;
    const ids = [...idsIn(space)].filter((id) => id >= from && (to === undefined || id < to)).sort();
    const entries = ids.flatMap((id) => {
      const value = records.get(space, id);
      return value === undefined ? [] : [{ id, value }];
    });
    return selectRange(request, entries);
  };
  let step = run.next();
  while (step.type !== "done") step = run.next(step.type === "load" ? step.requests.map(load) : undefined);
  return step;
}

const READS: Readonly<Record<string, readonly [command: string, ...args: string[]]>> = {
  string: ["get"],
  set: ["smembers"],
  hash: ["hgetall"],
  list: ["lrange", "0", "-1"],
  zset: ["zrange", "0", "-1", "withscores"],
  lock: ["lock.info"],
};

/** The value is null for types that have no short form. */
export function readKey(
  key: Uint8Array,
  read: (call: CommandCall) => Reply,
): { readonly type: string; readonly value: Reply } {
  const type = replyText(read(internalCall("type", key)));
  const [name, ...args] = READS[type] ?? [];
  return { type, value: name === undefined ? null : read(internalCall(name, key, ...args.map(bytesOf))) };
}

/** The replica's records have to be at rest. */
export function valueAt(
  host: SimulatedHost,
  replica: OrderedReplica | MergingReplica,
  key: Uint8Array,
): string | null {
  const { records } = replica;
  const idsIn = (space: string): Iterable<string> =>
    records.idsIn(space, (range) => host.store.keysIn(range));
  const read = (call: CommandCall): Reply =>
    replica.kind === "ordered"
      ? runAtOnce<Extract<RunStep, { type: "done" }>>(
          replica.applier.read({ kind: "command", ...call }, 0),
          records,
          idsIn,
        ).replies[0]!
      : runAtOnce<ReadDone>(replica.state.read(call, Math.floor(host.clock!.wall()), false), records, idsIn)
          .reply;
  const { type, value } = readKey(key, read);
  if (type === "none") return null;
  if (value === null) return `(${type})`;
  if (type === "lock") {
    const holders = infoOf(value).holders.map(({ owner, token }) => `${replyText(owner)}, token ${token}`);
    return holders.length === 0 ? null : `held by ${holders.join("; ")}`;
  }
  const siblings =
    replica.kind === "merging" && type === "string" ? read(internalCall(".siblings", key)) : null;
  return Array.isArray(siblings)
    ? (siblings[1] as readonly Reply[]).map(replyText).join(" | ")
    : replyText(value);
}

/** The text of a Paxos value, which begins with the key's header. */
export const contentText = ({ bytes, expires }: Content): string | null =>
  expires === 0 ? null : textOf(stringValue(new ByteReader(bytes).bytes()));
