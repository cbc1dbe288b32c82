/** Creating a keyspace and `take-over` move keys out of `default`. The answer comes when they have moved. */
import { sleepUnlessAborted } from "../../../io/world/retry.ts";
import type { AdminInput } from "../../../server/security/administer.ts";
import type { CliContext } from "../../shared/context.ts";
import { type Progress, withProgress } from "../../shared/progress/progress.ts";
import { clusterView } from "../../shared/remote/cluster-status.ts";
import { administer, lookUp } from "../../shared/remote/http-client.ts";

const POLL_MS = 1_000;

/** Returns the node's answer, and meanwhile shows the progress of moving the keys of `name`. */
export function handOver(
  context: CliContext,
  url: string,
  name: string,
  request: AdminInput,
): Promise<string> {
  return withProgress(context, async (progress) => {
    const isTakeOver = request.type === "keyspace-take-over";
    const task = `${isTakeOver ? "taking over keys for" : "creating"} ${name}`;
    progress.update(task);
    // Only for the bar: if the node cannot tell, the request itself says what is wrong.
    const total = isTakeOver ? await hiddenKeys(url, name).catch(() => undefined) : undefined;
    const ended = new AbortController();
    const answer = administer(url, request).finally(() => ended.abort());
    void follow(url, name, ended.signal, progress, task, total);
    return answer;
  });
}

/** How many keys of `default` the keyspace hides. */
export async function hiddenKeys(url: string, name: string): Promise<number> {
  const { hidden } = await lookUp(url, "/v1/prefixes");
  return hidden.find(({ keyspace }) => keyspace === name)?.keys ?? 0;
}

/** Never fails: it only feeds the bar. */
async function follow(
  url: string,
  name: string,
  ended: AbortSignal,
  progress: Progress,
  task: string,
  total: number | undefined,
): Promise<void> {
  while (await sleepUnlessAborted(POLL_MS, ended)) {
    const view = await clusterView([url]).catch(() => null);
    const reports = (view?.nodes ?? [])
      .flatMap(({ status }) => status?.handovers ?? [])
      .filter(({ keyspace }) => keyspace === name);
    const report = reports.find(({ keys }) => keys !== undefined) ?? reports[0];
    if (report === undefined || ended.aborted) continue;
    const { phase, keys } = report;
    progress.update(
      `${task} (${phase})`,
      keys === undefined ? undefined : { done: keys, total, unit: "key" },
    );
  }
}
