/**
 * The interfaces seen by commands that the RESP endpoint handles itself: the client's session and the server.
 */
import type { Role } from "../../api/users.ts";
import type { Databases } from "../../core/keys/databases.ts";
import type { Ack } from "../../core/replication/machine.ts";
import type { Consistency } from "../../core/replication/replications.ts";
import type { Failure, Reply } from "../../core/reply.ts";
import type { Logger } from "../../core/world.ts";
import type { Args } from "../../data/engine/contract.ts";
import type { DatabaseCall } from "../../data/engine/database-call.ts";
import type { CallOptions, KvorumNode } from "../../node/api.ts";
import type { Principal, Security } from "../security/security.ts";
import type { SessionCommandBase, DataCommand } from "./command-facts.ts";
import type { KeptLocks } from "./kept-locks.ts";
import type { RespOptions } from "../options/resp-limits.ts";
import type { RespStats, Traffic, EndpointInfo } from "./endpoint.ts";
import type { Recipient } from "./recipient.ts";
import type { Shared } from "./shared.ts";
import type { Tracker } from "./tracking/tracker.ts";
import type { Output } from "./writer.ts";

/**
 * Whether replies are sent: `skip-next` after CLIENT REPLY SKIP is read, `skip` for the following command.
 */
export type ReplyMode = "on" | "off" | "skip-next" | "skip";

/** One client, as session commands see it. */
export interface Session extends Recipient {
  /** Unique in the cluster. */
  readonly id: number;
  readonly server: ServerContext;
  /** host:port of the client, and of our end. */
  readonly peer: string;
  readonly local: string;
  /** The client's address without the port. */
  readonly address: string;
  /** Wall-clock milliseconds since 1970. */
  readonly connectedAt: number;
  readonly lastActiveAt: number;
  /** Whether a blocking command or CLIENT PAUSE holds it up. */
  readonly isBlocked: boolean;
  readonly lastCommand: string;
  /** Commands queued by MULTI; -1 outside of a transaction. */
  readonly queued: number;
  readonly watching: number;
  /** Bytes of requests that are not answered yet, and of replies that are not sent yet. */
  readonly inputBytes: number;
  readonly outputBytes: number;

  name: string;
  libraryName: string;
  libraryVersion: string;
  /** For the commands that are read from now on. */
  database: number;
  consistency: Consistency;
  /**
   * All of these carry the connection's positions, so that a sequential read also sees what preceded
   * `READONLY`.
   */
  readonly callOptions: Readonly<Record<Consistency | "pipelined", CallOptions>>;
  /** For calls in quorum keyspaces; null: what the keyspace says. */
  quorum: { readonly r: number; readonly w: number } | null;
  /** The acknowledgement level of writes, where configurable; null means the keyspace's default. */
  ack: Ack | null;
  replyMode: ReplyMode;
  /**
   * The keyspace whose slot map a cluster-aware client follows; null for a plain client, which is never
   * redirected.
   */
  cluster: string | null;
  /** The logged-in user. */
  principal: Principal | null;
  /** Makes the connection this user's. False: the user has too many, and nothing has changed. */
  logIn(principal: Principal): Promise<boolean>;
  /** Null while CLIENT TRACKING is off. */
  tracker: Tracker | null;

  /** RESET: clears login, transaction, watches, database, name, protocol, guarantees and redirects. */
  reset(): void;
  /** Sends what is owed, this command's reply included, and disconnects. Later commands are ignored. */
  closeAfterReply(): void;
  readonly keptLocks: KeptLocks;
  readonly blocked: { readonly waits: boolean; unblock(reply: Reply): boolean };
  /** Sends all pending replies, including this command's, then switches to the protocol of `src/api/wire`. */
  attach(): void;
}

export interface ServerContext {
  readonly node: KvorumNode;
  readonly endpoint: EndpointInfo;
  readonly log: Logger;
  readonly options: RespOptions;
  readonly stats: RespStats;
  readonly clients: ReadonlyMap<number, Session>;
  readonly commands: CommandCatalog;
  readonly security: Security;
  readonly shared: Shared;
  /** Wall-clock milliseconds since 1970. */
  readonly startedAt: number;
  readonly port: number;
  /** Per second, measured over the last few seconds. */
  readonly rates: Traffic;
}

