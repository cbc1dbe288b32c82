/**
 * Samples random elements of a collection, for SPOP, SRANDMEMBER, HRANDFIELD and RANDOMKEY.
 *
 * Up to SMALL elements the choice is exactly uniform. Above that, only a window of neighbours in byte order
 * is loaded from a random position, and the choice is uniform within it. The position is random bytes, so
 * elements after a wide gap are favoured: if all share a prefix ("user:1", "user:2", …), the window is nearly
 * always the first elements. That is the price of never loading millions of elements to pick one.
 */
import type { LoadedRange, RangeRequest } from "../../core/records.ts";
import { charge, expectReply, isPieceFull, mapped, type Work } from "./work.ts";
import type { Reply } from "../../core/reply.ts";
import { ELEMENT_BYTES } from "./cost.ts";

/** Up to this many elements all of them are loaded. */
export const SMALL = 1000;

const CHOICES_PER_STEP = 16;

type Entry = LoadedRange["entries"][number];
type Random = () => number;

/** What to load of a space with `size` elements so that `wanted` distinct ones can be chosen. */
export function sampleRanges(
  space: string,
  size: number,
  wanted: number,
  random: Random,
): readonly RangeRequest[] {
  if (size <= SMALL || wanted >= size) return [{ space, from: "", limit: size, whole: true }];
  const limit = Math.max(SMALL, wanted);
  const place = String.fromCharCode(...Array.from({ length: 4 }, () => Math.floor(random() * 256)));
  // The second one goes on from the start when the first one meets the end.
  return [
    { space, from: place, limit },
    { space, from: "", limit },
  ];
}

/** What `sampleRanges` loaded, as one list of distinct entries. */
export function sampleOf(loaded: readonly LoadedRange[]): readonly Entry[] {
  const [window, start] = loaded;
  if (window === undefined) return [];
  if (start === undefined || window.more) return window.entries;
  const first = window.entries[0]?.id;
  return [...window.entries, ...start.entries.filter(({ id }) => first === undefined || id < first)];
}

/** Returns undefined only for an empty list. */
export function chooseOne<T>(from: readonly T[], random: Random): T | undefined {
  return from[Math.floor(random() * from.length)];
}

/** `count` different ones in random order (Fisher and Yates), or all of them in their own order. */
export function chooseDistinct<T>(from: readonly T[], count: number, random: Random): readonly T[] {
  if (count >= from.length) return from;
  const shuffled = [...from];
  for (let i = 0; i < count; i++) {
    const j = i + Math.floor(random() * (shuffled.length - i));
    [shuffled[i], shuffled[j]] = [shuffled[j]!, shuffled[i]!];
  }
  return shuffled.slice(0, count);
}

/** `count` independent choices. */
export function* chooseRepeatedly<T>(from: readonly T[], count: number, random: Random): Work<readonly T[]> {
  const chosen: T[] = [];
  while (from.length > 0 && chosen.length < count) {
    if (chosen.push(chooseOne(from, random)!) % CHOICES_PER_STEP === 0) charge(1);
    if (isPieceFull()) yield;
  }
  return chosen;
}

/**
 * Builds the replies for the chosen elements, of `bytesOf` each. All are charged before any is built, and an
 * element chosen several times is built once.
 */
export function repliesOfChosen<T>(
  chosen: readonly T[],
  bytesOf: (element: T) => number,
  replyOf: (element: T) => Reply,
): Work<Reply[]> {
  expectReply(chosen.reduce((sum, element) => sum + bytesOf(element) + ELEMENT_BYTES, 0));
  const made = new Map<T, Reply>();
  return mapped(chosen, (element) => {
    const reply = made.get(element) ?? replyOf(element);
    if (made.size < 2 * SMALL) made.set(element, reply);
    return reply;
  });
}
