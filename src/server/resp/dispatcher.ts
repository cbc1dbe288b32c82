/**
 * Decides what becomes of a client's next command: it is refused, redirected or queued for EXEC, or it begins, once its
 * database, its cursor and the commands before it allow that.
 */
import { Failure } from "../../core/reply.ts";
import { admitsArguments } from "../../data/engine/arguments/arguments.ts";
import type { Args } from "../../data/engine/contract.ts";
import { wrongArity } from "../../data/engine/failures.ts";
import { crossSlotOfCommand } from "./cluster/cross-slot.ts";
import { redirection } from "./cluster/redirect.ts";
import { fullName } from "./command-facts.ts";
import {
  crossesDatabases,
  hasDatabase,
  type Missing,
  missingDatabases,
  openDatabases,
  placeIn,
  readNothing,
} from "./databases.ts";
import { refuseIdleTime } from "./idle-time.ts";
import type { Intake } from "./intake.ts";
import { awaitsEarlier } from "./lanes.ts";
import type { Multi, MultiClient } from "./multi.ts";
import type { CommandOrder } from "./order.ts";
import { whileStarting } from "./passing-refusals.ts";
import type { Command } from "./session.ts";
import type { SlotQueue } from "./slot-queue.ts";
import { notForSubscribers } from "./subscriber.ts";

interface Client extends MultiClient {
  readonly order: CommandOrder;
  readonly isUpperCase: boolean;
  lastCommand: string;
  begin(command: Command, args: Args, bytes: number): void;
}

export class CommandDispatcher {
  readonly #client: Client;
  readonly #multi: Multi;
  readonly #intake: Intake;
  readonly #slots: SlotQueue;

  constructor(client: Client, multi: Multi, intake: Intake, slots: SlotQueue) {
    this.#client = client;
    this.#multi = multi;
    this.#intake = intake;
    this.#slots = slots;
  }

  /** `command` is a failure if the request names no valid command. */
  dispatch(command: Command | Failure, args: Args, bytes: number): void {
    const client = this.#client;
    this.#advanceReplyMode();
    client.tracker?.nextCommand();
    if (command instanceof Failure) {
      this.#multi.refuse(command);
      return;
    }
    if (!admitsArguments(command.arity, args.length)) {
      client.server.shared.monitoring.rejected(command.name);
      this.#multi.refuse(wrongArity(command.name));
      return;
    }
    const sent = args;
    const { database } = this.#multi;
    const isPlaced = database !== 0 || crossesDatabases(command);
    if (isPlaced) ({ command, args } = placeIn(client, database, command, args));
    const refusal = client.forbidden(command, args, database);
    if (refusal !== null) {
      client.server.shared.monitoring.rejected(command.name);
      const instead = this.#multi.queued < 0 ? whileStarting(command, refusal) : null;
      if (instead !== null) client.reply(instead);
      else if (this.#multi.queued >= 0 || !client.hangsUp(command, refusal)) this.#multi.refuse(refusal);
      return;
    }
    const notNow =
      (client.version === 2 && client.subscriber.count > 0 ? notForSubscribers(command) : null) ??
      (command.name === "object" ? refuseIdleTime(client.server.node, args) : null);
    if (notNow !== null) {
      this.#multi.refuse(notNow);
      return;
    }
    client.lastCommand = fullName(command, args);
    const isQueued = this.#multi.queued >= 0;
    const moved =
      redirection(client, command, args, database, isQueued) ??
      (isQueued ? null : crossSlotOfCommand(client, command, args, database));
    if (moved !== null) {
      this.#multi.refuse(moved);
      return;
    }
    client.server.shared.monitors.show(command, sent, client, database);
    const cursor = command.kind === "ordered" ? (command.cursor?.(args) ?? 0) : 0;
    if (cursor === 0 || client.server.shared.cursors.has(cursor))
      this.#runInDatabase(isPlaced, command, args, bytes);
    else this.#runOnceFetched(cursor, command, args, bytes);
  }

  #runOnceFetched(cursor: number, command: Command, args: Args, bytes: number): void {
    const resume = this.#intake.hold();
    this.#client.server.shared.cursors.fetch(cursor, () =>
      resume(() => this.#runInDatabase(true, command, args, bytes)),
    );
  }

  #runInDatabase(isPlaced: boolean, command: Command, args: Args, bytes: number): void {
    const missing = isPlaced ? missingDatabases(this.#client, this.#multi.database, { command, args }) : null;
    if (missing === null) this.#run(command, args, bytes);
    else {
      // A read that has to wait for its turn cannot be answered from what the catalog says now.
      const mustWait = command.kind === "data" && this.#slots.hasUnanswered;
      this.#runOnceOpen({ ...missing, creates: missing.creates || mustWait }, command, args, bytes);
    }
  }

  #runOnceOpen(missing: Missing, command: Command, args: Args, bytes: number): void {
    const client = this.#client;
    const resume = this.#intake.hold(bytes);
    const { node } = client.server;
    openDatabases(node, missing, (failure) =>
      resume(() => {
        // Until tracking watches a new database, every key that is read there is invalidated at once.
        if (missing.creates) client.server.shared.tracking.follow();
        const refusal = failure ?? client.forbidden(command, args, this.#multi.database);
        if (refusal !== null) this.#multi.refuse(refusal);
        else if (command.kind !== "data" || missing.creates || hasDatabase(node, missing.databases[0]!))
          this.#run(command, args, bytes);
        else {
          const reply = readNothing({ spec: command.spec, args });
          client.server.shared.monitoring.answered(command, args, 0, reply instanceof Failure, client);
          client.reply(reply);
        }
      }),
    );
  }

  #run(command: Command, args: Args, bytes: number): void {
    const client = this.#client;
    if (command.kind === "data" && command.spec.resolve !== undefined)
      args = command.spec.resolve(args, Date.now());
    if (this.#multi.queue(command, args, bytes)) return;
    if (command.kind === "data" || client.order.isIdle || !awaitsEarlier(command, args))
      client.begin(command, args, bytes);
    else this.#beginAfterEarlier(command, args, bytes);
  }

  #beginAfterEarlier(command: Command, args: Args, bytes: number): void {
    const client = this.#client;
    const resume = this.#intake.hold(bytes);
    client.order.afterEarlier(() => resume(() => client.begin(command, args, bytes)));
  }

  #advanceReplyMode(): void {
    const client = this.#client;
    if (client.replyMode === "skip-next") client.replyMode = "skip";
    else if (client.replyMode === "skip") client.replyMode = "on";
  }
}
