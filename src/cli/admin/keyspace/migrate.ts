/**
 * `kvorum keyspace alter --replication`: starts a migration and follows it. The migration continues if this
 * process exits.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { MigrationTarget } from "../../../api/admin.ts";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { Amount } from "../../../core/amount.ts";
import { reasonOfAdminDetail } from "../../../core/reasons.ts";
import { isUnderWay } from "../../../core/replication/migration.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError } from "../../shared/failure.ts";
import { type Progress, withProgress } from "../../shared/progress/progress.ts";
import { administer, reachNode } from "../../shared/remote/http-client.ts";
import { migrationText } from "../../shared/text/migration.ts";
import { okLine } from "../../shared/text/output.ts";

const POLL_MS = 100;
/** Limits the wait for the pause duration, which a crashed node never reports. */
const MAX_POLLS_WHEN_DONE = 30;

export async function migrate(
  context: CliContext,
  urls: readonly string[],
  name: string,
  to: MigrationTarget,
  wait: boolean,
): Promise<void> {
  const { stdout, style } = context;
  const { url, status: before } = await reachNode(urls, name);
  const last = before.keyspaces.find((each) => each.name === name)?.migration;
  // A node may still show the migration before this one.
  const over = isUnderWay(last) ? 0 : (last?.step ?? 0);
  const detail = await administer(url, { type: "migration-start", name, to });
  if (!wait || reasonOfAdminDetail(detail) !== "migrating") {
    stdout.write(okLine(style, detail));
    return;
  }
  const outcome = await withProgress(context, (progress) => follow(context, progress, urls, name, over));
  stdout.write(okLine(style, outcome));
}

/** `over`: the last step of the migration before. Returns how this one has ended. */
async function follow(
  { stdout, style }: CliContext,
  progress: Progress,
  urls: readonly string[],
  name: string,
  over: number,
): Promise<string> {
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
      progress.update(`migrating ${name}`, stepsOf(keyspace));
      if (text === said) continue;
      progress.erase();
      stdout.write(`${style.dim(text)}\n`);
      said = text;
    } else if ((pause?.shards ?? 0) >= keyspace.shards || ++pollsWhenDone > MAX_POLLS_WHEN_DONE) {
      return text;
    }
  }
}

/** Each node with a replica reports once when it has caught up, and once when it has sealed. */
function stepsOf({ migration, shardList }: KeyspaceInfo): Amount {
  const holders = new Set(shardList.flatMap(({ replicas }) => replicas));
  const reported = migration!.reported.filter((node) => holders.has(node)).length;
  return {
    done: (migration!.phase === "sealing" ? holders.size : 0) + reported,
    total: 2 * holders.size,
    unit: "step",
  };
}
