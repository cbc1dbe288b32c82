/** What the year counts on disk, and by how much each count may rise between half time and the end. */
import { cpSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import type { NodeStatus } from "../../../src/api/status.ts";

export type Counts = Record<string, number>;

const [KiB, MiB] = [2 ** 10, 2 ** 20];

/**
 * The first pattern that matches the name of a count gives its allowance. What grows with age about doubles in the
 * second half. What was in use at the moment of counting, such as sessions, varies by much less.
 */
const ALLOWANCES: readonly (readonly [RegExp, (atHalfTime: number, rounds: number) => number])[] = [
  // V8 goes on compiling, and a node's caches of log entries and of changes are still filling.
  [/^n\d (heap|buffers)$/, (_, rounds) => 3 * MiB + 32 * KiB * rounds],
  [/ (heap|buffers)$/, () => 1.5 * MiB],
  [/ (descriptors|labelled series)$/, () => 20],
  // Tombstones wait for a minute without a new node, which may come only a few leaps later.
  [/ records of seen/, (_, rounds) => 30 + rounds / 4],
  [/ records of /, (before) => 30 + before / 4],
  [/ bytes of \(system\)/, () => 512],
  // The history of releases and the changes of a directory have bounds that a year does not reach.
  [/ bytes of /, (before) => 16 * KiB + before / 2],
  // LevelDB describes each compaction here, until a daily sweep ends. Each leap begins a sweep, which adds nearly 4 KiB,
  // and two may fall between the counts. In the soak, a compaction for each deleted hash would exceed the rest.
  [/ state\/(LOG|MANIFEST)/, (_, rounds) => 8 * KiB + 256 * rounds],
  // Logs and tables fill up, and are then freed at once. The largest is LevelDB's log, with 16 MiB.
  [/^n1 bytes in (log|state|values)\//, () => 20 * MiB],
  // The follower goes by real time. It may have one backup at half time, and has three until it prunes.
  [/^followed files/, (before) => 20 + 2 * before],
  [/^followed bytes/, (before) => MiB + before],
  [/ bytes in /, (before) => 16 * KiB + before / 2],
  [/ files$/, (before) => 20 + before / 2],
  // This includes heartbeats, of which a busy machine has more in a round.
  [/ bytes written/, (before) => 2 * before],
];

/** Describes each count that has risen by more than its allowance. */
export function grown(half: Counts, end: Counts, rounds: number): string[] {
  return Object.entries(end).flatMap(([name, count]) => {
    const before = half[name] ?? 0;
    const [, allowance] = ALLOWANCES.find(([pattern]) => pattern.test(name))!;
    return count > before + allowance(before, rounds) ? `${name}: from ${before} to ${count}` : [];
  });
}

function add(counts: Counts, name: string, amount: number): void {
  counts[name] = (counts[name] ?? 0) + amount;
}

/** The number of files, and their bytes by kind. Files whose names differ only in numbers are of one kind. */
export function filesIn(folder: string): Counts {
  const counts: Counts = {};
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    const stats = statSync(join(folder, name), { throwIfNoEntry: false });
    if (stats?.isFile() !== true) continue;
    add(counts, "files", 1);
    add(counts, `bytes in ${name.replaceAll(/\b(\w*\d[\w-]*|[a-f]{2})\b/g, "N")}`, stats.size);
  }
  return counts;
}

/** In the store, the key of a shard's record has this first byte, then its group, and its space at `SPACE_AT`. */
const OF_SHARD = 2;
const SPACE_AT = 10;

/** The records of a running node, by keyspace and by the letter of their space (src/data/RECORDS.md). */
export async function recordsIn(dataDir: string, { replicas }: NodeStatus): Promise<Counts> {
  const copy = `${dataDir}-copy`;
  copyStore(join(dataDir, "state"), copy);
  const store = new ClassicLevel<Buffer, Buffer>(copy, { keyEncoding: "buffer", valueEncoding: "buffer" });
  const counts: Counts = {};
  for (const [key, value] of await store.iterator().all()) {
    const replica =
      key[0] === OF_SHARD ? replicas.find(({ group }) => group === key.readUInt32BE(1)) : undefined;
    const space =
      replica === undefined ? "no keyspace" : `${replica.keyspace}/${String.fromCharCode(key[SPACE_AT]!)}`;
    add(counts, `records of ${space}`, 1);
    add(counts, `bytes of ${space}`, key.length + value.length);
  }
  await store.close();
  return counts;
}

/** LevelDB only appends to its files, so a copy is whole if no file came or went meanwhile. */
function copyStore(from: string, to: string): void {
  for (;;) {
    const files = readdirSync(from).join();
    rmSync(to, { recursive: true, force: true });
    try {
      cpSync(from, to, { recursive: true });
      if (readdirSync(from).join() === files) return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
}
