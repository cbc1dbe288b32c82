/** `kvorum upgrade`: keeps the way back to the old version open, or closes it. */
import type { Command } from "commander";
import type { UpgradeStatus } from "../../../api/upgrade.ts";
import { retry } from "../../../io/world/retry.ts";
import { upgradeText } from "../../../node/report/upgrade.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError } from "../../shared/failure.ts";
import { type ReportFlags, subcommands } from "../../shared/help.ts";
import { administer, nodeUrls, reachNode } from "../../shared/remote/http-client.ts";
import { jsonText } from "../../shared/text/output.ts";
import { printable } from "../../shared/text/printable.ts";

const FINISH_TIMEOUT_MS = 60_000;

async function reach(urls: readonly string[]): Promise<{ url: string; upgrade: UpgradeStatus }> {
  const { url, status } = await reachNode(urls);
  if (status.upgrade !== undefined) return { url, upgrade: status.upgrade };
  throw new CliError(`${status.name} is not ready`, "See `kvorum status`.");
}

async function untilFinished(url: string): Promise<UpgradeStatus> {
  const isFinished = ({ upgrade }: { upgrade: UpgradeStatus }): boolean =>
    upgrade.clusterVersion >= upgrade.nodeVersion;
  const last = await retry(() => reach([url]), isFinished, { timeoutMs: FINISH_TIMEOUT_MS });
  if (isFinished(last)) return last.upgrade;
  throw new CliError(
    printable(upgradeText(last.upgrade)),
    "It goes on by itself. `kvorum status` shows whether a node is down, full or being repaired.",
  );
}

export function defineUpgrade(parent: Command, context: CliContext): void {
  const sub = subcommands(
    parent,
    [
      ["kvorum upgrade hold", "before the last node runs the new version"],
      ["kvorum upgrade status", "whether nodes can still go back"],
      ["kvorum upgrade finish", "once you trust the new version"],
    ],
    "To go back while the upgrade is held, install the old version and restart, node by node.",
  );
  const show = (upgrade: UpgradeStatus, { json }: ReportFlags): void =>
    void context.stdout.write(json ? jsonText(upgrade) : `${printable(upgradeText(upgrade))}\n`);

  sub("status", "Show the cluster version, and what an upgrade waits for.").action(
    async (flags: ReportFlags) => show((await reach(nodeUrls(flags.url, context.env))).upgrade, flags),
  );
  sub("hold", "Keep this upgrade, or else the next one, from becoming final.").action(
    async (flags: ReportFlags) => {
      const { url } = await reach(nodeUrls(flags.url, context.env));
      await administer(url, { type: "upgrade-hold" });
      show((await reach([url])).upgrade, flags);
    },
  );
  sub(
    "finish",
    "End the hold: new features begin, and no node can go back to an earlier cluster version.",
  ).action(async (flags: ReportFlags) => {
    const { url } = await reach(nodeUrls(flags.url, context.env));
    await administer(url, { type: "upgrade-finish" });
    show(await untilFinished(url), flags);
  });
}
