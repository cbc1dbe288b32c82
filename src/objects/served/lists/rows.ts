/** The rows that an object is to have in lists, as its class derives them from its fields (SPEC.md, LS1 and LS2). */
import type { SentRow } from "../../../api/objects/served.ts";
import { synchronous } from "../../../client/user-code.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Definition } from "../../classes/definition.ts";
import { encodeValue } from "../../classes/encoding.ts";
import type { DeclaredList, ListEntry } from "../../classes/listed.ts";
import { contained, logFailure } from "../../state/calls/floating.ts";
import { type Scope, within } from "../../state/calls/scope.ts";
import { guarded } from "../../state/determinism/guard.ts";
import { recordOf } from "../../state/errors.ts";
import type { Slots } from "../../state/parts/slots.ts";
import { digestOf } from "../../state/patches/format.ts";
import { PinnedProxies } from "../../state/proxies/pinned-proxies.ts";
import { utf8Length } from "../../state/values/storable.ts";
import { checkedName } from "../options.ts";
import type { LoadedState } from "../storage/loaded-state.ts";

/** Each call that changes a row sends all of it, in one message. */
const MAX_ROW_BYTES = 64 * 1024;

/** The messages for all lists of a row commit together. */
const MAX_SENT_LENGTH = 4 * 2 ** 20;
/** Each commit of an object writes the names of its lists. */
const MAX_LISTS = 1000;

/** One table of one object. */
export interface List {
  readonly keyspace: string;
  readonly object: string;
  readonly table: string;
}

/** What one method returns. */
export interface Row {
  readonly keyspace: string;
  readonly table: string;
  readonly objects: readonly string[];
  /** Encoded as an argument is. */
  readonly text: string;
  readonly digest: string;
}

/** Neither a keyspace's name nor an object's has a NUL. */
export const idOf = ({ keyspace, object, table }: List): string => `${keyspace}\0${object}\0${table}`;

export const unpacked = (sent: readonly SentRow[] = []): Omit<Row, "text">[] =>
  sent.map(([keyspace, table, digest, objects]) => ({ keyspace, table, digest, objects }));

/** Each list with its row, by the list's id. */
export function byList<R extends Omit<Row, "text">>(rows: readonly R[]): Map<string, { list: List; row: R }> {
  const lists = rows.flatMap((row) =>
    row.objects.map((object) => ({ list: { keyspace: row.keyspace, object, table: row.table }, row })),
  );
  return new Map(lists.map((each) => [idOf(each.list), each]));
}

/** Whether exactly these rows were sent last, in this order. */
export const areSent = (rows: readonly Row[], sent: readonly SentRow[] = []): boolean =>
  rows.length === sent.length &&
  rows.every((row, at) => {
    const [keyspace, table, digest, objects] = sent[at]!;
    if (digest !== row.digest || table !== row.table || keyspace !== row.keyspace) return false;
    return (
      objects.length === row.objects.length && objects.every((name, place) => name === row.objects[place])
    );
  });

const badRequest = (problem: string): KvorumError => new KvorumError("bad-request", problem);

function refuseClock(): never {
  throw badRequest("It has no time and no random numbers, since it runs again only after a call.");
}

/** Returns an error that names the method, if one throws. `reads` collects the places that the methods read. */
export function rowsOf(
  definition: Definition,
  name: string,
  { state, isBlank }: LoadedState,
  reads?: Slots,
): Row[] | Error {
  const rows: Row[] = [];
  if (isBlank) return rows;
  const { graph } = state;
  const pin = graph.pin();
  let unstored: unknown;
  const proxies = new PinnedProxies(pin, (field) => void (unstored ??= field), reads);
  const instance = proxies.proxyOf(graph.root.proxy) as object;
  try {
    for (const list of definition.lists) {
      const scope: Scope = {
        context: new ListingContext(name),
        ended: false,
        state: graph,
        isReadOnly: true,
      };
      const read = (): Row | null => guarded(() => rowOf(definition, list, instance));
      try {
        const row = contained(list.method, logFailure, () => within(scope, read));
        proxies.checkUnchanged();
        if (unstored !== undefined) throw readsUnstored(unstored);
        if (row !== null) rows.push(row);
      } catch (thrown) {
        const cause = unstored === undefined ? thrown : readsUnstored(unstored);
        return new Error(`${list.method}() has failed: ${reasonOf(cause)}`, { cause });
      } finally {
        scope.ended = true;
      }
    }
    return rows;
  } finally {
    graph.release(pin);
  }
}

const readsUnstored = (field: unknown): KvorumError =>
  badRequest(
    `It reads this.${String(field)}, which is a table, transient or a dependency. Keep what the row needs in a stored field.`,
  );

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
  const names: readonly string[] = Array.isArray(entry.in) ? entry.in : [entry.in];
  const objects = [...new Set(names)].filter((name) => (name ?? "") !== "").map(checkedName);
  if (objects.length === 0) return null;
  if (objects.length > MAX_LISTS)
    throw badRequest(`It names ${objects.length} objects, and the limit is ${MAX_LISTS}.`);
  const text = encodeValue(entry.row, definition.classes);
  if (3 * text.length > MAX_ROW_BYTES && utf8Length(text) > MAX_ROW_BYTES)
    throw badRequest(`Its row takes ${utf8Length(text)} bytes, and the limit is ${MAX_ROW_BYTES}.`);
  if (text.length * objects.length > MAX_SENT_LENGTH)
    throw badRequest(`Its row would take over 4 MiB in its ${objects.length} lists together.`);
  return { keyspace, table, objects, text, digest: digestOf(text) };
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
