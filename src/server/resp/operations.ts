/** In-flight commands: what each kind does once the connection's ordering lets it start. */
import { performance } from "node:perf_hooks";
import { keyGroupOf } from "../../core/placement/hash-slot.ts";
import type { Consistency } from "../../core/replication/replications.ts";
import { Failure, flattened, OK, type Reply } from "../../core/reply.ts";
import type { Args, CommandSpec } from "../../data/engine/contract.ts";
import { type DatabaseCall, databaseKeysOf, databaseOfCall } from "../../data/engine/database-call.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { routingKeyOf } from "../../data/engine/state/scope.ts";
import { lacksCode } from "../../data/scripts/commands.ts";
import type { CallOptions, ReplyCallback } from "../../node/api.ts";
import { ELSEWHERE } from "../../node/requests/read-order.ts";
import { carriesValues } from "../../node/calls/key-groups.ts";
import type { DataCommand } from "./command-facts.ts";
import { PUBLICATIONS, type Route, routeOf, type Sender } from "./lanes.ts";
import { type CommandOrder, PipelinedCommand } from "./order.ts";
import { publishes } from "./passing-refusals.ts";
import type { Member, Runs } from "./runs.ts";
import type { ScriptCalls } from "./script-calls.ts";
import { callOptionsFor, callOptionsOf, forScripts } from "./session/call-options.ts";
import {
  type Command,
  type OrderedCommand,
  type ServerContext,
  type Session,
  type TransactionCommand,
  dataCall,
} from "./session.ts";
import type { Slot } from "./slots.ts";
import type { Dismissible } from "./stranded.ts";
import type { Transaction, WatchedKeys } from "./transaction.ts";
import { type RespVersion } from "./writer.ts";

/** The connection, as its operations see it. */
export interface OperationClient extends Session, Dismissible {
  readonly server: OperationServer;
  readonly blocked: Blocked;
  readonly order: Pick<CommandOrder, "waiting">;
  readonly runs: Runs;
  /** For how many more replies it has memory. */
  readonly roomForReplies: number;
  readonly scriptCalls: ScriptCalls;
  readonly isDismissed: boolean;
  /** Why its user may not run this command now, or null. */
  forbidden(command: Command, args: Args, database: number): Failure | null;
  /** Holds back the commands that are read from now on, until the returned function is called. */
  hold(): (first?: () => void) => void;
  /** Launches an operation that is no longer blocked by earlier ones. */
  launch(operation: RunningCommand): void;
  /** The reply of an operation; later ones of the same operation are ignored. */
  answer(operation: RunningCommand, reply: Reply): void;
  /** Neither this operation nor any behind it is answered, and none of these starts. */
  cutOffAt(operation: RunningCommand): void;
  /** True: the client is being disconnected, and must not get this reply. */
  hangsUp(command: Command, reply: Reply): boolean;
}

interface OperationServer extends ServerContext {
  /** Reads a key's version. */
  readonly probe: DataCommand;
}

export const NO_ARGS: Args = [];

/** Also within one shard, such a command takes the way of a transaction if its keys are of several key groups. */
function runsApart({ server: { node } }: OperationClient, call: DatabaseCall): boolean {
  if (!carriesValues(call.spec)) return false;
  const keys = databaseKeysOf(call).filter(
    ({ key, database }) => node.keyspaceSpec(key, database)?.hasKeyGroups,
  );
  return new Set(keys.map(({ key }) => keyGroupOf(key))).size > 1;
}

export abstract class RunningCommand extends PipelinedCommand implements Slot, Sender {
  readonly connection: OperationClient;
  readonly version: RespVersion;
  readonly silent: boolean;
  readonly command: Command;
  readonly isClusterAware: boolean;
  readonly isTracked: boolean;
  readonly consistency: Consistency;
  /** The one that it was sent in. A later SELECT may have changed the connection's. */
  readonly database: number;
  /** Empty once it is answered. */
  args: Args;
  bytes: number;
  /** When its turn came, by `performance.now`. */
  startedAt = 0;
  /** Owned by `Window`. */
  position = 0;
  nextSlot: Slot | undefined;
  answered = false;
  reply: Reply = null;
  /** Set if it was sent, or given up, along with an earlier command. Without a reply it was not done. */
  sentAhead: { readonly reply: Reply | undefined } | null = null;

  constructor(connection: OperationClient, command: Command, args: Args, bytes: number) {
    super();
    this.connection = connection;
    this.command = command;
    this.database = connection.database;
    this.args = args;
    this.version = connection.version;
    this.silent = connection.replyMode !== "on";
    this.bytes = bytes;
    this.isClusterAware = connection.cluster !== null;
    this.isTracked = connection.tracker !== null;
    this.consistency = callOptionsOf(connection).consistency ?? "linearizable";
  }

  findRoute(): Route | null {
    return null;
  }

  protected abstract execute(): void;

  /** Commands that wait for each other would time out one by one, and keep a dismissed client for minutes. */
  protected refuse(): void {
    this.connection.answer(this, failureReply("no-leader", "This node was cut off from the others."));
  }

