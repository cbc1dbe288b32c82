/** The rows that an object is to have in lists, as its class derives them from its fields (SPEC.md, LS1 and LS2). */
import type { SentRow } from "../../../api/objects/served.ts";
import { synchronous } from "../../../client/user-code.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Definition } from "../../classes/definition.ts";
import { encodeValue } from "../../classes/encoding.ts";
import type { DeclaredList, ListEntry } from "../../classes/listed.ts";
import { contained, logFailure } from "../../state/calls/floating.ts";
import { guarded } from "../../state/determinism/guard.ts";
import { recordOf } from "../../state/errors.ts";
import { digestOf } from "../../state/patches/format.ts";
import { utf8Length } from "../../state/values/storable.ts";
import { checkedName } from "../options.ts";
import type { LoadedState } from "../storage/loaded-state.ts";

/** Each call that changes a row sends all of it, in one message. */
const MAX_ROW_BYTES = 64 * 1024;

/** One table of one object. */
export interface List {
  readonly keyspace: string;
  readonly object: string;
  readonly table: string;
}

export interface Row extends List {
  /** Encoded as an argument is. */
  readonly text: string;
  readonly digest: string;
}

export const listOf = ([keyspace, object, table]: SentRow): List => ({ keyspace, object, table });

export const isSameList = (one: List, other: List): boolean =>
  one.object === other.object && one.table === other.table && one.keyspace === other.keyspace;

/** Whether these rows, and no others, are the last that were sent. */
export const areSent = (rows: readonly Row[], sent: readonly SentRow[] = []): boolean =>
  rows.length === sent.length &&
  rows.every((row) => sent.some((each) => each[3] === row.digest && isSameList(listOf(each), row)));

const badRequest = (problem: string): KvorumError => new KvorumError("bad-request", problem);

function refuseClock(): never {
  throw badRequest("It has no time and no random numbers, since it runs again only after a call.");
}

/** Returns an error that names the method, if one throws. */
export function rowsOf(definition: Definition, name: string, { state, isBlank }: LoadedState): Row[] | Error {
  const rows: Row[] = [];
  if (isBlank) return rows;
  for (const list of definition.lists) {
    const read = (instance: object): Row | null => guarded(() => rowOf(definition, list, instance));
    try {
      const row = contained(list.method, logFailure, () => state.read(read, new ListingContext(name)));
      if (row !== null) rows.push(row);
    } catch (cause) {
      return new Error(`${list.method}() has failed: ${reasonOf(cause)}`, { cause });
    }
  }
  return rows;
}

function reasonOf(thrown: unknown): string {
  const { code, message } = recordOf(thrown);
  return code === "nondeterministic"
    ? "It reads a clock or a random source, but runs again only after a call. Have a timer change a field."
    : message;
}

function rowOf(
  definition: Definition,
  { method, keyspace, table }: DeclaredList,
  instance: object,
): Row | null {
  const entry = synchronous(definition.functionOf(method).call(instance), () =>
    badRequest("It returned a promise, but it cannot await."),
  ) as ListEntry;
  if (entry === undefined || entry === null) return null;
  if (typeof entry !== "object" || !("in" in entry) || entry.row === undefined)
    throw badRequest("It has to return { in: name, row }, or undefined for no row.");
  if ((entry.in ?? "") === "") return null;
  const text = encodeValue(entry.row, definition.classes);
  if (3 * text.length > MAX_ROW_BYTES && utf8Length(text) > MAX_ROW_BYTES)
    throw badRequest(`Its row takes ${utf8Length(text)} bytes, and the limit is ${MAX_ROW_BYTES}.`);
  return { keyspace, object: checkedName(entry.in!), table, text, digest: digestOf(text) };
}

class ListingContext {
  readonly name: string;
  readonly random = refuseClock;

  constructor(name: string) {
    this.name = name;
  }

  get now(): number {
    return refuseClock();
  }
}
