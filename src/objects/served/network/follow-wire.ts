/** What followers and owners exchange. A follower asks with its cursor, and waits for the next updates. */
import { type Answer, bytesOfText, textOf, writeText } from "../../../api/objects/messages.ts";
import type { FieldUsage } from "../../../core/algorithms/field-watch.ts";
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import type { ObjectState } from "../../classes/object-state.ts";

/** An owner answers at least this often, even if nothing has changed. */
export const HEARTBEAT_MS = 4_000;

/** An update names the last calls of so many callers at most, the latest first. */
export const MAX_CALLERS = 4_096;
/** Prefixes of the texts that follow the patches in an answer. No patch begins with one. */
const CALLS = "@";
const USAGE = "~";
/** Prefixes of `from`, the last text of an answer to a standing request: more answers follow, or none. */
const MORE = "+";
const LAST = "=";

export interface Cursor {
  /** From `markOf`; empty without a state. */
  readonly mark: string;
  readonly position: number;
  /** Whether the request may stay open for several updates. */
  readonly isStanding: boolean;
}

export interface Update {
  /** Empty if the patches continue the follower's state. */
  readonly snapshot: string;
  readonly patches: readonly string[];
  /** The ids of the calls since the cursor. */
  readonly calls: readonly (readonly [origin: string, sequence: number])[];
  /** Only a gateway of 1.4.0 reads it, whose views may use transient fields. */
  readonly usage?: FieldUsage | undefined;
  readonly position: number;
  /** For a standing request: the cursor that it continues, from `placeOf`. An earlier update may have been lost. */
  readonly from?: string | undefined;
  /** The request stays open. */
  readonly hasMore?: boolean;
}

/** Names a state by its history, and so means the same at every owner. */
export const markOf = ({ version, digest }: Pick<ObjectState, "version" | "digest">): string =>
  `${version}.${digest}`;

export const placeOf = (mark: string, position: number): string => `${mark} ${position}`;

/** Without the word "usage", an owner of 1.4.0 leaves `calls` and `usage` out. */
export const cursorBytes = (place: string, isStanding: boolean): Uint8Array =>
  bytesOfText(`${place} usage${isStanding ? " standing" : ""}`);

export function cursorOf(bytes: Uint8Array): Cursor {
  const [mark = "", position, , standing] = textOf(bytes).split(" ");
  return { mark, position: Number(position), isStanding: standing !== undefined };
}

export function answerOf({ snapshot, patches, calls, usage, position, from, hasMore }: Update): Answer {
  const writer = new ByteWriter();
  writer.bytes(bytesOfText(snapshot));
  for (const patch of patches) writeText(writer, patch);
  if (usage !== undefined) writeText(writer, USAGE + JSON.stringify(usage));
  if (calls.length > 0) writeText(writer, CALLS + JSON.stringify(calls));
  if (from !== undefined) writeText(writer, (hasMore === true ? MORE : LAST) + from);
  return { kind: "returned", body: writer.finish(), position };
}

export function updateOf({ body, position = 0 }: Answer): Update {
  const reader = new ByteReader(body);
  const snapshot = textOf(reader.bytes());
  const patches: string[] = [];
  while (reader.remaining > 0) patches.push(textOf(reader.bytes()));
  const take = (sign: string): string | undefined =>
    patches.at(-1)?.startsWith(sign) === true ? patches.pop()!.slice(sign.length) : undefined;
  const hasMore = patches.at(-1)?.startsWith(MORE) === true;
  const from = take(hasMore ? MORE : LAST);
  const calls = JSON.parse(take(CALLS) ?? "[]") as Update["calls"];
  take(USAGE);
  return { snapshot, patches, calls, position, from, hasMore };
}