  /** The commands on data that it consists of. */
  calls(): readonly DatabaseCall[] {
    return this.command.kind === "data" ? [dataCall(this.command, this.args, this.database)] : [];
  }

  start(): void {
    this.connection.launch(this);
  }

  run(): void {
    this.startedAt = performance.now();
    try {
      if (this.sentAhead?.reply !== undefined) this.connection.answer(this, this.sentAhead.reply);
      else if (this.connection.isDismissed) this.refuse();
      else this.execute();
    } catch (error) {
      this.connection.server.log.error({ error: String(error) }, "internal error in a command");
      this.connection.answer(this, new Failure("ERR internal error; the node's log has the details"));
    }
  }
}

export class DataOperation extends RunningCommand implements Member {
  readonly #command: DataCommand;
  readonly options: CallOptions;
  isSingle = false;
  /** The commands that it takes along, itself included. */
  #run: readonly DataOperation[] | null = null;

  constructor(connection: OperationClient, command: DataCommand, args: Args, bytes: number) {
    super(connection, command, args, bytes);
    this.#command = command;
    this.options = callOptionsFor(connection, this.call);
  }

  get call(): DatabaseCall {
    return dataCall(this.#command, this.args, this.database);
  }

  override findRoute(): Route | null {
    const { call, connection } = this;
    if (this.sentAhead?.reply !== undefined || runsApart(connection, call)) return null;
    return routeOf(connection.server.node, databaseKeysOf(call), call.spec.access, this);
  }

  override gathers(): boolean {
    const { order, runs } = this.connection;
    if (order.waiting(1) === undefined) return false;
    const waiting = (others: number): DataOperation | null => {
      const next = order.waiting(others);
      return next instanceof DataOperation && next.sentAhead?.reply === undefined ? next : null;
    };
    this.#run = runs.gather(waiting, this.connection.roomForReplies);
    return this.#run !== null;
  }

  protected execute(): void {
    const { call, traffic, options } = this;
    const { node } = this.connection.server;
    const done = (reply: Reply): void => this.connection.answer(this, this.#formed(reply));
    if (this.#run !== null) this.#executeRun(this.#run, done);
    else if (traffic === null) this.#executeAlone(done);
    else if (traffic.reads !== null) traffic.reads.add((answer) => this.#readInOrder(call, answer), done);
    else if (traffic.access === call.spec.access) node.execute(call, options, done);
    else
      node.transaction([call], [], this.connection.callOptions.linearizable, (replies) =>
        done(replies instanceof Failure ? replies : (replies as readonly Reply[])[0]!),
      );
  }

  #formed(reply: Reply): Reply {
    return this.#command.pairs && this.version === 2 ? flattened(reply) : reply;
  }

  #executeAlone(done: (reply: Reply) => void): void {
    const { call, options } = this;
    const { node } = this.connection.server;
    const isContainer = this.command.subcommands !== undefined;
    const anywhere = isContainer && call.spec.keys(call.args).length === 0 ? node.shards()[0] : undefined;
    if (anywhere === undefined) node.execute(call, options, done);
    else node.executeOn(anywhere.group, call, options, done);
  }

  #readInOrder(call: DatabaseCall, answer: ReplyCallback): void {
    const { server, callOptions } = this.connection;
    const { lane, count } = this.traffic!;
    server.node.execute(call, count > 1 ? callOptions.pipelined : this.options, (reply, seen) => {
      const hasMoved = server.node.groupOfKey(routingKeyOf(call), databaseOfCall(call)) !== lane;
      answer(reply, hasMoved ? ELSEWHERE : seen);
    });
  }

  #executeRun(run: readonly DataOperation[], done: (reply: Reply) => void): void {
    const { runs, server, callOptions } = this.connection;
    this.#run = null;
    runs.send(server.node, run, callOptions.linearizable, (replies) => {
      for (const [at, reply] of replies.entries()) run[at]!.sentAhead = { reply: run[at]!.#formed(reply) };
      if (replies.length > 0) done(replies[0]!);
      else this.#executeAlone(done);
    });
  }
}

export class ScriptOperation extends RunningCommand {
  readonly #isDirect: boolean;
  readonly isAlone: boolean;
  changedKeys: Args = NO_ARGS;
  readonly #spec: CommandSpec;
  readonly #options: CallOptions;

  constructor(connection: OperationClient, command: DataCommand, args: Args, bytes: number) {
    super(connection, command, args, bytes);
    const call = dataCall(command, args, this.database);
    const { scriptCalls, server, tracker } = connection;
    const options = scriptCalls.withInfo(
      connection,
      forScripts(connection, call, callOptionsFor(connection, call)),
    );
    // NOLOOP tells a script's changes from those of others only if nothing else runs on the connection.
    this.isAlone = tracker?.settings.flags.has("noloop") === true && command.spec.script !== undefined;
    this.#isDirect = scriptCalls.isDirect(server.node, call) && !this.isAlone;
    this.#spec = command.spec;
    this.#options = this.isAlone ? { ...options, onChanged: (keys) => (this.changedKeys = keys) } : options;
  }

