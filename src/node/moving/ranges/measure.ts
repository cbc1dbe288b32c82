/**
 * Estimates the sizes of keys and ranges by reading headers and sampling collections. Shards keep no such
 * figures, since every write would pay for them.
 */
import { binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import { type Span, unitOf } from "../../../core/placement/spans.ts";
import type { Sizes } from "../../../data/shard/ranges/scans.ts";
import { type BackgroundTask, askUntilAnswered, sleep } from "./background-task.ts";

const PAGE_KEYS = 1000;
/**
 * The collections sampled per page: those with most records. The rest are assumed to be like the last of
 * these.
 */
const SAMPLED_COLLECTIONS = 4;
/** The pause between two pages, since the shard applies nothing while it reads one. */
const PAGE_REST_MS = 10;
/** Writes would wait for about a second while a unit beyond these is copied. */
const BULKY = { bytes: 32 * 1024 * 1024, records: 100_000 } as const;
/** The middle is found to within this share of the size. */
const PRECISION = 0.01;

export interface SizedKey {
  readonly key: string;
  readonly bytes: number;
  /** Besides its header. */
  readonly records: number;
}

interface SizedPage {
  /** In descending order. */
  readonly keys: readonly SizedKey[];
  readonly more: boolean;
  readonly expires: boolean;
  /** Where the next page ends. */
  readonly last: string;
}

export function* lastKeys(group: GroupId, { from, to }: Span): BackgroundTask<SizedPage> {
  const [[more, expiring, names, bytes, records, last]] = yield* askUntilAnswered<Sizes>(
    group,
    ".range-sizes",
    from,
    to,
    PAGE_KEYS,
  );
  const collections = [...records.keys()]
    .filter((i) => records[i]! > 0)
    .sort((a, b) => records[b]! - records[a]!);
  const means = new Map<number, number>();
  let mean = 0;
  for (const i of collections.slice(0, SAMPLED_COLLECTIONS)) {
    [mean] = yield* askUntilAnswered<number>(group, ".range-sample", names[i]!);
    means.set(i, mean);
  }
  const keys = names.map((name, i) => ({
    key: binaryString(name),
    bytes: bytes[i]! + records[i]! * (means.get(i) ?? mean),
    records: records[i]!,
  }));
  return { keys, more: more === 1, expires: expiring === 1, last: binaryString(last) };
}

export interface Measurement {
  readonly keys: number;
  readonly bytes: number;
  /** The boundary that comes closest to halving the bytes; null: there is only one unit. */
  readonly middle: string | null;
  /** It has a unit that is too large to be moved unasked. */
  readonly isBulky: boolean;
  /** It may shrink without a write. */
  readonly expires: boolean;
}

export function* measure(group: GroupId, span: Span): BackgroundTask<Measurement> {
  const total = { keys: 0, bytes: 0, isBulky: false, expires: false };
  const marks: { readonly at: string; readonly above: number }[] = [];
  let unit = { name: "", bytes: 0, records: 0 };
  for (let { to } = span; ; yield* sleep(PAGE_REST_MS)) {
    const page = yield* lastKeys(group, { from: span.from, to });
    for (const { key, bytes, records } of page.keys) {
      const name = unitOf(key);
      if (name !== unit.name) {
        // Further and further apart, so that their number grows with the logarithm of the size.
        if (total.bytes > (marks.at(-1)?.above ?? 0) * (1 + PRECISION))
          marks.push({ at: separator(key, unit.name), above: total.bytes });
        unit = { name, bytes: 0, records: 0 };
      }
      unit.bytes += bytes;
      unit.records += 1 + records;
      total.keys++;
      total.bytes += bytes;
      total.isBulky ||= unit.bytes > BULKY.bytes || unit.records > BULKY.records;
      to = key;
    }
    total.expires ||= page.expires;
    if (!page.more) break;
  }
  const offCentre = ({ above }: (typeof marks)[number]): number => Math.abs(above - total.bytes / 2);
  return { ...total, middle: marks.sort((a, b) => offCentre(a) - offCentre(b))[0]?.at ?? null };
}

/** The shortest start of `upper` that sorts after `lower`, and does not end within a character of UTF-8. */
function separator(lower: string, upper: string): string {
  let length = 1;
  while (lower[length - 1] === upper[length - 1]) length++;
  while ((upper.charCodeAt(length) & 0xc0) === 0x80) length++;
  return upper.slice(0, length);
}
