/**
 * Reads several shards at one point in time, without holding keys or writing to a log.
 *
 * ```
 *  versions of all keys ──▶ all have answered: the point ──▶ the reads, and the versions again
 * ```
 *
 * A key whose version is the same before the point and after its read was read as it was at the point. The version
 * of an absent key changes too if it comes and goes (src/data/RECORDS.md, "The meta").
 */
import type { GroupId } from "../../core/ids.ts";
import type { DatabaseKey } from "../../core/keys/databases.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { type DatabaseCall, databaseKeysOf } from "../../data/engine/database-call.ts";
import { commandNamed } from "../../data/shard/command-table.ts";
import type { CallOptions, KvorumNode, ReplyCallback } from "../api.ts";
import { onEach } from "../calls/on-each.ts";

export type Reader = Pick<KvorumNode, "execute" | "groupOfKey">;

const VERSIONS = commandNamed(".versions");

interface Read {
  readonly place: number;
  readonly call: DatabaseCall;
  readonly keys: readonly DatabaseKey[];
}

/**
 * The keys of each call lie in one shard with a log. `unchanged`: so many replies from the first on show the point.
 * Each of the others shows some later time.
 */
export function readTwice(
  node: Reader,
  calls: readonly DatabaseCall[],
  given: CallOptions,
  done: (replies: readonly Reply[] | Failure, unchanged: number) => void,
): void {
  const groupOf = ({ key, database }: DatabaseKey): GroupId | null => node.groupOfKey(key, database);
  const reads = calls.map((call, place): Read => ({ place, call, keys: databaseKeysOf(call) }));
  const shards = [...Map.groupBy(reads, ({ keys }) => groupOf(keys[0]!))];
  const options = { ...given, keepsOrder: true };
  const unmetered = { ...options, unmetered: true };
  const askVersions = (own: readonly Read[], answer: ReplyCallback): void => {
    const args = own.flatMap(({ keys }) => keys.map(({ key }) => key));
    node.execute({ spec: VERSIONS, args, database: own[0]!.keys[0]!.database }, unmetered, answer);
  };
  const replies: Reply[] = [];
  let unchanged = calls.length;

  /** Answers the versions in a state that is no older than that of any read. */
  const readShard = (
    group: GroupId | null,
    own: readonly Read[],
    answer: (versions: Reply) => void,
  ): void => {
    let open = own.length + 1;
    let readAt = 0;
    let checkedAt = -1;
    let versions: Reply = null;
    const arrive = (): void => {
      if (--open > 0) return;
      // Neither positions nor versions of two shards can be compared.
      if (own.some(({ keys }) => keys.some((key) => groupOf(key) !== group))) answer(null);
      else if (checkedAt >= readAt) answer(versions);
      else askVersions(own, answer);
    };
    for (const { place, call } of own)
      node.execute(call, options, (reply, seen) => {
        replies[place] = reply;
        readAt = Math.max(readAt, typeof seen === "number" ? seen : Infinity);
        arrive();
      });
    askVersions(own, (reply, seen) => {
      versions = reply;
      if (typeof seen === "number") checkedAt = seen;
      arrive();
    });
  };

  const compare = (own: readonly Read[], before: readonly Reply[], after: Reply): void => {
    let at = 0;
    const isSame = (): boolean => Array.isArray(after) && after[at] === before[at++];
    unchanged = Math.min(unchanged, own.find(({ keys }) => !keys.every(isSame))?.place ?? unchanged);
  };

  onEach(
    shards,
    ([, own], next) => askVersions(own, next),
    (before) => {
      const failure = before.find((versions) => versions instanceof Failure);
      if (failure !== undefined) return done(failure, 0);
      return onEach(
        shards,
        ([group, own], next) => readShard(group, own, next),
        (after) => {
          for (const [i, [, own]] of shards.entries()) compare(own, before[i] as readonly Reply[], after[i]!);
          done(replies, unchanged);
        },
      );
    },
  );
}
