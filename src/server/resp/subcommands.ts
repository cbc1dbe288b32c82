/** Commands with subcommands, such as CLIENT: their dispatch and their HELP. */
import { type Reply, Status } from "../../core/reply.ts";
import { admitsArguments } from "../../data/engine/arguments/arguments.ts";
import type { Args, CommandSpec, SubcommandFacts } from "../../data/engine/contract.ts";
import { wrongArity } from "../../data/engine/failures.ts";
import { HELP, helpHeading } from "../../data/engine/subcommands.ts";
import type { Command, ImmediateCommand, OrderedCommand, Session } from "./session.ts";
import { word, unknownSubcommand } from "./values.ts";

interface Described {
  /** Counts the container's name and the subcommand's; negative means "at least". */
  readonly arity: number;
  /** How it is called, for HELP; then what it does. */
  readonly help: readonly [usage: string, effect: string];
  /** For administrators of the cluster only. */
  readonly admin?: true;
}

/** Replies at once. `args` are those after the subcommand's name, here and below. */
interface ImmediateSubcommand extends Described {
  run(session: Session, args: Args): Reply;
  /** Takes the place of `run` for the arguments that it `takes`. In MULTI it runs after the commit. */
  readonly ordered?: { takes(args: Args): boolean; readonly start: OrderedCommand["run"] };
}

/** Asks shards or other nodes. It is dispatched as an `OrderedCommand`. */
interface OrderedSubcommand
  extends Described, Pick<OrderedCommand, "everywhere" | "beforeCommit" | "afterCommit"> {
  readonly start: OrderedCommand["run"];
}

/** Runs where its key lives, with the roles and the ordering of any data command. */
interface DataSubcommand extends Described {
  readonly spec: CommandSpec;
}

export type Subcommand = ImmediateSubcommand | OrderedSubcommand | DataSubcommand;

type ContainerFacts = Pick<ImmediateCommand, "name" | "group" | "since" | "summary">;

/** A command whose first argument names what to do, such as CLIENT. HELP comes by itself. */
export function container(
  facts: ContainerFacts,
  subcommands: Readonly<Record<string, Subcommand>>,
): ImmediateCommand {
  const all: ReadonlyMap<string, Subcommand> = new Map(Object.entries(subcommands));
  const immediate = new Map<string, ImmediateSubcommand>();
  const deferred = new Map<string, Command>();
  for (const [name, subcommand] of all) {
    if ("run" in subcommand) immediate.set(name, subcommand);
    const command = asCommand({ ...facts, name: `${facts.name}|${name}` }, subcommand);
    if (command !== null) deferred.set(name, command);
  }
  return {
    ...facts,
    deferred,
    kind: "immediate",
    arity: -2,
    flags: ["noscript", "loading", "stale"],
    multi: "queue",
    subcommands: new Map<string, SubcommandFacts>([
      ...[...all].map(
        ([name, { arity, help }]) =>
          [name, { arity, summary: help[1], syntax: help[0].slice(name.length + 1) }] as const,
      ),
      ["help", HELP],
    ]),
    admin: new Set([...all].flatMap(([name, { admin }]) => (admin === true ? [name] : []))),
    run(session, args) {
      const name = word(args[0]).toLowerCase();
      if (name === "help") return help(facts.name, all);
      const subcommand = immediate.get(name);
      if (subcommand === undefined) return unknownSubcommand(facts.name, args[0]!);
      if (!admitsArguments(subcommand.arity, args.length)) return wrongArity(`${facts.name}|${name}`);
      return subcommand.run(session, args.slice(1));
    },
  };
}

function asCommand(facts: ContainerFacts, subcommand: Subcommand): Command | null {
  if ("run" in subcommand) {
    const { ordered, run: _run, ...described } = subcommand;
    if (ordered === undefined) return null;
    const command = asCommand(facts, { ...described, start: ordered.start, afterCommit: true });
    return { ...(command as OrderedCommand), takes: ordered.takes };
  }
  if ("spec" in subcommand) {
    const { spec } = subcommand;
    return { kind: "data", name: facts.name, arity: spec.arity, spec, pairs: false };
  }
  const { arity, admin, beforeCommit, afterCommit, start: run } = subcommand;
  const everywhere = admin === true ? "admin" : subcommand.everywhere;
  // As a command of its own, it does not count the container's name.
  return {
    ...facts,
    kind: "ordered",
    arity: arity - Math.sign(arity),
    flags: [],
    run,
    ...(everywhere && { everywhere }),
    ...(beforeCommit && { beforeCommit }),
    ...(afterCommit && { afterCommit }),
  };
}

/** Returns the asynchronous subcommand that the first argument names, if any. */
export function deferredSubcommand(command: Command, args: Args): Command | undefined {
  const found = command.kind === "immediate" ? command.deferred?.get(word(args[0]).toLowerCase()) : undefined;
  return found?.kind === "ordered" && found.takes?.(args.slice(1)) === false ? undefined : found;
}

function help(name: string, subcommands: ReadonlyMap<string, Subcommand>): Reply {
  const lines = [helpHeading(name)];
  for (const {
    help: [usage, effect],
  } of subcommands.values())
    lines.push(usage, ...effect.split("\n").map((line) => (line.startsWith(" ") ? line : `    ${line}`)));
  lines.push("HELP", `    ${HELP.summary}.`);
  return lines.map((line) => new Status(line));
}
