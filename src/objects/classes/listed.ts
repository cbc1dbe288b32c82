/** The option `listed`: which method gives an object's row in which list (../served/lists/SPEC.md). */
import { KvorumError } from "../../core/errors.ts";
import { keyspaceNameOf } from "../../core/text/keyspace-name.ts";
import { kindOfMethod, type Method } from "../state/values/inspect.ts";

/** What a method of the option `listed` returns. `in` names the objects whose lists get the row: one, several or none. */
export type ListEntry<Row = unknown> =
  | { readonly in: string | readonly string[] | null | undefined; readonly row: Row }
  | null
  | undefined;

export interface DeclaredList {
  readonly method: string;
  /** The keyspace of the objects that have the table. */
  readonly keyspace: string;
  readonly table: string;
}

const ROW_METHOD = "row:";
/** The method of the message by which an erased list asks an object for its row. */
export const LIST_ERASED = "list:erased";

/** The method of the messages that carry rows to this table. */
export const rowMethod = (table: string): string => ROW_METHOD + table;

/** Published by a server that cannot tell its lists, since the class's constructor needs the name of an object. */
export const ANY_ROW = `${ROW_METHOD}*`;

/** Null for the method of any other message. */
export const tableOfRows = (method: string): string | null =>
  method.startsWith(ROW_METHOD) ? method.slice(ROW_METHOD.length) : null;

const badRequest = (problem: string): KvorumError => new KvorumError("bad-request", problem);

/** Throws `bad-request` for an option that cannot work. */
export function declaredLists(listed: unknown, methods: ReadonlyMap<string, Method>): DeclaredList[] {
  const form = 'listed names a keyspace and its table for each method: { _listing: "sites.chargers" }.';
  if (typeof listed !== "object" || listed === null || Array.isArray(listed)) throw badRequest(form);
  const seen = new Set<string>();
  return Object.entries(listed).map(([method, list]: [string, unknown]) => {
    const [, declared, table] = (typeof list === "string" && /^(.+)\.([^.]+)$/.exec(list)) || [];
    if (declared === undefined || table === undefined) throw badRequest(form);
    if (!methods.has(method)) throw badRequest(`listed names ${method}(), which the class lacks.`);
    if (/Async|Generator/.test(kindOfMethod(methods.get(method))))
      throw badRequest(`${method}() gives a row of a list, and cannot await or yield. It reads only fields.`);
    const keyspace = keyspaceNameOf(declared);
    if (seen.size === seen.add(`${keyspace}.${table}`).size)
      throw badRequest(`listed names ${String(list)} twice. Give each method a table of its own.`);
    return { method, keyspace, table };
  });
}
