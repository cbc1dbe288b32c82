/** What is known of a command without running it. Those that run on a session are in `session.ts`. */
import { binaryString } from "../../core/bytes.ts";
import type { Databases } from "../../core/keys/databases.ts";
import type { Args, CommandSpec, KeyFlags, SubcommandFacts } from "../../data/engine/contract.ts";

/** A command's description in COMMAND, COMMAND DOCS and HELP. */
export interface CommandManual {
  readonly group: string;
  readonly since: string;
  readonly summary: string;
}

export interface SessionCommandBase extends CommandManual {
  /** Lower case. */
  readonly name: string;
  /** As in Redis' COMMAND: counts the name; negative means "at least". */
  readonly arity: number;
  readonly flags: readonly string[];
  /** Its arguments, for help. */
  readonly syntax?: string;
  /** Default: `RO access`. */
  readonly keyFlags?: readonly KeyFlags[];
  /** By name. */
  readonly subcommands?: ReadonlyMap<string, SubcommandFacts>;
  /** For administrators of the cluster only: these subcommands, or all of it. */
  readonly admin?: true | ReadonlySet<string>;
}

export interface DataCommand {
  readonly kind: "data";
  readonly name: string;
  readonly arity: number;
  readonly spec: CommandSpec;
  /** May answer an array of pairs, which RESP2 shows as one flat array. */
  readonly pairs: boolean;
  /** Its first argument names what to do (OBJECT); without a key then any shard can answer. */
  readonly subcommands?: ReadonlyMap<string, SubcommandFacts>;
  /** Set by `placeIn` for one MOVE or COPY, whose keys need not be in the database that it was sent in. */
  readonly keysIn?: Databases;
}

interface SessionCommandFacts extends SessionCommandBase {
  readonly kind: "immediate" | "ordered" | "login" | "subscription" | "transaction";
  /** See `OrderedCommand`. */
  readonly key?: number;
}

export type CommandFacts = SessionCommandFacts | DataCommand;

/** The name that Redis shows for clients and in statistics, including any subcommand (`client|list`). */
export function fullName(command: CommandFacts, args: Args): string {
  if (command.subcommands === undefined || args[0] === undefined) return command.name;
  const subcommand = binaryString(args[0].subarray(0, MAX_SUBCOMMAND_LENGTH)).toLowerCase();
  return command.subcommands.has(subcommand) ? `${command.name}|${subcommand}` : command.name;
}

const MAX_SUBCOMMAND_LENGTH = 32;
