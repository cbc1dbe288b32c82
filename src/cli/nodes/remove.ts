/** `kvorum node remove`. */
import type { Command } from "commander";
import type { NodeId } from "../../core/ids.ts";
import type { NodeStatus } from "../../node/api.ts";
import { durationOf } from "../duration-flag.ts";
import type { CliContext } from "../context.ts";
import { CliError, messageOf } from "../failure.ts";
import { addHelp, command, URL_OPTION } from "../help.ts";
import { administer, nodeUrls, reachNode } from "../http-client.ts";
import { plural } from "../text/units.ts";
import { requireNode } from "./names.ts";
import { urlsBeside, waitFor } from "./waiting.ts";

/** Scripts that were written when the command did not wait must neither hang nor fail. */
const SCRIPT_WAIT_MS = 60_000;

interface RemoveFlags {
  readonly url?: string;
  readonly timeout?: string;
  readonly wait: boolean;
}

export function addRemove(node: Command, context: CliContext): void {
  const remove = command(node, "remove <name>")
    .description(
      "Remove a node from the cluster: move its replicas to other nodes, and say when it may be stopped.",
    )
    .option("--timeout <duration>", "fail unless the node may be stopped by then")
    .option("--no-wait", "only start the removal")
    .option(...URL_OPTION)
    .action((name: string, flags: RemoveFlags) => removeNode(name, flags, context));
  addHelp(
    remove,
    [
      ["kvorum node remove n1", ""],
      ["kvorum node remove n1 --timeout 1h && systemctl disable --now kvorum", "in a script"],
    ],
    "Without --timeout and without a terminal it waits for a minute at most, and succeeds even if replicas still move.",
  );
}

async function removeNode(name: string, flags: RemoveFlags, context: CliContext): Promise<void> {
  const { stdout, style } = context;
  const timeout = durationOf("--timeout", flags.timeout, 0);
  const { url, status } = await reachNode(nodeUrls(flags.url, context.env));
  const { id } = requireNode(status, name);
  stdout.write(`${style.green("ok")}  ${await administer(url, { type: "node-remove", node: name })}\n`);
  if (!flags.wait) return;
  // The node itself may never hear that it is out.
  const urls = status.id === id ? [...urlsBeside(status, name), url] : [url, ...urlsBeside(status, name)];
  const obstacle = await waitFor(
    `${name} to leave`,
    () => reachNode(urls).then((reached) => whyMember(reached.status, id), messageOf),
    timeout ?? (stdout.isTTY ? Infinity : SCRIPT_WAIT_MS),
    context,
  );
  if (obstacle === null) {
    stdout.write(
      `${style.green("ok")}  ${name} has left the cluster: it may be stopped, and its directory deleted\n`,
    );
    return;
  }
  const warning = `do not stop ${name} yet: ${obstacle}`;
  const advice = "The removal goes on. Repeat this command to wait for it.";
  if (timeout !== undefined) throw new CliError(warning, advice);
  context.stderr.write(`warning: ${warning}. ${advice}\n`);
}

/** The catalog forgets a node only when it holds nothing, but the system group may still need its vote to finish the change. */
function whyMember({ name, ready, nodes, replicas }: NodeStatus, id: NodeId): string | null {
  const groups = replicas.filter(({ voters, outgoing = [] }) => voters.includes(id) || outgoing.includes(id));
  if (groups.length > 0) return `it still belongs to at least ${plural(groups.length, "group")}`;
  if (nodes.some((info) => info.id === id)) return "its replicas still move";
  return ready ? null : `${name}, which was asked, is not ready`;
}
