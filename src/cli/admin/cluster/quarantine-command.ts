/** `kvorum quarantine`: requests that are refused because they have harmed a process. */
import type { Command } from "commander";
import { FINGERPRINT } from "../../../api/quarantine.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { addHelp, type ReportFlags, URL_OPTION } from "../../shared/help.ts";
import { administer, nodeUrls, reachNode } from "../../shared/remote/http-client.ts";
import { jsonText } from "../../shared/text/output.ts";
import { quarantineText } from "../../shared/text/quarantine.ts";

const EXAMPLE = "5e1c09b7d2a4f6380c7d";

const ORDERS = [
  ["release", "Let a request run again, also where it waits in a log.", "once its cause is fixed"],
  [
    "skip",
    "Drop a write before which a shard has stopped, even if it was acknowledged.",
    "the shard goes on without it",
  ],
] as const;

export function defineQuarantine(quarantine: Command, context: CliContext): void {
  const list = quarantine
    .command("list", { isDefault: true })
    .description("Show quarantined and suspected requests, and shards that have stopped before one.")
    .option(...URL_OPTION)
    .option("--json", "print JSON")
    .action(async (flags: ReportFlags) => {
      const { status } = await reachNode(nodeUrls(flags.url, context.env));
      const info = status.quarantine;
      if (info === undefined)
        throw new CliError(
          `${status.name} has not started yet, and cannot tell what is quarantined`,
          "Ask another node with --url, or try again.",
        );
      const text = flags.json === true ? jsonText(info) : quarantineText(info, context.style);
      context.stdout.write(text || "nothing is quarantined\n");
    });
  addHelp(list, [["kvorum quarantine list --json | jq '.cases[].fingerprint'", "for scripts"]]);
  for (const [name, description, example] of ORDERS) {
    const order = quarantine
      .command(`${name} <fingerprint>`)
      .description(description)
      .option(...URL_OPTION)
      .action(async (typed: string, flags: ReportFlags) => {
        const fingerprint = typed.trim().toLowerCase();
        if (!FINGERPRINT.test(fingerprint))
          throw usage(
            `${JSON.stringify(typed)} is not a fingerprint of 20 hexadecimal digits`,
            "`kvorum quarantine list` shows them.",
          );
        const { url } = await reachNode(nodeUrls(flags.url, context.env));
        context.stdout.write(`${await administer(url, { type: `quarantine-${name}`, fingerprint })}\n`);
      });
    addHelp(order, [[`kvorum quarantine ${name} ${EXAMPLE}`, example]]);
  }
  addHelp(quarantine, [
    ["kvorum quarantine", "what is refused, why, and until when"],
    [`kvorum quarantine release ${EXAMPLE}`, "let it run again"],
  ]);
}
