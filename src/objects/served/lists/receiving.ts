/** Stores the row of a listed object in the table that is declared for it (SPEC.md, LS7). */
import { KvorumError } from "../../../core/errors.ts";
import { decodeValue } from "../../classes/encoding.ts";
import { tableOfRows } from "../../classes/listed.ts";
import type { Delivery } from "../../classes/receiver.ts";
import { refusal } from "../../state/errors.ts";
import type { Backend } from "../base/backend.ts";
import type { TableDraft, Tables } from "../tables/draft.ts";
import type { RowArguments } from "./sending.ts";

interface ArrivingRow {
  readonly table: string;
  readonly key: string;
  /** Null for a removal. */
  readonly text: string | null;
  /** Whether the table is a list of the sender's keyspace. */
  readonly isList: boolean;
}

/** Null for any other message. Throws for a row that the class has no list for, but not for its removal. */
export function arrivingRow(
  { definition }: Backend,
  tables: Tables | null,
  { method, args }: Delivery,
): ArrivingRow | null {
  const table = tableOfRows(method);
  if (table === null) return null;
  const [keyspace, key, text] = JSON.parse(args) as RowArguments;
  const isList = tables?.declared.get(table)?.of === keyspace;
  if (isList || text === null) return { table, key, text, isList };
  throw refusal(new KvorumError("bad-request", lacksList(definition.name, table, keyspace)));
}

export const lacksList = (Class: string, table: string, keyspace: string): string =>
  `${Class} has no list ${table} for the objects of ${keyspace}. Declare it as ${table} = table({ of: "${keyspace}" }).`;

export function storeRow(
  draft: TableDraft | null,
  { table, key, text, isList }: ArrivingRow,
  isAbsent: boolean,
): void {
  if (!isList) return;
  draft!.triggers.isOff = isAbsent;
  if (text === null) draft!.put(table, key, undefined, "delete");
  else draft!.put(table, key, decodeValue(text, draft!.tables.backend.definition.classes), "set");
}
