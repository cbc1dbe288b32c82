/** MULTI, EXEC, DISCARD and WATCH of one client. */
import { binaryString } from "../../core/bytes.ts";
import { Failure, OK, QUEUED, type Reply } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import { crossSlotOfTransaction } from "./cluster/cross-slot.ts";
import { redirection } from "./cluster/redirect.ts";
import { ExecOperation, type OperationClient, type RunningCommand, WatchOperation } from "./operations.ts";
import { mayWrite } from "./pause.ts";
import type { Command, ImmediateCommand, TransactionCommand } from "./session.ts";
import { EXECABORT, type QueuedCommand, Transaction, WatchedKeys } from "./transaction.ts";
import { chosenDatabase } from "./databases.ts";
import { Unconfirmed } from "../security/unconfirmed.ts";

export interface MultiClient extends OperationClient {
  lacksRoom(bytes: number): Failure | null;
  reply(reply: Reply): void;
  submit(operation: RunningCommand): void;
}

const NOT_IN_MULTI = new Failure("ERR Command not allowed inside a transaction");

/** UNWATCH as part of a transaction: EXEC has checked the watches by then, and forgets them anyway. */
const UNWATCH_WITHIN: ImmediateCommand = {
  kind: "immediate",
  name: "unwatch",
  arity: 1,
  flags: [],
  group: "transactions",
  since: "2.2.0",
  summary: "",
  multi: "queue",
  run: () => OK,
};

export class Multi {
  readonly #client: MultiClient;
  #transaction: Transaction | null = null;
  #watches = new WatchedKeys();
  #mayWrite = false;

  constructor(client: MultiClient) {
    this.#client = client;
  }

  /** -1 outside a transaction. */
  get queued(): number {
    return this.#transaction?.length ?? -1;
  }

  /** Where the next command runs: a queued SELECT applies to the commands behind it. */
  get database(): number {
    return this.#transaction?.database ?? this.#client.database;
  }

  get watching(): number {
    return this.#watches.names.size;
  }

  /** Whether a queued command may write. */
  get mayWrite(): boolean {
    return this.#mayWrite;
  }

