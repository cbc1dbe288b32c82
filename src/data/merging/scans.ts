/**
 * Scans and random sampling of keys and elements: the algorithms of ordered keyspaces, on merging records.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { LoadedRange, RangeRequest } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { flushAtOnce } from "./old-data/commands.ts";
import { keyArg } from "../engine/arguments/arguments.ts";
import type { Args } from "../engine/contract.ts";
import { COUNT_TOO_LARGE } from "../engine/failures.ts";
import { parseDraw } from "../engine/keys/draws.ts";
import { nameOf } from "../engine/keys/elements.ts";
import {
  chooseDistinct,
  chooseFromSample,
  chooseOne,
  MAX_RANKED_KEYS,
  repliesOfChosen,
  sampleOf,
  sampleRange,
  shuffled,
  windowRanges,
} from "../engine/keys/sampling.ts";
import { matcher, matching, parseStep, stepReply, stepSize } from "../engine/keys/scan-steps.ts";
import type { Work } from "../engine/work.ts";
import { type Entries, MAX_ELEMENTS, type MergingCommand, type MergingReader, withValues } from "./access.ts";
import {
  addressOf,
  type ElementKind,
  FIELD,
  KINDS,
  MEMBER,
  type Span,
  spanOfKind,
  splitAddress,
} from "./address.ts";
import { fieldOf, valueOf } from "./hashes.ts";
import { KEYS, spaceOf } from "./items.ts";
import { typeOf } from "./keys.ts";

const NOTHING_FOUND: Reply = [null, []];

function* scan(reader: MergingReader, args: Args): Work {
  const limit = parseStep(args[1]!, args[2]!);
  if (limit instanceof Failure) return limit;
  const range = reader.loaded[0]!;
  const matches = matcher(args[2]!);
  const type = binaryString(args[3]!).toLowerCase();
  const found = yield* matching(
    range.entries,
    ({ id }) => matches(id) && reader.has(id, ...KINDS) && (type === "" || typeOf(reader, id).text === type),
  );
  return stepReply(range, found.map(nameOf));
}

/** The part of a range that lies within the span. */
function within({ entries, more }: LoadedRange, { to }: Span): LoadedRange {
  const inside = entries.filter(({ id }) => to === null || id < to);
  return { entries: inside, more: more && inside.length === entries.length };
}

export function elementScan(
  kindIn: (reader: MergingReader) => ElementKind,
  shown: (entry: Entries[number], reader: MergingReader) => readonly Reply[],
): MergingCommand {
  return {
    access: "read",
    ranges(reader, args) {
      const kind = kindIn(reader);
      const limit = stepSize(args[2]!);
      const size = reader.size(keyArg(args, 0), kind);
      if (limit instanceof Failure || size instanceof Failure || size === 0) return [];
      return [{ space: spaceOf(kind), from: addressOf(keyArg(args, 0), kind, keyArg(args, 1)), limit }];
    },
    *run(reader, args) {
      const kind = kindIn(reader);
      const key = keyArg(args, 0);
      const limit = parseStep(args[2]!, args[3]!);
      if (limit instanceof Failure) return limit;
      const size = reader.size(key, kind);
      if (size instanceof Failure) return size;
      const span = spanOfKind(key, kind);
      const from = addressOf(key, kind, keyArg(args, 1));
      if (size === 0) {
        reader.trace?.span({ ...span, from });
        return NOTHING_FOUND;
      }
      const { entries, more } = within(reader.loaded[0]!, span);
      const next = more ? `${entries.at(-1)!.id}\0` : null;
      reader.trace?.span({ from, to: next ?? span.to });
      const matches = matcher(args[3]!);
      const present = kind === reader.memberKind ? entries : yield* withValues(entries);
      const found = yield* matching(present, ({ id }) => matches(splitAddress(id).part));
      return [
        next === null ? null : binaryBytes(next.slice(addressOf(key, kind).length)),
        found.flatMap((entry) => shown(entry, reader)),
      ];
    },
  };
}

function rangesOfSample(reader: MergingReader, args: Args): readonly RangeRequest[] {
  const draw = parseDraw(args);
  const size = reader.size(keyArg(args, 0), MEMBER);
  if (draw instanceof Failure || size instanceof Failure || size === 0 || draw.count === 0) return [];
  const wanted = Math.min(size, Math.max(draw.count ?? 1, 1));
  if (wanted > MAX_ELEMENTS) return [];
  const { from, to } = spanOfKind(keyArg(args, 0), reader.memberKind);
  const distinct = Math.min(Math.abs(draw.count ?? 1), MAX_ELEMENTS);
  const range = sampleRange(spaceOf(reader.memberKind), size, distinct, () => reader.random());
  return [{ ...range, from, to: to! }];
}

function* srandmember(reader: MergingReader, args: Args): Work {
  const draw = parseDraw(args);
  if (draw instanceof Failure) return draw;
  const { count } = draw;
  const key = keyArg(args, 0);
  const size = reader.size(key, MEMBER);
  if (size instanceof Failure) return size;
  reader.traceKey(key);
  if (size === 0 || count === 0) return count === null ? null : [];
  if (Math.min(Math.abs(count ?? 1), (count ?? 1) > 0 ? size : Infinity) > MAX_ELEMENTS)
    return COUNT_TOO_LARGE;
  const span = spanOfKind(key, reader.memberKind);
  const members = sampleOf(reader.loaded.map((range) => within(range, span))).map(fieldOf);
  const random = (): number => reader.random();
  if (count === null) return chooseOne(members, random) ?? null;
  const chosen =
    count < 0
      ? yield* chooseFromSample(members, size, -count, random)
      : (members.length < size ? shuffled : chooseDistinct)(members, count, random);
  return yield* repliesOfChosen(
    chosen,
    ({ length }) => length,
    (member) => member,
  );
}

/** Keys that RANDOMKEY draws, because some may have expired. */
const KEY_CANDIDATES = 32;

function rangesOfRandomKey(reader: MergingReader): readonly RangeRequest[] {
  const { keys } = reader.meta;
  const random = (): number => reader.random();
  if (keys > MAX_RANKED_KEYS) return windowRanges(KEYS, keys, 1, random);
  return keys === 0 ? [] : [sampleRange(KEYS, keys, KEY_CANDIDATES, random)];
}

export const scanCommands: Readonly<Record<string, MergingCommand>> = {
  ".scan": {
    access: "read",
    ranges(_look, args) {
      const limit = stepSize(args[1]!);
      return limit instanceof Failure ? [] : [{ space: KEYS, from: keyArg(args, 0), limit }];
    },
    run: scan,
  },
  ".sscan": elementScan(
    (reader) => reader.memberKind,
    (entry) => [fieldOf(entry)],
  ),
  ".hscan": elementScan(
    () => FIELD,
    (entry, reader) => [fieldOf(entry), valueOf(reader, entry)],
  ),
  ".randomkey": {
    access: "read",
    ranges: rangesOfRandomKey,
    run(reader) {
      const live = sampleOf(reader.loaded).filter(({ id }) => reader.has(id, ...KINDS));
      const chosen = chooseOne(live, () => reader.random());
      return chosen === undefined ? null : binaryBytes(chosen.id);
    },
  },
  srandmember: { access: "read", ranges: rangesOfSample, run: srandmember },
  ".flush": flushAtOnce,
};
