/**
 * Command metadata for the console's command line: help, whether a command writes, and whether it needs
 * confirmation.
 */
import { z } from "zod";
import type { Command } from "../../resp/session.ts";

export const manualEntry = z.strictObject({
  name: z.string().meta({ description: "In upper case, with the subcommand: `CONFIG GET`." }),
  syntax: z.string(),
  summary: z.string(),
  group: z.string(),
  effect: z.enum(["read", "write", "connection"]).meta({
    description: "`connection`: it needs a connection that lasts, and is refused here.",
  }),
  warning: z.string().nullable().meta({ description: "Why it has to be confirmed." }),
});

type Entry = z.infer<typeof manualEntry>;

const names = (list: string): ReadonlySet<string> => new Set(list.split(/\s+/));

const FOR_CONNECTIONS =
  names(`quit reset monitor readonly readwrite asking lock.keep client|setname client|setinfo
  client|reply client|no-evict client|no-touch client|tracking client|caching kvorum|consistency kvorum|ack kvorum|quorum
  kvorum|cluster kvorum|attach script|debug`);

/** Besides those flagged `readonly`. A command that is missing here counts as a write. */
const READS =
  names(`ping echo select time role wait waitaof sentinel info lastsave command cluster pubsub module|list acl
  client|id client|getname client|info client|list client|getredir client|trackinginfo config|get slowlog|get slowlog|len
  latency|latest latency|histogram latency|history latency|doctor kvorum|status kvorum|siblings kvorum|channels
  kvorum|explain kvorum|hsnapshot script|exists function|list function|dump function|stats`);

const WARNINGS: ReadonlyMap<string, string> = new Map([
  ["flushall", "It deletes every key of every keyspace."],
  ["flushdb", "It deletes every key of database 0, in all of its keyspaces."],
  ["swapdb", "It exchanges all keys of two databases."],
  ["keys", "It reads every key of the cluster. SCAN does so a page at a time."],
  ["debug", "It is meant for tests."],
  ["config|set", "It changes this node for all of its clients."],
  ["client|pause", "It holds back the commands of all Redis clients."],
  ["client|kill", "It disconnects other clients."],
  ["script|flush", "It removes the scripts of all clients."],
  ["function|flush", "It removes all libraries of functions."],
  ["function|delete", "It removes a library that clients may be calling."],
  ["function|restore", "It can replace libraries that clients are calling."],
  ["ledger.drop", "It deletes the ledger with its whole history."],
  ["queue.drain", "It deletes jobs of the queue."],
  ["xgroup|destroy", "It forgets what the group has read and not acknowledged."],
]);

function effectOf(command: Command, name: string): Entry["effect"] {
  if (command.kind === "data") return command.spec.access;
  if ((command.kind !== "immediate" && command.kind !== "ordered") || FOR_CONNECTIONS.has(name))
    return "connection";
  const reads = command.flags.includes("readonly") || READS.has(name) || READS.has(command.name);
  // Without a subcommand that it knows, a container only says so.
  const explains = name.endsWith("|help") || (command.subcommands !== undefined && name === command.name);
  return reads || explains ? "read" : "write";
}

/** `name` as `fullName` gives it. */
export function entryOf(command: Command, name: string): Entry {
  const [group, , summary] =
    command.kind === "data" ? command.spec.doc! : [command.group, null, command.summary];
  const own = (command.kind === "data" ? command.spec : command).syntax ?? "";
  const sub = command.subcommands?.get(name.slice(command.name.length + 1));
  return {
    name: name.replace("|", " ").toUpperCase(),
    syntax: sub === undefined ? own : `${sub.hasKey ? "key" : ""} ${sub.syntax ?? ""}`.trim(),
    summary: sub?.summary ?? summary,
    group,
    effect: effectOf(command, name),
    warning: WARNINGS.get(name) ?? null,
  };
}

/** Such a SELECT needs a connection that lasts: the next request is in database 0 again. */
export const selectsOtherDatabase = (name: string, words: readonly Uint8Array[]): boolean =>
  name === "SELECT" && words.length === 2 && Buffer.from(words[1]!).toString() !== "0";

export const manualOf = (commands: readonly Command[]): readonly Entry[] =>
  commands
    .flatMap((command) => [
      entryOf(command, command.name),
      ...[...(command.subcommands?.keys() ?? [])].map((sub) => entryOf(command, `${command.name}|${sub}`)),
    ])
    .sort((a, b) => (a.name < b.name ? -1 : 1));