  get bytes(): number {
    return (this.#transaction?.bytes ?? 0) + this.#watches.bytes;
  }

  reset(): void {
    this.#transaction = null;
    this.#mayWrite = false;
    this.#watches = new WatchedKeys();
  }

  /** Rejects a command before it starts, which also fails the transaction that it belongs to. */
  refuse(failure: Failure): void {
    if (this.#transaction !== null) this.#transaction.failed = true;
    if (failure instanceof Unconfirmed) {
      const resume = this.#client.hold();
      failure.confirm(this.#client.server.node, (refusal) => resume(() => this.#client.reply(refusal)));
    } else this.#client.reply(failure);
  }

  /** False: the command is to be run now. */
  queue(command: Command, args: Args, bytes: number): boolean {
    const transaction = this.#transaction;
    if (transaction === null) return false;
    switch (command.kind) {
      case "transaction":
        return false;
      case "ordered": {
        const message = command.asMessage?.(args);
        const refusal =
          message === undefined
            ? this.#flushRefusal(command, args, transaction.database)
            : this.#client.server.node.channels.refuseMessage(...message);
        if (refusal !== null) {
          this.refuse(refusal);
          return true;
        }
        if (command.beforeCommit) this.#client.scriptCalls.forget();
        if (
          command.beforeCommit ||
          command.afterCommit ||
          command.besideCommit ||
          command.asRead !== undefined
        )
          return this.#enqueue(transaction, command, args, bytes);
        this.refuse(
          new Failure(`ERR ${command.name.toUpperCase()} cannot be part of a transaction in Kvorum`),
        );
        return true;
      }
      case "login":
      case "subscription":
        this.refuse(NOT_IN_MULTI);
        return true;
      case "immediate":
        if (command.multi === "now") return false;
        if (command.multi === "refuse") {
          this.refuse(NOT_IN_MULTI);
          return true;
        }
        if (command.name === "select") {
          const database = chosenDatabase(this.#client, args);
          if (typeof database === "number") transaction.database = database;
        }
        return this.#enqueue(transaction, command, args, bytes);
      case "data": {
        // A subcommand that does not exist, or is called wrongly, is refused like a command.
        const refusal = command.subcommands !== undefined ? (command.spec.validate?.(args) ?? null) : null;
        if (refusal === null) return this.#enqueue(transaction, command, args, bytes);
        this.refuse(refusal);
        return true;
      }
    }
  }

  /** The other commands must not run without a flush or a swap that Redis would have done. */
  #flushRefusal(command: Command, args: Args, database: number): Failure | null {
    if (command.kind !== "ordered" || command.everywhere === undefined) return null;
    const call = command.asRead?.(this.#client, args, database);
    return call instanceof Failure && call.code !== null ? call : null;
  }

  #enqueue(transaction: Transaction, command: QueuedCommand, args: Args, bytes: number): true {
    const limit = this.#client.server.options.maxCommandBytes;
    const refusal =
      transaction.bytes + bytes > limit
        ? new Failure(`ERR the transaction is over the limit of ${limit} bytes`)
        : this.#client.lacksRoom(transaction.bytes + bytes);
    if (refusal !== null) this.refuse(refusal);
    else {
      // Do not spend memory on a transaction that has already failed.
      if (!transaction.failed) transaction.queue(command, args, bytes);
      this.#mayWrite ||= mayWrite(command);
      this.#client.reply(QUEUED);
    }
    return true;
  }

  run(command: TransactionCommand, args: Args, bytes: number): void {
    const transaction = this.#transaction;
    if (command.name !== "exec" && command.name !== "watch")
      this.#client.server.shared.monitoring.called(command.name, false);
    switch (command.name) {
      case "multi":
        if (transaction !== null) {
          this.#client.reply(new Failure("ERR MULTI calls can not be nested"));
          return;
        }
        this.#transaction = new Transaction(this.#client.database);
        this.#client.reply(OK);
        return;
      case "discard":
        if (transaction === null) {
          this.#client.reply(new Failure("ERR DISCARD without MULTI"));
          return;
        }
        this.reset();
        this.#client.reply(OK);
        return;
      case "exec":
        this.#exec(command, transaction);
        return;
      case "watch":
        this.#watch(command, transaction, args, bytes);
        return;
      case "unwatch":
        if (transaction === null) {
          this.#watches = new WatchedKeys();
          this.#client.reply(OK);
        } else this.#enqueue(transaction, UNWATCH_WITHIN, args, bytes);
    }
  }

  #exec(command: TransactionCommand, transaction: Transaction | null): void {
    if (transaction === null) {
      this.#client.reply(new Failure("ERR EXEC without MULTI"));
      return;
    }
    const watches = this.#watches;
    this.reset();
    if (transaction.failed) {
      this.#client.reply(EXECABORT);
      return;
    }
    // The user's roles or the leader may have changed since the commands were queued.
    const refusal =
      transaction.refusal(
        (command, args, database) =>
          this.#client.forbidden(command, args, database) ??
          this.#flushRefusal(command, args, database) ??
          redirection(this.#client, command, args, database, true),
      ) ?? crossSlotOfTransaction(this.#client, transaction, watches);
    if (refusal !== null) {
      this.#client.reply(refusal);
      return;
    }
    const operation = new ExecOperation(this.#client, command, transaction, watches);
    transaction.settle(this.#client);
    if (transaction.changesSession) operation.onEnd = this.#client.hold();
    this.#client.submit(operation);
  }

  #watch(command: TransactionCommand, transaction: Transaction | null, args: Args, bytes: number): void {
    if (transaction !== null) {
      this.#client.reply(new Failure("ERR WATCH inside MULTI is not allowed"));
      return;
    }
    const watches = this.#watches;
    const limit = this.#client.server.options.maxCommandBytes;
    if (watches.bytes + bytes > limit) {
      watches.failed = true;
      this.#client.reply(new Failure(`ERR the watched keys are over the limit of ${limit} bytes`));
      return;
    }
    const { database } = this;
    const fresh = args.filter((key) => {
      const name = `${database} ${binaryString(key)}`;
      if (watches.names.has(name)) return false;
      watches.names.set(name, { key, database });
      watches.owners.set(key, this.#client.server.node.catalog.ownerOf(key, database));
      return true;
    });
    watches.bytes += bytes;
    this.#client.submit(new WatchOperation(this.#client, command, watches, fresh, bytes));
  }
}
