/** `kvorum settings`: options that hold for the whole cluster, and change while it runs. */
import type { Command } from "commander";
import type { SettingInfo } from "../../../api/settings.ts";
import { SETTING_NAMES } from "../../../node/settings.ts";
import { settingText } from "../../../server/options/settings.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { addHelp, type ReportFlags, URL_OPTION, type UrlFlag } from "../../shared/help.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { administer } from "../../shared/remote/http-client.ts";
import { jsonText, okLine } from "../../shared/text/output.ts";
import { didYouMean } from "../../shared/text/suggest.ts";
import { table } from "../../shared/text/table.ts";

export function defineSettings(settings: Command, context: CliContext): void {
  const list = settings
    .command("list", { isDefault: true })
    .description("Show the cluster's settings, beside the options of the node that answers.")
    .option(...URL_OPTION)
    .option("--json", "print JSON")
    .action(async (flags: ReportFlags) => {
      const { node, all } = await reachSettings(flags, context);
      const columns = ["SETTING", "CLUSTER", `OPTION OF ${node}`];
      context.stdout.write(
        flags.json === true ? jsonText(all) : table(columns, all.map(rowOf), context.style),
      );
    });
  const set = settings
    .command("set <name> <value>")
    .description("Set a value for all nodes. It overrides their options, also after restarts.")
    .option(...URL_OPTION)
    .action((name: string, value: string, flags: UrlFlag) => change(name, value, flags, context));
  const reset = settings
    .command("reset <name>")
    .description("Remove the cluster's value, so that each node follows its own option.")
    .option(...URL_OPTION)
    .action((name: string, flags: UrlFlag) => change(name, null, flags, context));
  addHelp(list, [["kvorum settings list --json", "for scripts"]]);
  addHelp(set, [["kvorum settings set placement.movesPerNode 0", "pauses all moves of replicas"]]);
  addHelp(reset, [["kvorum settings reset placement.movesPerNode", ""]]);
  addHelp(settings, [
    ["kvorum settings", "what can be set, and what is"],
    ["kvorum settings set placement.replaceAfter 30min", ""],
  ]);
}

const rowOf = ({ name, cluster, node }: SettingInfo): string[] => [
  name,
  ...[cluster, node].map((value) => (value === null ? "-" : settingText(name, value) || '""')),
];

async function reachSettings(
  flags: UrlFlag,
  context: CliContext,
): Promise<{ url: string; node: string; all: readonly SettingInfo[] }> {
  const { url, status } = await reachCurrent(flags.url, context);
  if (status.settings !== undefined) return { url, node: status.name, all: status.settings };
  throw new CliError(`${status.name} is starting`, "`kvorum status` shows what it waits for.");
}

async function change(
  typed: string,
  value: string | null,
  flags: UrlFlag,
  context: CliContext,
): Promise<void> {
  const name = SETTING_NAMES.find((each) => each.toLowerCase() === typed.toLowerCase());
  if (name === undefined)
    throw usage(
      `${JSON.stringify(typed)} is not a setting of the cluster`,
      `\`kvorum settings\` lists them; other options are set when a node starts.${didYouMean(typed, SETTING_NAMES)}`,
    );
  const { url } = await reachSettings(flags, context);
  context.stdout.write(okLine(context.style, await administer(url, { type: "setting-change", name, value })));
}
