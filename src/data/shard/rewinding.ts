/**
 * `.rewind` sets a log time that is far ahead back to the leader's clock (data/RECORDS.md, "Setting the log
 * time back").
 *
 * When the time is set back by *d*, lifetimes that began while it was ahead keep what they had left, but:
 *
 * - Anything that had more than *d* left expires *d* late. So do keys that were renamed, copied, restored or moved
 *   to another shard. In `gossip`, `quorum`, `paxos` and `etcd` keyspaces, so do all keys that got a time to live
 *   while the time was ahead.
 * - Stream ids continue from the last one and ledger entries keep their times, so both can show the wrong time.
 */
import type { RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import { SINCE } from "../../core/versions.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { noKeys, writeCommand } from "../engine/define.ts";
import { unlessDamaged } from "../engine/keys/damage.ts";
import { INDEXED_TYPES, indexSpaceOf, u64 } from "../engine/records/header.ts";
import { DEADLINE_INDEXES, MAX_LEAD_MS, Rewind, withRewind } from "../engine/state/rewinds.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import type { Work } from "../engine/work.ts";
import { forgetScriptTime } from "../scripts/script-time.ts";
import { rangeOfHashes, rewindFields } from "../types/hash/due-fields.ts";
import { DATA_TYPES } from "../types/table.ts";
import { firstDeadline, rangesOfNextExpiry } from "./freeing.ts";

/** Keys rewound for each type with leases. Leases of further keys run until their stored deadlines. */
const MAX_KEYS = 1_000_000;

/** The ranges of `rangesOfNextExpiry`, which has one for the fields of hashes too. */
const FIRST_DEADLINES = DEADLINE_INDEXES + 1;

const REWOUND_TYPES = INDEXED_TYPES.filter(({ name }) => "rewind" in DATA_TYPES[name]);

function ranges(records: RecordReader, args: Args, context: ShardContext): readonly RangeRequest[] {
  const indexes = REWOUND_TYPES.map((type) => indexSpaceOf(type, context.shard.epoch));
  return [
    ...rangesOfNextExpiry(records, args, context),
    ...indexes.map((space) => ({ space, from: "", limit: MAX_KEYS })),
    { ...rangeOfHashes(context.shard, MAX_KEYS), whole: true },
  ];
}

/** Answers by how many milliseconds the log time went back; 0: there is no need, or it cannot be done yet. */
function* run(records: RecordWriter, _args: Args, context: ShardContext): Work {
  const { shard, loaded, time } = context;
  // Prepared writes and keys on their way to another shard carry the present time with them.
  const isMoving = (shard.ownership?.phase ?? "idle") !== "idle" || shard.prefixes?.isCopying === true;
  const isBusy = shard.transactions.prepared.size > 0 || isMoving;
  // Keys that have expired but are not yet freed would reappear.
  if (time - shard.stamp <= MAX_LEAD_MS || isBusy || firstDeadline(loaded.slice(0, FIRST_DEADLINES)) <= time)
    return 0;
  const cursors = Array.from({ length: DEADLINE_INDEXES }, () => u64(time));
  const rewind = new Rewind(time, shard.stamp, cursors);
  for (const [at, { name }] of REWOUND_TYPES.entries()) {
    for (const { id } of loaded[FIRST_DEADLINES + at]!.entries)
      yield* unlessDamaged(context, id, DATA_TYPES[name].rewind!(records, context, id, rewind));
  }
  yield* rewindFields(records, context, loaded.at(-1)!, rewind);
  forgetScriptTime(records);
  shard.logTime = rewind.to;
  shard.timeline.rewind(rewind.to);
  shard.rewinds = withRewind(shard.rewinds, rewind);
  context.noteExpiry(rewind.to);
  return rewind.length;
}

export const rewindCommand: CommandSpec = writeCommand({
  id: 780,
  name: ".rewind",
  arity: 1,
  keys: noKeys,
  cost: { work: "linear", written: "collection", reply: "small" },
  frees: true,
  housekeeping: true,
  peerVersion: SINCE.rewinding,
  ranges,
  run,
});