/** Answered at once, whatever is under way. `multi`: what it does between MULTI and EXEC. */
export interface ImmediateCommand extends SessionCommandBase {
  readonly kind: "immediate";
  readonly multi: "queue" | "now" | "refuse";
  /** Its subcommands that cannot reply at once. The connection dispatches them instead of `run`. */
  readonly deferred?: ReadonlyMap<string, Command>;
  run(session: Session, args: Args): Reply;
}

/** Starts when the session's earlier commands are answered, and holds up the later ones. */
export interface OrderedCommand extends SessionCommandBase {
  readonly kind: "ordered";
  /** Position in `args` of the one key that it reads. */
  readonly key?: number;
  /** The role required on that key, if reading is not enough. */
  readonly keyRole?: Role;
  /** Where the keys stand that it reads, when that depends on the arguments. */
  keysRead?(args: Args): readonly number[];
  /** The cursor of the scan that it continues; 0 if there is none. */
  cursor?(args: Args): number;
  /** A role that it needs in all keyspaces of its `databases`, or else of database 0. */
  readonly everywhere?: Role;
  /** The databases that it concerns as a whole, if it is sent in `database`. */
  databases?(args: Args, database: number): readonly number[];
  /** For a subcommand that otherwise replies at once: whether it has to be ordered with these arguments. */
  takes?(args: Args): boolean;
  /** It may be part of MULTI, and then runs once the transaction has committed. */
  readonly afterCommit?: true;
  /** What it publishes. A transaction takes that into its commit, where the shard allows. */
  asMessage?(args: Args): readonly [channel: Uint8Array, message: Uint8Array];
  /** It may be part of MULTI, and then runs before the commit, even if that fails. */
  readonly beforeCommit?: true;
  /** A read that may come before or after all writes of a MULTI. It runs just before or after the commit. */
  readonly besideCommit?: true;
  /** Translates the command into one call, such as a read of its key, which allows it in MULTI. */
  asRead?(session: Session, args: Args, database: number): TranslatedRead | Failure;
  /** `database`: the one that it was sent in. A later SELECT may have changed the session's. */
  run(session: Session, args: Args, done: (reply: Reply) => void, database: number): void;
}

export interface TranslatedRead {
  readonly call: DatabaseCall;
  /** What the client is told for the call's reply. */
  answer(reply: Reply): Reply;
}

/** AUTH and HELLO. May reply asynchronously; later commands wait until then. Not allowed in MULTI. */
export interface LoginCommand extends SessionCommandBase {
  readonly kind: "login";
  run(session: Session, args: Args, done: (reply: Reply) => void): void;
}

/**
 * SUBSCRIBE and related commands. As with a login, later commands wait for the reply. Not allowed in MULTI.
 */
export interface SubscriptionCommand extends SessionCommandBase {
  readonly kind: "subscription";
  run(session: Session, args: Args, done: (reply: Output) => void): void;
}

/** MULTI and its family: the connection's own. */
export interface TransactionCommand extends SessionCommandBase {
  readonly kind: "transaction";
}

export type SessionCommand =
  | ImmediateCommand
  | OrderedCommand
  | LoginCommand
  | SubscriptionCommand
  | TransactionCommand;

export type Command = SessionCommand | DataCommand;

/** Where the keys of a command are that was sent in `database`. */
export const databasesOfKeys = (command: Command, database: number): Databases =>
  command.kind === "data" ? (command.keysIn ?? database) : database;

export const dataCall = (command: DataCommand, args: Args, database: number): DatabaseCall => ({
  spec: command.spec,
  args,
  database: databasesOfKeys(command, database),
});

/** The positions in `args` of a command's keys. */
export function keyPositions(command: Command, args: Args): readonly number[] {
  if (command.kind === "data") return command.spec.keys(args);
  if (command.name === "watch") return [...args.keys()];
  if (command.kind !== "ordered") return [];
  return command.key === undefined ? (command.keysRead?.(args) ?? []) : [command.key];
}

export interface CommandCatalog {
  /** By name in any case; undefined when there is none. */
  named(name: string): Command | undefined;
  readonly all: readonly Command[];
}
