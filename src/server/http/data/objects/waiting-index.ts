/**
 * Finds the objects in which work may wait, in an index that changes while it is read
 * (src/objects/served/schedule/SPEC.md, SW4).
 */
import { textOf } from "../../../../api/objects/messages.ts";
import { ALARMS_KEY, INDEX_OFFSETS } from "../../../../api/objects/served.ts";
import { OVERDUE_MS } from "../../../../api/objects/waiting.ts";
import * as keyCalls from "../../../../api/types/key/calls.ts";
import * as sortedSetCalls from "../../../../api/types/sorted-set/calls.ts";
import type { Keys } from "./summaries.ts";
import { unlessMalformed } from "./waiting.ts";

type Entry = sortedSetCalls.Scored;
export type Scores = readonly [from: number, to: number];

/** The last entry that was read. `offset` is where it was among those of its score, which may be thousands. */
interface Position extends Entry {
  readonly offset: number;
}

export const CURSOR = /^\d{1,12}~(\d{1,16}(?:\.\d+)?)~([\w-]*)$/;

const cursorOf = ({ offset, score, member }: Position): string =>
  `${offset}~${score}~${Buffer.from(member).toString("base64url")}`;

function positionOf(cursor = ""): Position | null {
  const [, score, member] = CURSOR.exec(cursor) ?? [];
  if (member === undefined) return null;
  return {
    offset: Number.parseInt(cursor, 10),
    score: Number(score),
    member: Buffer.from(member, "base64url"),
  };
}

const isAfter = (entry: Entry, other: Entry): boolean =>
  (entry.score - other.score || Buffer.compare(entry.member, other.member)) > 0;

const objectOf = ({ member }: Entry): string => textOf(member).replace(/^[^:]*:/, "");

/** The overdue alarms, the overdue wakes, and the objects with notes. Empty if there is no index. */
export async function partsOfIndex(keys: Keys, now: number): Promise<Scores[]> {
  const ask = keys(ALARMS_KEY);
  // An absent key has an odd version. Unlike other reads, this one does not count among the misses of a cache.
  const version = (await unlessMalformed(ask(keyCalls.version()))) ?? 1;
  if (version % 2 === 1 || !(await unlessMalformed(ask(sortedSetCalls.size())))) return [];
  // The servers' time may be a little ahead.
  return Object.entries(INDEX_OFFSETS).map(([part, base]) => [
    base,
    base + now + (part === "waiting" ? OVERDUE_MS : -OVERDUE_MS),
  ]);
}

/** Up to `limit` objects of one part, the oldest first. `next` is null after the last. */
export async function pageOfPart(
  keys: Keys,
  [from, to]: Scores,
  limit: number,
  after: Position | null = null,
): Promise<{ names: string[]; next: Position | null }> {
  const start =
    after !== null && after.score >= from ? after : { score: from, member: Uint8Array.of(), offset: 0 };
  for (let { offset } = start, back = 1; ;) {
    // With room for the entry before the page, and for the one that shows that there are more.
    const range = { reverse: false, offset, limit: limit + 2 };
    const read = await keys(ALARMS_KEY)(sortedSetCalls.rangeByScore([start.score, to], range));
    const fresh = read.filter((entry) => isAfter(entry, start));
    const [page, isFull] = [fresh.slice(0, limit), read.length === range.limit];
    const last = page.at(-1);
    // Only a read that overlaps with the previous page proves that no entry lies between them.
    if (offset > 0 && fresh.length === read.length) offset = Math.max(0, offset - (back *= 4));
    else if (last === undefined && isFull) offset += limit + 1;
    else if (last === undefined || (!isFull && fresh.length <= limit))
      return { names: page.map(objectOf), next: null };
    else {
      const place = read.filter(({ score }) => score === last.score).indexOf(last);
      return {
        names: page.map(objectOf),
        next: { ...last, offset: place + (last.score === start.score ? offset : 0) },
      };
    }
  }
}

/**
 * Goes through the parts one after the other, since overdue work that fails moves to the last one. The first page also
 * has the oldest objects of the later parts. `precedesNotes`: a later page has all of these objects that have notes.
 */
export async function candidates(
  keys: Keys,
  now: number,
  limit: number,
  cursor?: string,
): Promise<{ names: string[]; cursor: string | null; precedesNotes: boolean }> {
  const [after, names] = [positionOf(cursor), new Set<string>()];
  let next: Position | null = null;
  for (const part of await partsOfIndex(keys, now)) {
    if (after !== null && (after.score > part[1] || next !== null)) continue;
    const page = await pageOfPart(keys, part, limit, after);
    for (const name of page.names) names.add(name);
    next ??= page.next;
  }
  const precedesNotes = after !== null && next !== null && next.score < INDEX_OFFSETS.waiting;
  return { names: [...names], cursor: next && cursorOf(next), precedesNotes };
}
