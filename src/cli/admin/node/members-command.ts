/** `kvorum members`: who is alive, by the membership that nodes keep from peer to peer. */
import type { Command } from "commander";
import type { MembershipInfo, NodeInfo } from "../../../api/status.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError } from "../../shared/failure.ts";
import { addHelp, type ReportFlags, URL_OPTION } from "../../shared/help.ts";
import { fetchMembers, nodeUrls, reachNode } from "../../shared/remote/http-client.ts";
import { memberState } from "../../shared/text/member-state.ts";
import { jsonText } from "../../shared/text/output.ts";
import { siteColumns } from "../../shared/text/sites.ts";
import type { Style } from "../../shared/text/style.ts";
import { right, table } from "../../shared/text/table.ts";

export function defineMembers(members: Command, context: CliContext): void {
  members
    .option(...URL_OPTION)
    .option("--json", "print JSON")
    .action(async (flags: ReportFlags) => {
      const { url, status } = await reachNode(nodeUrls(flags.url, context.env));
      const info = await fetchMembers(url);
      if (flags.json === true) {
        context.stdout.write(jsonText(info));
        return;
      }
      if (!info.enabled) {
        throw new CliError(
          `${info.name} keeps no membership`,
          "It has joined no cluster yet, or its option membership.enabled is false. `kvorum node list` says who belongs.",
        );
      }
      context.stdout.write(membersText(info, status.nodes, context.style));
    });
  addHelp(members, [
    ["kvorum members", "as the first node that answers knows it"],
    ["kvorum members --url http://10.0.0.5:7411", "as that node knows it"],
    ["kvorum members --json | jq '.members[] | select(.state != \"alive\").name'", "for scripts"],
  ]);
}

export function membersText(
  { name, localHealth, counters, members }: MembershipInfo,
  nodes: readonly NodeInfo[],
  style: Style,
): string {
  const alive = members.filter(({ state }) => state === "alive").length;
  const paint = alive === members.length ? style.green : style.yellow;
  const nameOf = (id: number): string => members.find((member) => member.id === id)?.name ?? `#${id}`;
  const sites = siteColumns(nodes);
  const columns = [
    "MEMBER",
    ...sites.columns,
    right("ID"),
    "STATE",
    right("SINCE"),
    right("INCARNATION"),
    "PEERS",
    "SUSPECTED BY",
  ];
  const rows = members.map((member) => [
    style.bold(member.name),
    ...sites.cells(nodes.find(({ id }) => id === member.id) ?? {}),
    String(member.id),
    memberState(member.state, style),
    formatDuration(member.milliseconds),
    String(member.incarnation),
    member.peer,
    member.suspectedBy === null ? "-" : nameOf(member.suspectedBy),
  ]);
  const health = localHealth === 1 ? "well" : `distrusts itself, waits ${localHealth} times as long`;
  const { probes, indirectProbes, falseSuspicions, refutations, messages } = counters;
  return [
    `as ${style.bold(name)} knows it  ${paint(`${alive} of ${members.length} alive`)}\n\n`,
    table(columns, rows, style),
    `\n${name}: ${health}; ${probes} probes, ${indirectProbes} of them through others; ${falseSuspicions} false suspicions of ` +
      `others, ${refutations} of itself refuted; ${plural(messages, "message")}\n`,
  ].join("");
}
