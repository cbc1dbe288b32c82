/** Refuses a server whose client declares only one end of a list, before any row can wait for the other. */
import { KvorumError } from "../../../core/errors.ts";
import type { Definition } from "../../classes/definition.ts";
import { lacksList } from "./receiving.ts";

/** `classOf`: undefined for a keyspace that the client does not declare as served, and null for one without its class. */
export function checkLists(
  definition: Definition,
  own: string,
  classOf: (keyspace: string) => Definition | null | undefined,
): void {
  for (const { keyspace, table } of definition.lists) {
    const holder = classOf(keyspace);
    if (holder === undefined)
      throw badRequest(
        `${definition.name} is listed in ${keyspace}. Declare that with served() in the same client.`,
      );
    if (holder?.declared && holder.declared.lists.get(table) !== own)
      throw badRequest(lacksList(holder.name, table, own));
  }
  for (const [table, keyspace] of definition.declared?.lists ?? []) {
    const listed = classOf(keyspace);
    if (listed?.lists.some((list) => list.keyspace === own && list.table === table) === false)
      throw badRequest(
        `${definition.name}.${table} is a list of ${keyspace}, but nothing fills it. ` +
          `Where you declare ${listed.name}, add listed: { _listing: "${own}.${table}" }.`,
      );
  }
}

const badRequest = (problem: string): KvorumError => new KvorumError("bad-request", problem);
