/** An erased list loses its rows, which the objects that are still listed have to send again (SPEC.md, LS11). */
import { TOKEN_FIELD } from "../../../api/objects/lists.ts";
import { LISTS_KEY } from "../../../api/objects/served.ts";
import { Operation, word } from "../../../client/calls/operation.ts";
import { KvorumError } from "../../../core/errors.ts";
import { LIST_ERASED } from "../../classes/listed.ts";
import type { Table } from "../../classes/table.ts";
import { findReceiver } from "../messaging/draft.ts";
import type { Unsent } from "../messaging/sent.ts";
import type { Tables } from "../tables/draft.ts";
import type { List } from "./rows.ts";

/** The objects of a longer list are not told one by one, since those messages commit with the erasure. */
const MAX_TOLD = 500;

interface ErasingRun {
  readonly name: string;
  readonly messages: { readonly unsent: Unsent[] };
  hasToldListed: boolean;
  openTable(name: string): Table<unknown>;
}

/** The lists that may have rows, each with the keyspace of its objects. */
export function filledLists({ declared, revisions }: Tables): [table: string, of: string][] {
  const { stored, ready } = revisions.latest;
  return stored.tables.flatMap(({ name, rows }): [string, string][] => {
    const of = declared.get(name)?.of;
    // A row is counted only once the row that it replaces has been read.
    return of !== undefined && (rows > 0 || ready !== null) ? [[name, of]] : [];
  });
}

/** The last part of a call that erases its object. Sets `hasToldListed` unless it leaves the lists to a check. */
export async function tellListed(run: ErasingRun, tables: Tables): Promise<void> {
  const { caller, names } = tables.backend;
  const messages: Unsent[] = [];
  for (const [table, keyspace] of filledLists(tables)) {
    if (findReceiver(caller.handles, keyspace) === undefined) return;
    const rows = await run
      .openTable(table)
      .first(MAX_TOLD + 1)
      .catch(unlessTooLarge);
    if (rows === null || rows.length > MAX_TOLD) return;
    const args = JSON.stringify([{ keyspace: names.keyspace, object: run.name, table } satisfies List]);
    for (const { key } of rows)
      messages.push({ keyspace, object: key, method: LIST_ERASED, args, onRefused: undefined });
  }
  run.messages.unsent.push(...messages);
  run.hasToldListed = true;
}

function unlessTooLarge(error: unknown): null {
  if (error instanceof KvorumError && error.code === "too-large") return null;
  throw error;
}

/** What has to commit with an erasure whose listed objects were not told. */
export function writesOfErasure(tables: Tables): Operation<unknown>[] {
  const key = tables.backend.names.inside(LISTS_KEY);
  return filledLists(tables).length === 0
    ? []
    : [new Operation("write", "hdel", key, [word(TOKEN_FIELD)], () => null)];
}
