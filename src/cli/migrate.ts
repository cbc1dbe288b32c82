/** `kvorum keyspace alter --replication`: starts a migration and follows it. The cluster goes on without this process. */
import { setTimeout as sleep } from "node:timers/promises";
import { isUnderWay } from "../core/migration.ts";
import type { MigrationTarget } from "../node/catalog/migration.ts";
import type { CliContext } from "./context.ts";
import { CliError } from "./failure.ts";
import { administer, reachNode } from "./http-client.ts";
import { migrationText } from "./text/migration.ts";

const POLL_MS = 100;
/** For the pause, which a node that has crashed never reports. */
const MOST_POLLS_WHEN_DONE = 30;

export async function migrate(
  { stdout, style }: CliContext,
  urls: readonly string[],
  name: string,
  to: MigrationTarget,
  wait: boolean,
): Promise<void> {
  const { url, status: before } = await reachNode(urls);
  const last = before.keyspaces.find((each) => each.name === name)?.migration;
  // A node may still show the migration before this one.
  const over = isUnderWay(last) ? 0 : (last?.step ?? 0);
  const detail = await administer(url, { type: "migration-start", name, to });
  if (!wait || !detail.startsWith(`${name} migrates`)) {
    stdout.write(`${style.green("ok")}  ${detail}\n`);
    return;
  }
  for (let said = "", pollsWhenDone = 0; ; await sleep(POLL_MS)) {
    const { keyspaces, nodes } = (await reachNode(urls)).status;
    const keyspace = keyspaces.find((each) => each.name === name);
    if (keyspace === undefined && keyspaces.length > 0)
      throw new CliError(`there is no keyspace ${name} any more`, "List them with: kvorum keyspace list");
    if (keyspace?.migration === undefined || keyspace.migration.step <= over) continue;
    const { phase, pause } = keyspace.migration;
    const text = migrationText(keyspace, nodes);
    if (phase === "failed" || phase === "cancelled")
      throw new CliError(text, `It goes on with ${keyspace.replication}, and nothing is lost.`);
    if (phase !== "done") {
      if (text !== said) stdout.write(`${style.dim(text)}\n`);
      said = text;
    } else if ((pause?.shards ?? 0) >= keyspace.shards || ++pollsWhenDone > MOST_POLLS_WHEN_DONE) {
      stdout.write(`${style.green("ok")}  ${text}\n`);
      return;
    }
  }
}
