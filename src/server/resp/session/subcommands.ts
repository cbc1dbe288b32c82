/**
 * Asynchronous subcommands: those that run where their keys live, with the roles and ordering of any data
 * command, and those that query other nodes.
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

/**
 * Returns the asynchronous subcommand that these arguments name, or null. Its own arguments follow the first
 * one.
 */
export function subcommandOf(command: Command, args: Args): Command | null {
  if (command.kind === "data" || !CONTAINERS.has(command.name)) return null;
  return LATER.get(`${command.name}|${word(args[0]).toLowerCase()}`) ?? null;
}
