/** `kvorum explain`: what a keyspace promises, what is planned for it, and why its leaders are where they are. */
import type { Command } from "commander";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { PlacementStatus } from "../../../api/plan.ts";
import { shardOfKey } from "../../../core/placement/layout.ts";
import { summaryOf } from "../../../node/catalog/keyspace.ts";
import type { CliContext } from "../../shared/context.ts";
import { addHelp, type ReportFlags, selector, URL_OPTION } from "../../shared/help.ts";
import type { ExplainedKeyspace } from "../../shared/remote/answers.ts";
import { fetchExplanation, nodeUrls, reachNode } from "../../shared/remote/http-client.ts";
import { jsonText } from "../../shared/text/output.ts";
import { placementLines, planOf } from "../../shared/text/plan.ts";
import type { Style } from "../../shared/text/style.ts";
import { wrap } from "../../shared/text/wrap.ts";
import { requireKeyspace } from "./names.ts";

interface Flags extends ReportFlags {
  readonly key?: string;
}

export function defineExplain(explain: Command, context: CliContext): void {
  explain
    .option(...URL_OPTION)
    .addOption(
      selector(
        "--key <key>",
        "show only the leader of this key's shard; with the keyspace's prefix, as Redis clients write it",
      ),
    )
    .option("--json", "print JSON")
    .action(async (name: string, flags: Flags) => {
      const { url, status } = await reachNode(nodeUrls(flags.url, context.env), name);
      const info = requireKeyspace(name, status.keyspaces);
      const explanation = narrowed(info, await fetchExplanation(url, name), flags.key);
      const text =
        flags.json === true
          ? jsonText({ ...explanation, plan: status.placement && planOf(status.placement, name) })
          : explanationText(info, explanation, status.placement, context.style);
      context.stdout.write(text);
    });
  addHelp(explain, [
    ["kvorum explain default", ""],
    ["kvorum explain default --key user:1", "why this key's leader is where it is"],
    ["kvorum explain likes --json", "as JSON, with all numbers"],
  ]);
}

function narrowed(
  keyspace: KeyspaceInfo,
  explanation: ExplainedKeyspace,
  key: string | undefined,
): ExplainedKeyspace {
  if (key === undefined || explanation.leaders === null) return explanation;
  const wanted = shardOfKey(keyspace, Buffer.from(key));
  return { ...explanation, leaders: explanation.leaders.filter(({ shard }) => shard === wanted) };
}

const LABEL = 13;
const COLUMNS = 100;

function explanationText(
  info: KeyspaceInfo,
  explanation: ExplainedKeyspace,
  placement: PlacementStatus | undefined,
  style: Style,
): string {
  const {
    kind,
    summary,
    acknowledged,
    reads,
    survives,
    risk,
    quorum,
    staleness,
    failover,
    conflicts,
    refused,
    leaders,
  } = explanation;
  const facts: (readonly [label: string, text: string])[] = [
    ...placementLines(info, placement),
    ["a write", acknowledged.text],
    ["a read", reads.text],
    ...(explanation.gossip === undefined ? [] : [["rumors", explanation.gossip.text] as const]),
    ...(quorum === null ? [] : [["arithmetic", quorum.text] as const]),
    ...(staleness === null ? [] : [["staleness", staleness.text] as const]),
    ["survives", survives.text],
    ...(risk === null || risk === undefined ? [] : [["at risk", risk.text] as const]),
    ["failover", failover.text],
    ["conflicts", conflicts.text],
    ...(explanation.size === undefined ? [] : [["size", explanation.size.text] as const]),
    ...(explanation.ranges === undefined ? [] : [["ranges", explanation.ranges.text] as const]),
    ...(leaders ?? []).map(
      ({ shard, leader, text }, i) =>
        [i === 0 ? "leaders" : "", `Shard ${shard}: ${leader ?? "nobody"}. ${text}`] as const,
    ),
    ...refused.map(({ what, why }, i) => [i === 0 ? "refused" : "", `${what}: ${why}.`] as const),
  ];
  const head = `${style.bold(info.name)}  ${kind}: ${summaryOf(info)}\n${wrap(summary, COLUMNS).join("\n")}\n`;
  const paragraphs = facts.map(([label, text]) => {
    const lines = wrap(text, COLUMNS - LABEL).join(`\n${" ".repeat(LABEL)}`);
    return `${style.dim(label.padEnd(LABEL))}${lines}\n`;
  });
  return `${head}\n${paragraphs.join("")}`;
}
