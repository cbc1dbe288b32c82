/** Reads the frames of pages, none of which is trusted. */
import { MAX_RELEASE_LENGTH } from "../classes/releases/release.ts";
import { Refusal } from "./failures.ts";
import type { RequestHead } from "../protocol/http.ts";
import type { PageMessage } from "../protocol/messages.ts";
import { fromWire, type Wire } from "../protocol/values.ts";

type Check = (value: unknown) => boolean;

const count: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
const text: Check = (value) => typeof value === "string";
const given: Check = (value) => value !== undefined;
const optionalText: Check = (value) => value === undefined || text(value);
const optionalFlag: Check = (value) => value === undefined || typeof value === "boolean";
const secret: Check = (value) => typeof value === "string" && value.length >= 16 && value.length <= 64;
const release: Check = (value) =>
  value === undefined || (text(value) && (value as string).length <= MAX_RELEASE_LENGTH);

/** Deeper than any `limits.depth`, and shallow enough for `JSON.stringify`. */
const MAX_LEVELS = 1_000;
const optionalCount: Check = (value) => value === undefined || count(value);
const VIEW = { view: optionalText, input: (value: unknown) => !isDeeper(value as Wire, MAX_LEVELS) };
const OPEN = {
  id: count,
  keyspace: text,
  name: text,
  waits: optionalFlag,
  rows: optionalCount,
  previousRows: optionalCount,
  ...VIEW,
};

const FIELDS: {
  readonly [Message in PageMessage as Message["type"]]: Record<Exclude<keyof Message, "type">, Check>;
} = {
  hello: {
    protocol: count,
    revision: optionalCount,
    session: secret,
    token: optionalText,
    release,
  },
  token: { token: optionalText },
  open: OPEN,
  watch: OPEN,
  extend: { id: count, previous: optionalFlag },
  close: { id: count },
  call: {
    sequence: (value) => count(value) && value !== 0,
    keyspace: text,
    name: text,
    method: text,
    args: Array.isArray,
    acknowledged: count,
    stamp: count,
    repeated: optionalFlag,
    received: (value) => value === undefined || count(value),
    predicted: optionalFlag,
    callback: optionalFlag,
    session: (value) => value === undefined || secret(value),
    original: (value) => value === undefined || (count(value) && value !== 0),
    release,
    ...VIEW,
  },
  more: { sequence: count, count },
  cancel: { sequence: count },
  announce: { id: count, state: given },
  emit: { id: count, data: given },
  pong: { mark: count },
};

/** Leaves out the types of messages that only a later release knows. Throws a `Refusal`. */
export function parseFrame(frame: string): PageMessage[] {
  let messages: unknown;
  try {
    messages = JSON.parse(frame);
  } catch {
    throw new Refusal("bad-request", "The frame is not JSON.");
  }
  if (!Array.isArray(messages)) throw new Refusal("bad-request", "A frame is an array of messages.");
  return messages.filter((message: Partial<Record<string, unknown>> | null) => {
    const type = message?.["type"];
    if (typeof type !== "string") throw new Refusal("bad-request", "A message has no type.");
    if (!Object.hasOwn(FIELDS, type)) return false;
    const checks: Record<string, Check> = FIELDS[type as PageMessage["type"]];
    for (const field in checks)
      if (!checks[field]!(message![field]))
        throw new Refusal("bad-request", `The ${field} of a message "${type}" is malformed.`);
    return true;
  }) as PageMessage[];
}

const HEAD_FIELDS: Record<keyof RequestHead, Check> = {
  key: secret,
  home: (value) => value === undefined || (typeof value === "string" && /^[\w.]{1,8192}$/.test(value)),
  mode: (value) => ["listen", "poll", "send", "close"].includes(value as string),
  sent: count,
  received: count,
};

/** Null if it is malformed. */
export function parseRequestHead(line: string): RequestHead | null {
  try {
    const { key, home, mode, sent, received } = JSON.parse(line) as RequestHead;
    const request = { key, home, mode, sent, received };
    const fields = Object.keys(request) as (keyof RequestHead)[];
    return fields.every((field) => HEAD_FIELDS[field](request[field])) ? request : null;
  } catch {
    return null;
  }
}

/** Throws a `Refusal`. */
export function parseValue(wire: Wire, depth: number): unknown {
  if (isDeeper(wire, depth))
    throw new Refusal("too-large", `A value is nested deeper than limits.depth (${depth}).`);
  try {
    return fromWire(wire);
  } catch {
    throw new Refusal("invalid-value", "A value is malformed.");
  }
}

function isDeeper(wire: Wire, levels: number): boolean {
  if (typeof wire !== "object" || wire === null) return false;
  const members = Object.values(wire);
  const slots = members.length === 1 && "$" in wire && Array.isArray(wire["$"]) ? wire["$"] : members;
  return levels === 0 || slots.some((slot: Wire) => isDeeper(slot, levels - 1));
}