  override findRoute(): Route | null {
    if (!this.#isDirect) return null;
    const { args, database } = this;
    const key = routingKeyOf({ spec: this.#spec, args });
    return routeOf(this.connection.server.node, [{ key, database }], "write", this);
  }

  protected execute(): void {
    const { connection, args, database } = this;
    connection.server.node.execute({ spec: this.#spec, args, database }, this.#options, (reply) => {
      if (lacksCode(reply)) connection.scriptCalls.forget();
      connection.answer(this, reply);
    });
  }
}

const isCancellation = (reply: Reply): boolean => reply instanceof Failure && reply.code === "closing";

/** The command for which a connection waits; there is at most one, as it holds up all others. */
export class Blocked {
  #cancel: (() => void) | null = null;
  #stopped = false;
  #clientLeft = false;
  #unblockedWith: Reply | undefined;

  get waits(): boolean {
    return this.#cancel !== null;
  }

  set(cancel: () => void): void {
    this.#cancel = cancel;
    if (this.#stopped) cancel();
  }

  /** Ends the wait with this reply. False: there is none to end. */
  unblock(reply: Reply): boolean {
    if (this.#cancel === null || this.#unblockedWith !== undefined) return false;
    this.#unblockedWith = reply;
    this.#cancel();
    return true;
  }

  /**
   * Maps the node's reply to the client's. An element popped meanwhile and not returned belongs to the
   * client.
   */
  end(reply: Reply): Reply {
    const instead = this.#unblockedWith;
    this.#cancel = null;
    this.#unblockedWith = undefined;
    return instead !== undefined && isCancellation(reply) ? instead : reply;
  }

  /**
   * Whether the wait ended without a result because the client left. Redis sends nothing then, and BullMQ
   * would log any reply.
   */
  isAbandoned(reply: Reply): boolean {
    return this.#clientLeft && isCancellation(reply);
  }

  onClientLeft(): void {
    this.#clientLeft = true;
    this.stop();
  }

  /** The connection is ending: nothing waits from now on. */
  stop(): void {
    this.#stopped = true;
    this.cancel();
  }

  cancel(): void {
    this.#cancel?.();
  }
}

export class OrderedOperation extends RunningCommand {
  readonly #command: OrderedCommand;

  constructor(connection: OperationClient, command: OrderedCommand, args: Args, bytes: number) {
    super(connection, command, args, bytes);
    this.#command = command;
  }

  override findRoute(): Route | null {
    return publishes(this.command) ? PUBLICATIONS : null;
  }

  protected execute(): void {
    this.#command.run(
      this.connection,
      this.args,
      (reply) =>
        this.connection.hangsUp(this.command, reply)
          ? this.connection.cutOffAt(this)
          : this.connection.answer(this, reply),
      this.database,
    );
  }
}

export class WatchOperation extends RunningCommand {
  readonly #watches: WatchedKeys;

  constructor(
    connection: OperationClient,
    command: TransactionCommand,
    watches: WatchedKeys,
    args: Args,
    bytes: number,
  ) {
    super(connection, command, args, bytes);
    this.#watches = watches;
  }

  protected execute(): void {
    const { node, probe } = this.connection.server;
    const { database } = this;
    let missing = this.args.length;
    let failure: Reply = OK;
    for (const key of this.args) {
      node.execute(
        { spec: probe.spec, args: [key], database },
        this.connection.callOptions.linearizable,
        (reply) => {
          if (typeof reply === "number") this.#watches.keys.push({ key, version: reply, database });
          else {
            this.#watches.failed = true;
            failure = reply;
          }
          if (--missing === 0) this.connection.answer(this, failure);
        },
      );
    }
    if (this.args.length === 0) this.connection.answer(this, OK);
  }
}

export class ExecOperation extends RunningCommand {
  onEnd: (() => void) | undefined;
  readonly #transaction: Transaction;
  readonly #options: CallOptions;
  readonly #watches: WatchedKeys;

  constructor(
    connection: OperationClient,
    command: TransactionCommand,
    transaction: Transaction,
    watches: WatchedKeys,
  ) {
    super(connection, command, NO_ARGS, transaction.bytes);
    this.#transaction = transaction;
    const options = transaction.options(connection);
    this.#options = transaction.hasSteps ? connection.scriptCalls.withInfo(connection, options) : options;
    this.#watches = watches;
  }

  /** Also one that only reads goes through the log. One with watched keys may be sent a second time. */
  override findRoute(): Route | null {
    const { connection } = this;
    const isApart = this.calls().some((call) => runsApart(connection, call));
    if (isApart || this.#transaction.hasSteps || this.#watches.names.size > 0) return null;
    return routeOf(connection.server.node, this.#transaction.keys(this.#watches), "write", this);
  }

  override calls(): readonly DatabaseCall[] {
    return this.#transaction.calls();
  }

  protected override refuse(): void {
    super.refuse();
    this.onEnd?.();
  }

  protected execute(): void {
    const { connection } = this;
    const { probe } = connection.server;
    this.#transaction.run(connection, this.#options, this.version, this.#watches, probe, (reply) => {
      if (Array.isArray(reply)) this.#transaction.count(connection.server.shared.monitoring, reply);
      connection.answer(this, reply);
      this.onEnd?.();
    });
  }
}
