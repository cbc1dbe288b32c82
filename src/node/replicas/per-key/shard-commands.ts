/**
 * SCAN, DBSIZE and RANDOMKEY for a per-key shard, which has no state as a whole: page by page, with a
 * quorum's value for each key.
 */
import { InvariantError } from "../../../core/assert.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { matcher, parseStep } from "../../../data/engine/keys/scan-steps.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import { FIRST_CLIENT_KEY } from "../../../data/shard/per-key/archive.ts";
import { SESSIONS_KEY } from "../../../data/shard/per-key/interpreter.ts";
import type { Page } from "../../../protocols/paxos/messages.ts";
import { together } from "../../../protocols/paxos/together.ts";

/** Access to the shard for one request. A failure ends the request without calling back. */
export interface Shard {
  /** What this replica holds. */
  readonly counts: { readonly keys: number; readonly slots: number };
  /** Whether the caller accepts this replica's possibly stale data. */
  readonly mayBeStale: boolean;
  wall(): number;
  random(): number;
  page(from: string, limit: number, done: (page: Page) => void): void;
  run(key: string, operation: Operation, done: (reply: Reply) => void): void;
}

const PAGE_KEYS = 1000;
/** A larger shard is not counted key by key: DBSIZE answers what this replica holds. */
const MAX_COUNTED_KEYS = 10_000;

export function runOnShard(shard: Shard, call: CommandCall, done: (reply: Reply) => void): void {
  const { spec, args } = call;
  switch (spec.name) {
    case ".session-open":
      return shard.run(SESSIONS_KEY, { kind: "command", spec, args }, done);
    case ".session-close":
      // The keys that know of it drop it by themselves.
      return done(0);
    case ".scan":
      return scan(shard, call, done);
    case ".dbsize": {
      if (shard.mayBeStale || shard.counts.slots > MAX_COUNTED_KEYS) return done(shard.counts.keys);
      let count = 0;
      const add: Visit = (keys, goOn) => {
        count += keys.length;
        goOn();
      };
      return walk(shard, "", add, () => done(count));
    }
    case ".randomkey": {
      const choose: Visit = (keys, goOn) =>
        keys.length === 0 ? goOn() : done(binaryBytes(keys[Math.floor(shard.random() * keys.length)]!));
      return walk(shard, "", choose, () => done(null));
    }
    default:
      throw new InvariantError(`${spec.name} is no command for a whole shard`);
  }
}

export const onKey = (name: string, key: string): Operation => ({
  kind: "command",
  ...internalCall(name, binaryBytes(key)),
});

function scan(
  shard: Shard,
  { args: [from, count, pattern, type] }: CommandCall,
  done: (reply: Reply) => void,
): void {
  const limit = parseStep(count!, pattern!);
  if (limit instanceof Failure) return done(limit);
  if (!["", "string"].includes(binaryString(type!).toLowerCase())) return done([null, []]);
  existing(shard, binaryString(from!), limit, (keys, next) =>
    done([next === null ? null : binaryBytes(next), keys.filter(matcher(pattern!)).map(binaryBytes)]),
  );
}

type Visit = (keys: readonly string[], goOn: () => void) => void;

function walk(shard: Shard, from: string, visit: Visit, done: () => void): void {
  existing(shard, from, PAGE_KEYS, (keys, next) =>
    visit(keys, () => (next === null ? done() : walk(shard, next, visit, done))),
  );
}

/** A key on which the acceptors differ, or which seems to have expired, is read: that decides it. */
function existing(
  shard: Shard,
  from: string,
  limit: number,
  done: (keys: readonly string[], next: string | null) => void,
): void {
  shard.page(from < FIRST_CLIENT_KEY ? FIRST_CLIENT_KEY : from, limit, ({ keys, next }) => {
    const wall = shard.wall();
    const candidates = keys.filter(({ expires }) => expires !== 0);
    const found = new Set(candidates.map(({ key }) => key));
    together(
      candidates.filter(({ expires }) => expires === null || expires <= wall),
      ({ key }, read) =>
        shard.run(key, onKey("exists", key), (reply) => {
          if (reply === 0) found.delete(key);
          read(true);
        }),
      () => done([...found], next),
    );
  });
}
