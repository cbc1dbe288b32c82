/**
 * Subcommands that are not answered at once: those that are done where their keys live, as any command on data is, with its roles and in
 * the order of the session; and those that ask other nodes.
 */
import type { Args } from "../../../data/engine/contract.ts";
import type { Command, DataCommand } from "../session.ts";
import { word } from "../values.ts";
import { CLUSTER_LATER } from "./cluster.ts";
import { EXPLAIN, HIDDEN } from "./kvorum.ts";
import { PUBSUB_LATER } from "./pubsub.ts";
import { internalCommand } from "./shards.ts";
import { SCRIPTING_LATER } from "./scripting.ts";

const LATER: ReadonlyMap<string, Command> = new Map(
  [
    EXPLAIN,
    HIDDEN,
    onData("kvorum|siblings", ".siblings"),
    onData("kvorum|resolve", ".resolve"),
    ...CLUSTER_LATER,
    ...PUBSUB_LATER,
    ...SCRIPTING_LATER,
  ].map((command) => [command.name, command]),
);

const CONTAINERS: ReadonlySet<string> = new Set(["kvorum", "cluster", "pubsub", "script", "function"]);

function onData(name: string, internal: string): DataCommand {
  const spec = internalCommand(internal);
  return { kind: "data", name, arity: spec.arity, spec, pairs: false };
}

/** The subcommand that is meant by a command with these arguments; its own are those behind the first. Null: none of these here. */
export function subcommandOf(command: Command, args: Args): Command | null {
  if (command.kind === "data" || !CONTAINERS.has(command.name)) return null;
  return LATER.get(`${command.name}|${word(args[0]).toLowerCase()}`) ?? null;
}
