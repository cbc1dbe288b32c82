/** Lists the keys that may be evicted, page by page, each with a score: the lowest should go first. */
import { binaryBytes } from "../../../core/bytes.ts";
import { type EvictionPolicy, isByFrequency, isByUse, isVolatile } from "../../../core/keys/eviction.ts";
import { Double } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { noKeys, readCommand } from "../../engine/define.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { expireAt, type Header, headerVersion, splitExpiryId } from "../../engine/records/header.ts";
import { timeAsNew, unusedFrequency } from "../../engine/state/key-uses.ts";
import type { ShardContext, ShardState } from "../../engine/state/shard-state.ts";

export const CANDIDATES_PER_PAGE = 1000;
const PAGE_BYTES = 4 * 1024 * 1024;

/** Scores compare within a shard, ranks among shards. `used` is the `order` of the last use, or 0. */
type Candidate = readonly [key: Uint8Array, version: number, score: Double, rank: number, used: Double];

/** `next` is null behind the last page. `inUse` counts the keys that may be evicted later. */
export type CandidatePage = readonly [
  next: Uint8Array | null,
  inUse: number,
  candidates: readonly Candidate[],
];

/** Whether a transaction holds the key, or it is on its way to another shard or keyspace. */
export const isInUse = ({ ownership, prefixes, transactions }: ShardState, key: string): boolean =>
  ownership?.takesWrites(key) === false ||
  prefixes?.stateOfId(key) !== undefined ||
  transactions.holds.holderOf(key) !== undefined;

/** Turns a time into a fraction that grows with it. */
const END_OF_TIME = 2 ** 43;

function candidateOf(policy: EvictionPolicy, key: string, header: Header, context: ShardContext): Candidate {
  const { shard, clock } = context;
  const version = headerVersion(header);
  const use = isByUse(policy) ? shard.uses.of(key, clock) : null;
  const used = use?.order ?? 0;
  const time = use !== null && used >= version ? use.time : shard.timeline.estimateOf(version, shard.version);
  let score = Math.max(version, used);
  let rank = time;
  if (policy === "volatile-ttl") score = rank = expireAt(header);
  else if (!isByUse(policy)) score = context.random();
  else if (isByFrequency(policy)) {
    const frequency = use?.frequency ?? unusedFrequency(clock - time);
    // Among equally frequent keys, the least recently used goes first.
    score = frequency + time / END_OF_TIME;
    rank = timeAsNew(frequency, time, clock);
  }
  const wholeRank = Math.min(Number.MAX_SAFE_INTEGER, Math.max(1, Math.floor(rank)));
  return [binaryBytes(key), version, new Double(score), wholeRank, new Double(used)];
}

/** `from [to]`: ids of the key space or, under a volatile policy, of the expiry index. */
export const candidatesCommand: CommandSpec = readCommand({
  id: 815,
  name: ".candidates",
  ignoresHolds: true,
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: -2,
  keys: noKeys,
  peerVersion: SINCE.eviction,
  ranges(_records, args, { shard: { bound, keySpace, expirySpace } }) {
    if (bound === null) return NOTHING_TO_LOAD;
    const space = isVolatile(bound.policy) ? expirySpace : keySpace;
    const end = args.length > 1 && { to: keyArg(args, 1) };
    return [{ space, from: keyArg(args, 0), ...end, limit: CANDIDATES_PER_PAGE, bytes: PAGE_BYTES }];
  },
  run(records, _args, context): CandidatePage {
    const { shard, loaded } = context;
    const { bound } = shard;
    if (bound === null || loaded[0] === undefined) return [null, 0, []];
    const { entries, more } = loaded[0];
    const isIndex = isVolatile(bound.policy);
    const candidates: Candidate[] = [];
    let inUse = 0;
    let bytes = 0;
    for (const { id, value } of entries) {
      if (bytes > PAGE_BYTES) return [binaryBytes(id), inUse, candidates];
      const key = isIndex ? splitExpiryId(id).key : id;
      const header = isIndex ? records.get(shard.keySpace, key) : value;
      if (isIndex) bytes += header?.length ?? 0;
      if (header === undefined || !bound.mayEvict(key, header)) continue;
      if (isInUse(shard, key)) inUse++;
      else candidates.push(candidateOf(bound.policy, key, header, context));
    }
    return [more ? binaryBytes(`${entries.at(-1)!.id}\0`) : null, inUse, candidates];
  },
});
