/** Keeps an import from filling the disks of a cluster. A Redis is taken to have room. */
import { setTimeout as sleep } from "node:timers/promises";
import { ROOM_ADVICE, ROOM_POLL_MS, ROOM_WAIT_MS } from "../../../node/catalog/planner/fit.ts";
import { CliError } from "../../shared/failure.ts";
import type { Item } from "./items.ts";
import { textOf } from "./link.ts";
import { keyspaceOf, type Server } from "./server.ts";

const whyNot = async ({ link }: Server, keyspace: string, bytes: number): Promise<string> =>
  textOf(await link.attempt("KVORUM", "ROOM", keyspace, bytes));

export async function checkRoom(target: Server, keyspace: string, bytes: number): Promise<void> {
  const reason = await whyNot(target, keyspace, bytes);
  if (reason !== "")
    throw new CliError(
      `the keys for ${keyspace} do not fit: ${reason}`,
      "Nothing was written. Enlarge the volume, delete data, or choose keys with --match.",
    );
}

/** Throws unless the disks can soon take the next batch. */
export async function awaitRoom(target: Server, batch: readonly Item[]): Promise<void> {
  const names = batch.flatMap(({ kind, key }) => (kind === "piece" && keyspaceOf(target, key)?.name) || []);
  const deadline = performance.now() + ROOM_WAIT_MS;
  for (const name of new Set(names))
    for (let reason; (reason = await whyNot(target, name, 0)) !== ""; await sleep(ROOM_POLL_MS))
      if (performance.now() >= deadline)
        throw new CliError(`stopped copying to ${name}: ${reason}`, ROOM_ADVICE);
}
