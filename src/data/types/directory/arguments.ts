/** The arguments of directory commands, behind their key. */
import type { HotKey, Registration, Release, Renewal } from "../../../api/types/directory/calls.ts";
import {
  BATCH,
  DEFAULT_HANDOVER_MS,
  DEFAULT_TTL_MS,
  type DirectorySettings,
  MAX_DURATION_MS,
  MAX_HOT_KEYS,
  MAX_KEY_BYTES,
  MAX_NAME_BYTES,
  MIN_DURATION_MS,
} from "../../../api/types/directory/limits.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { invalidUtf8 } from "../../../core/text/text.ts";
import { SINCE } from "../../../core/versions.ts";
import { type ArgumentReader, shown } from "../../engine/arguments/argument-reader.ts";
import { refuse } from "../../engine/refusal.ts";

/** UTF-8 only: other bytes would make two keys one in a client that decodes them. */
export function text(words: ArgumentReader, what: string, maxBytes = MAX_NAME_BYTES): string {
  const given = words.text(what, maxBytes);
  return /[^ -~]/.test(given) && invalidUtf8(binaryBytes(given)) !== null
    ? refuse(`${what} must be UTF-8`)
    : given;
}

export const keyWord = (words: ArgumentReader): string => text(words, "a key of a directory", MAX_KEY_BYTES);
export const nameWord = (words: ArgumentReader): string => text(words, "the name of a server");
export const serial = (words: ArgumentReader, what: string): number =>
  words.integer(what, 0, Number.MAX_SAFE_INTEGER);

const millis = (words: ArgumentReader, what: string, least = MIN_DURATION_MS): number =>
  words.integer(`${what}, in milliseconds,`, least, MAX_DURATION_MS);

function decimal(words: ArgumentReader, what: string, least: number, most: number): number {
  const given = words.text(what, 64);
  const value = /^[\d.e+-]+$/i.test(given) ? Number(given) : NaN;
  return value >= least && value <= most
    ? value
    : refuse(`${what} must be a number from ${least} to ${most}`);
}

const loadWord = (words: ArgumentReader): number => decimal(words, "a load", 0, 1e15);

export const flag = (): true => true;

/** Reads those of the options that come next, in any order. */
export function options<Readers extends Record<string, () => unknown>>(
  words: ArgumentReader,
  readers: Readers,
): { [Name in keyof Readers]?: ReturnType<Readers[Name]> } {
  const given: Record<string, unknown> = {};
  for (;;) {
    const name = Object.keys(readers).find((option) => words.accept(option.toLowerCase()));
    if (name === undefined) return given as ReturnType<typeof options<Readers>>;
    given[name] = readers[name]!();
  }
}

export function batch<T>(words: ArgumentReader, read: (words: ArgumentReader) => T): T[] {
  const all: T[] = [];
  while (words.more) if (all.push(read(words)) > BATCH) refuse(`this command takes at most ${BATCH} keys`);
  return all;
}

export function parseJoin(
  words: ArgumentReader,
  clusterVersion: number = SINCE.resumedLeases,
): Registration & { readonly lost: number; readonly load: number; readonly resume: boolean } {
  const url = text(words, "the URL of a server");
  const given = options(words, {
    name: () => nameWord(words),
    zone: () => text(words, "a zone"),
    weight: () => decimal(words, "a weight", 0.001, 1_000_000),
    load: () => loadWord(words),
    ttl: () => millis(words, "the ttl of a lease"),
    handover: () => millis(words, "the time for a handover"),
    shares: flag,
    instance: () => text(words, "an instance"),
    lost: () => serial(words, "a lease"),
  });
  const times = { ttl: DEFAULT_TTL_MS, handover: DEFAULT_HANDOVER_MS };
  return {
    url,
    name: url,
    zone: "",
    weight: 1,
    load: 0,
    ...times,
    shares: false,
    instance: "",
    lost: 0,
    ...given,
    resume: clusterVersion >= SINCE.resumedLeases && words.accept("resume"),
  };
}

export const parseRenewal = (words: ArgumentReader): Renewal => ({
  lease: serial(words, "a lease"),
  ...options(words, {
    seen: () => serial(words, "a cursor"),
    load: () => loadWord(words),
    drain: flag,
    hot: () =>
      Array.from({ length: words.integer("the number of hot keys", 0, MAX_HOT_KEYS) }, (): HotKey => [
        serial(words, "a token"),
        decimal(words, "a key's fraction of the load", 0, 1),
      ]),
  }),
});

export const parseRelease = (words: ArgumentReader, clusterVersion: number = SINCE.keptStates): Release => ({
  token: serial(words, "a token"),
  ...options(words, { state: () => words.bytes("STATE"), forget: flag, failed: flag }),
  ...(clusterVersion >= SINCE.keptStates && options(words, { keep: flag, lost: flag })),
});

export const parseSettings = (words: ArgumentReader): Partial<DirectorySettings> =>
  options(words, {
    rebalanceEvery() {
      const period = millis(words, "rebalanceEvery", 0);
      return period === 0 || period >= 1000
        ? period
        : refuse("rebalanceEvery is 0 or at least 1000 milliseconds");
    },
    churn: () => decimal(words, "churn", 0, 1),
    tolerance: () => decimal(words, "tolerance", 0, 1),
    shunAt: () => decimal(words, "shunAt", 0, 16),
    shunFor: () => millis(words, "shunFor"),
  });

export function parsePageCursor(words: ArgumentReader): readonly [number, number] {
  const given = binaryString(words.bytes("AFTER").subarray(0, 64));
  const parts = /^(\d{1,16})-(\d{1,16})$/.exec(given) ?? refuse(`${shown(given)} is not a cursor`);
  return [Number(parts[1]), Number(parts[2])];
}
