/**
 * Stores the details of a replicated object's entry behind its JSON, as whitespace with two bits in each character.
 * An entry without it is one of release 0.3.0 (src/objects/replicated/replica/old-data/README.md).
 */
import { Slabs } from "../../core/encoding/slabs.ts";
import { type CallDetails, isEffects, isList, isTag, MAX_CALLS_PER_ENTRY, parseArray } from "./effects.ts";

export interface EntryDetails extends CallDetails {
  /** Release 0.3.0 has written it. It has acknowledged the calls at once, and stores no effects. */
  readonly isOld?: boolean;
  /** The option `guard` of such a writer. Every copy runs these calls with it. */
  readonly guard?: boolean;
  /** An entry of the kind `snapshot` without a snapshot. Copies up to 1.4.0 write these. */
  readonly isCheckpoint?: boolean;
  /** Copies up to 1.4.0 write these too. For a short time, shards then refuse the calls of release 0.3.0. */
  readonly isHold?: boolean;
}

const SPACES = [0x20, 0x09, 0x0a, 0x0d] as const;
const BITS = /* @__PURE__ */ Uint8Array.from({ length: 0x21 }, (_, code) =>
  Math.max(0, SPACES.indexOf(code as 0x20)),
);
const CLOSING_BRACKET = 0x5d;

/** What one byte of the details takes in an entry. */
export const DETAIL_EXPANSION = 4;

/** Entries are garbage once they are sent or parsed. */
const slabs = /* @__PURE__ */ new Slabs(32 * 1024);
/** Below this length, a loop is cheaper than the buffer that an encoder allocates. */
const SHORT_TEXT = 512;

function utf8Of(text: string): Uint8Array {
  if (text.length > SHORT_TEXT || /[^ -~]/.test(text)) return new TextEncoder().encode(text);
  const bytes = slabs.take(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

function withWhitespace(json: string, details: string): Uint8Array {
  const [head, tail] = [utf8Of(json), utf8Of(details)];
  const bytes = slabs.take(head.length + DETAIL_EXPANSION * tail.length);
  bytes.set(head);
  for (let from = 0, to = head.length; from < tail.length; from++)
    for (let shift = 6; shift >= 0; shift -= 2) bytes[to++] = SPACES[(tail[from]! >> shift) & 3]!;
  return bytes;
}

/** `bytes` is a valid JSON array. */
function fromWhitespace(bytes: Uint8Array): Uint8Array {
  let from = bytes.lastIndexOf(CLOSING_BRACKET) + 1;
  const details = slabs.take(Math.floor((bytes.length - from) / DETAIL_EXPANSION));
  for (let to = 0; to < details.length; to++) {
    let byte = 0;
    for (let part = 0; part < DETAIL_EXPANSION; part++) byte = (byte << 2) | BITS[bytes[from++]!]!;
    details[to] = byte;
  }
  return details;
}

export function withDetails(parts: readonly unknown[], entry: EntryDetails): Uint8Array {
  const { effects = 0, tags = 0, ignored, release, isCheckpoint, isHold } = entry;
  const json = JSON.stringify(entry.guard ? [...parts, true] : parts);
  const more = release ? [ignored ?? 0, release] : ignored ? [ignored] : [];
  const details = [effects, tags, isCheckpoint ? 1 : isHold ? 2 : 0, ...more];
  return withWhitespace(json, entry.isOld ? "" : JSON.stringify(details));
}

/** `parts` is the JSON of `bytes`. Returns null if the entry is malformed. */
export function detailsOf(bytes: Uint8Array, parts: readonly unknown[]): EntryDetails | null {
  const guard = parts[8] === true;
  if (parts.length !== (guard ? 9 : 8)) return null;
  const details = fromWhitespace(bytes);
  const isOld = details.length === 0;
  const [effects, tags, mark, ignored, release] = isOld ? [0, 0] : parseArray(details);
  if (effects !== 0 && !isEffects(effects)) return null;
  if (tags !== 0 && !isList(tags, MAX_CALLS_PER_ENTRY, (tag) => tag === null || isTag(tag))) return null;
  return {
    effects: effects || undefined,
    tags: tags || undefined,
    ignored: Array.isArray(ignored) ? ignored.map(Number) : undefined,
    release: typeof release === "string" ? release : undefined,
    isOld,
    guard,
    isCheckpoint: mark === 1,
    isHold: mark === 2,
  };
}

/** Begins the name of a method that the class's `allow` has to check. */
const CHECKED = "?";

export const markChecked = (calls: readonly string[], { tags }: CallDetails): readonly string[] =>
  tags === undefined ? calls : calls.map((text, at) => (tags[at / 2]?.[2] ? CHECKED + text : text));

export const unmarkChecked = (calls: readonly string[], { tags }: CallDetails): readonly string[] =>
  tags === undefined
    ? calls
    : calls.map((text, at) => (tags[at / 2]?.[2] ? text.slice(CHECKED.length) : text));

/** Any other entry begins or ends the hold of its writer. */
export const keepsHold = ({ kind, calls }: { kind: string; calls: readonly string[] }): boolean =>
  kind === "request" || calls.length > 0;
