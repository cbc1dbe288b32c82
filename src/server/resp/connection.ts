/**
 * One RESP client connection.
 *
 *   socket -> parser -> intake -> dispatcher -> slot ............. in the order of the requests
 *                                       |          ^
 *                                       v          | reply
 *                                     order -> node, or answered here
 *   socket <- writer <- slots that are answered, from the front, one write a turn
 *
 * Reading pauses while too much is unanswered or unsent, and resumes when half of that has drained. A client
 * over a hard limit is disconnected.
 */
import { performance } from "node:perf_hooks";
import type { Ack } from "../../core/replication/machine.ts";
import type { Consistency } from "../../core/replication/replications.ts";
import type { Socket } from "node:net";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import { readInto } from "../../io/transport/frugal-socket.ts";
import type { Access as Rights } from "../security/access.ts";
import type { Principal } from "../security/security.ts";
import { ARGUMENT_OVERHEAD, MANY_VALUES, MAX_VALUES } from "../options/heap.ts";
import { refusalOf } from "./authorise.ts";
import { BlockingOperation } from "./blocking-operation.ts";
import type { DataCommand } from "./command-facts.ts";
import type { CommandTable } from "./command-table.ts";
import { CommandDispatcher } from "./dispatcher.ts";
import { Intake } from "./intake.ts";
import { KeptLocks } from "./kept-locks.ts";
import { Multi, type MultiClient } from "./multi.ts";
import {
  Blocked,
  DataOperation,
  NO_ARGS,
  OrderedOperation,
  type RunningCommand,
  ScriptOperation,
} from "./operations.ts";
import { CommandOrder } from "./order.ts";
import { FramingError, RequestParser } from "./parser.ts";
import { reasonToHangUp } from "./passing-refusals.ts";
import { Runs } from "./runs.ts";
import type { Recipient } from "./recipient.ts";
import type { Command, LoginCommand, ReplyMode, ServerContext, SubscriptionCommand } from "./session.ts";
import { deferredSubcommand } from "./subcommands.ts";
import { Subscriber } from "./subscriber.ts";
import { Answer, LaterSlot, Marker, type Slot } from "./slots.ts";
import { SlotQueue } from "./slot-queue.ts";
import type { Tracker } from "./tracking/tracker.ts";
import { Window } from "./window.ts";
import type { AttachedPeer } from "../wire/attached-client.ts";
import {
  ONE_PART_BYTES,
  type Output,
  Pushes,
  type ReplyWriter,
  type RespVersion,
  replyBytes,
} from "./writer.ts";
import { ScriptCalls } from "./script-calls.ts";
import { runsAsScript } from "../../data/engine/state/scope.ts";
import { DirectWriter } from "../../api/socket/direct-writer.ts";
import { ClientLimits } from "./client-limits.ts";
import { optionsByConsistency } from "./session/call-options.ts";
import { closeLingering } from "./stranded.ts";
import { SeenPositions } from "../../node/requests/seen-positions.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { unknownCommand } from "./values.ts";
import { Unconfirmed } from "../security/unconfirmed.ts";
import type { UserQuota } from "../security/quotas.ts";
import type { Throttle } from "../security/throttle.ts";
import { SubscriberAccess } from "./subscriber-access.ts";
import { SubscriberOutput } from "./subscriber-output.ts";
import { Span } from "./message-runs.ts";
import { giveUpBehind } from "./silent-shards.ts";
import { asTryAgain } from "./try-again.ts";
import { LARGE_UPLOAD_BYTES, type UploadTurn } from "../listeners/upload-turns.ts";

/** What a connection needs from its server beyond what commands may see. */
export interface ConnectionHost extends ServerContext {
  readonly commands: CommandTable;
  /** Reads a key's version. */
  readonly probe: DataCommand;
  /** Shared by all connections, so each must take its output before another one writes. */
  readonly writer: ReplyWriter;
  /** Asks for one `flush` at the end of this turn. */
  scheduleFlush(connection: RespConnection): void;
  /** Called when the buffers of all clients together exceed their limit. */
  relieve(): void;
  closed(connection: RespConnection): void;
  /** Hands the socket over to the typed protocol. `closed` has already been called. */
  attach(socket: Socket, peer: AttachedPeer): void;
}

/** The bytes per socket write, and the most that may be buffered in the socket before the next write. */
const WRITE_BYTES = 512 * 1024;

const LOWER_CASE_A = 0x61;

/** The errors with which a command's deadline passes. */
const STALLS: ReadonlySet<Failure["code"]> = new Set([
  "timeout",
  "no-leader",
  "unknown",
  "behind",
  "contended",
]);

export class RespConnection implements MultiClient {
  readonly id: number;
  readonly server: ConnectionHost;
  readonly peer: string;
  readonly local: string;
  readonly address: string;
  readonly connectedAt = Date.now();
  lastActiveAt = this.connectedAt;
  name = "";
  libraryName = "";
  libraryVersion = "";
  version: RespVersion = 2;
  database = 0;
  consistency: Consistency = "linearizable";
  callOptions = optionsByConsistency(new SeenPositions());
  quorum: { readonly r: number; readonly w: number } | null = null;
  ack: Ack | null = null;
  replyMode: ReplyMode = "on";
  cluster: string | null;
  principal: Principal | null = null;
  /** The quota of the last user who logged in. RESET keeps it, or it would be a way around the limits. */
  quota: UserQuota | undefined = undefined;
  tracker: Tracker | null = null;
  isDismissed = false;

  readonly subscriber: Subscriber;
  readonly subscriberAccess: SubscriberAccess = new SubscriberAccess(this);
  readonly subscriberOutput: SubscriberOutput;
  readonly scriptCalls = new ScriptCalls();
  readonly blocked = new Blocked();
  readonly keptLocks: KeptLocks;

  readonly #socket: Socket;
  readonly #output: DirectWriter;
  readonly #limits: ClientLimits;
  readonly #writer: ReplyWriter;
  readonly #parser: RequestParser;
  readonly #intake: Intake;
  readonly order: CommandOrder;
  readonly runs = new Runs();
  readonly #multi: Multi = new Multi(this);
  readonly #dispatcher: CommandDispatcher;
  readonly #window: Window;
  /** Whether the client writes command names in upper case. */
  isUpperCase = false;
  lastCommand = "NULL";

  readonly #slots = new SlotQueue();
  /** Where the next part of the oldest reply begins; 0: nothing of it was written. */
  #part = 0;
  #inputBytes = 0;
  #replyBytes = 0;
  /** This connection's contribution to the server's total of buffered bytes. */
  #reportedBytes = 0;
  #upload: UploadTurn | null = null;

  #flushScheduled = false;
  #paused = false;
  /** Nothing more is read as RESP; the socket is handed over once all replies are sent. */
  #attaching = false;
  /** Nothing more will be read; the socket closes once all replies are sent. */
  #ending = false;
  #closed = false;
  readonly #onSocketClose = (): void => this.#onClose();

  constructor(id: number, socket: Socket, server: ConnectionHost, writer = server.writer) {
    this.id = id;
    this.server = server;
    this.cluster = server.endpoint.keyspace;
    this.#socket = socket;
    this.#output = new DirectWriter(socket);
    this.#limits = new ClientLimits(server.options);
    this.#writer = writer;
    this.address = socket.remoteAddress ?? "?";
    this.peer = `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? 0}`;
    this.local = `${socket.localAddress ?? "?"}:${socket.localPort ?? 0}`;
    this.#parser = new RequestParser(this.#limits, this);
    this.#intake = new Intake(this, server.shared.pause);
    this.#dispatcher = new CommandDispatcher(this, this.#multi, this.#intake, this.#slots);
    this.subscriberOutput = new SubscriberOutput(this, socket, this.#slots);
    this.subscriber = new Subscriber(server.node.channels, this.subscriberOutput, (why) => this.dismiss(why));
    this.keptLocks = new KeptLocks(server.node);
    this.#window = new Window(server.options.maxPipelinedBytes, () => this.outputBytes, server.shared.load);
    this.order = new CommandOrder(this.#window);
    socket.on("data", (chunk: Buffer) => this.#onData(chunk));
    readInto(socket, () => this.#parser.room);
    // Flush even if no reply is ready: the drained bytes make room for waiting commands.
    socket.on("drain", () => this.flush());
    socket.on("end", () => this.#onEnd());
    socket.on("error", (error) => {
      server.log.debug({ client: this.peer, error: error.message }, "a client's connection broke");
    });
    socket.on("close", this.#onSocketClose);
  }

  /** Whether no replies are pending and the client waits for nothing. */
  get idle(): boolean {
    return (
      this.#slots.length === 0 &&
      !this.#intake.isHolding &&
      this.subscriber.count + this.keptLocks.count === 0 &&
      !this.server.shared.monitors.sessions.has(this)
    );
  }

  get access(): Rights | null {
    return this.server.security.access(this.principal, this.address);
  }

  get isLeaving(): boolean {
    return this.#ending;
  }

  get isBlocked(): boolean {
    return this.blocked.waits || this.#intake.isPaused;
  }

  get queued(): number {
    return this.#multi.queued;
  }

  get transactionMayWrite(): boolean {
    return this.#multi.mayWrite;
  }

  get throttle(): Throttle | null {
    return this.quota?.throttle.isActive === true ? this.quota.throttle : null;
  }

  get watching(): number {
    return this.#multi.watching;
  }

  get inputBytes(): number {
    return this.#inputBytes + this.#intake.bytes + this.#parser.buffered;
  }

  get outputBytes(): number {
    return this.#replyBytes + this.subscriberOutput.queuedBytes + this.#socket.writableLength;
  }

  get roomForReplies(): number {
    return this.#window.room;
  }

  async logIn(principal: Principal): Promise<boolean> {
    const quota = this.server.security.quotaOf(principal);
    if ((await quota?.logIn(this.#socket)) === false) return false;
    if (quota !== this.quota) this.quota?.release(this.#socket);
    this.quota = quota;
    this.principal = principal;
    return true;
  }

  reset(): void {
    this.server.shared.monitors.sessions.delete(this);
    this.tracker?.stop();
    this.keptLocks.releaseAll();
    this.subscriber.clear();
    this.#multi.reset();
    this.name = "";
    this.version = 2;
    this.database = 0;
    this.consistency = "linearizable";
    this.quorum = null;
    this.ack = null;
    this.replyMode = "on";
    this.cluster = this.server.endpoint.keyspace;
    this.principal = null;
  }

  closeAfterReply(): void {
    this.#ending = true;
    this.#intake.isQuitting = true;
    this.#parser.stop();
    this.#scheduleFlush();
  }

  dismiss(reason: string): void {
    if (this.isDismissed || this.#closed) return;
    this.server.log.warn({ client: this.peer, name: this.name, reason }, "disconnected a client");
    this.isDismissed = true;
    this.closeAfterReply();
    this.blocked.stop();
  }

  attach(): void {
    this.tracker?.stop();
    this.subscriber.clear();
    this.#attaching = true;
    this.closeAfterReply();
  }

  kill(reason: string): void {
    if (this.#closed) return;
    this.server.log.warn({ client: this.peer, name: this.name, reason }, "disconnected a client");
    this.#socket.destroy();
    this.#onClose();
  }

  onCommand(source: Uint8Array, nameStart: number, nameEnd: number, args: Uint8Array[], bytes: number): void {
    const { server } = this;
    server.stats.commands++;
    this.isUpperCase = source[nameStart]! < LOWER_CASE_A;
    const command = server.commands.find(source, nameStart, nameEnd);
    if (command === undefined) {
      this.#intake.take(unknownCommand(source.subarray(nameStart, nameEnd), args), args, bytes);
      return;
    }
    const subcommand = deferredSubcommand(command, args);
    if (subcommand === undefined) this.#intake.take(command, args, bytes);
    else this.#intake.take(subcommand, args.slice(1), bytes);
  }

  /** Its own earlier commands do not count, since reading pauses for those. */
  lacksRoom(bytes: number): Failure | null {
    const ofOthers = this.server.stats.bufferedBytes - this.#reportedBytes;
    const isLarge = (size: number): boolean => size >= MANY_VALUES * ARGUMENT_OVERHEAD;
    return isLarge(bytes) && isLarge(ofOthers) && ofOthers + bytes > MAX_VALUES * ARGUMENT_OVERHEAD
      ? failureReply(
          "overloaded",
          "The large commands of other clients leave no room for this one on the node's heap.",
        )
      : null;
  }

  onOversized(reason: string | Failure): void {
    this.server.stats.commands++;
    this.throttle?.charge(0, this.#limits.maxBulkBytes);
    this.#intake.take(reason instanceof Failure ? reason : new Failure(`ERR ${reason}`), NO_ARGS, 0);
  }

  dispatch(command: Command | Failure, args: Args, bytes: number): void {
    this.#dispatcher.dispatch(command, args, bytes);
  }

  hold(): (first?: () => void) => void {
    return this.#intake.hold();
  }

  resumed(work: () => void): void {
    this.#guarded(work);
    if (this.#ending) this.#scheduleFlush();
    this.#settle();
  }

  begin(command: Command, args: Args, bytes: number): void {
    switch (command.kind) {
      case "data":
        if (command.name === "lock.release") this.keptLocks.forget(args, this.database);
        if (runsAsScript(command.spec, args)) this.submit(new ScriptOperation(this, command, args, bytes));
        else if ((command.spec.blocking?.(args, () => "") ?? null) === null)
          this.submit(new DataOperation(this, command, args, bytes));
        else this.submit((this.#slots.lastBlocker = new BlockingOperation(this, command, args, bytes)));
        return;
      case "immediate": {
        const startedAt = performance.now();
        const reply = command.run(this, args);
        this.#count(command, args, startedAt, reply);
        if (reply instanceof Unconfirmed) this.#multi.refuse(reply);
        else this.reply(reply);
        return;
      }
      case "ordered":
        if (command.group === "scripting") this.scriptCalls.forget();
        this.submit(new OrderedOperation(this, command, args, bytes));
        return;
      case "login":
      case "subscription":
        this.#runAlone(command, args, bytes);
        return;
      case "transaction":
        this.#multi.run(command, args, bytes);
    }
  }

  forbidden(command: Command, args: Args, database: number): Failure | null {
    const { access } = this;
    const refusal = refusalOf(command, args, access, this.server.node, database);
    const user = access?.user ?? null;
    if (refusal !== null && user !== null)
      this.server.security.audit.refused(user, this.address, "resp", command.name);
    return refusal;
  }

  /**
   * Holds back later commands until this one completes. Commands after a login may be meant for the new user,
   * and a subscription determines which commands are allowed next.
   */
  #runAlone(command: LoginCommand | SubscriptionCommand, args: Args, bytes: number): void {
    let answerLater: ((reply: Output) => void) | null = null;
    let atOnce: Output | undefined;
    const startedAt = performance.now();
    command.run(this, args, (reply: Output) => {
      this.#count(command, args, startedAt, reply);
      if (answerLater === null) atOnce = reply;
      else answerLater(reply);
    });
    if (atOnce !== undefined) {
      if (!this.hangsUp(command, atOnce)) this.reply(atOnce);
      return;
    }
    const slot = new LaterSlot(this.version, this.replyMode !== "on" && command.kind === "login", bytes);
    this.#slots.push(slot);
    this.#inputBytes += bytes;
    const resume = this.hold();
    answerLater = (reply) => {
      if (this.hangsUp(command, reply)) this.#dropFrom(slot);
      else this.#answerLater(slot, reply);
      resume();
    };
    this.#limits.needsLogin = false;
  }

  #answerLater(slot: LaterSlot, reply: Output): void {
    if (this.#closed) return;
    this.#countFailure(reply);
    this.#inputBytes -= slot.bytes;
    slot.answered = true;
    slot.reply = reply;
    slot.version = this.version;
    slot.bytes = replyBytes(reply);
    this.#replyBytes += slot.bytes;
    if (this.#slots.first === slot) this.#scheduleFlush();
  }

  /** Launches an operation that is no longer blocked by earlier ones. */
  launch(operation: RunningCommand): void {
    this.tracker?.starting(operation);
    this.#window.launch(operation);
  }

  /** Returns the milliseconds that the command took. */
  #count(command: Command, args: Args, startedAt: number, reply: Output): number {
    const took = performance.now() - startedAt;
    this.server.shared.monitoring.answered(command, args, took, reply instanceof Failure, this);
    return took;
  }

  #countFailure(reply: Output): void {
    if (!(reply instanceof Failure)) return;
    this.server.stats.errors++;
    this.server.shared.monitoring.failed(reply);
  }

  /** The reply of an operation; later ones of the same operation are ignored. */
  answer(operation: RunningCommand, given: Reply): void {
    if (operation.answered) return;
    if (given instanceof Failure && given.code === "contended")
      given = asTryAgain(this.server.node, operation.calls(), given);
    const bytes = replyBytes(given);
    const reply = bytes > this.server.options.maxOutputBytes ? this.#tooLong(operation, bytes) : given;
    operation.answered = true;
    operation.reply = reply;
    const took = this.#count(operation.command, operation.args, operation.startedAt, reply);
    this.tracker?.answered(operation, reply);
    this.server.shared.stranded.onAnswer(operation, reply);
    if (reply instanceof Failure) giveUpBehind(operation, reply, took);
    operation.args = NO_ARGS;
    this.#countFailure(reply);
    this.#inputBytes -= operation.bytes;
    operation.bytes = reply === given ? bytes : replyBytes(reply);
    this.#replyBytes += operation.bytes;
    if (reply instanceof Failure && STALLS.has(reply.code) && this.order.waiting(0) !== undefined)
      this.#window.stalled();
    this.#window.answered(operation, operation.bytes, took);
    this.order.finished(operation);
    if (this.#closed) return;
    if (this.#replyBytes > this.server.options.maxOutputBytes) this.#overflow();
    else if (this.#slots.first === operation) this.#scheduleFlush();
  }

  /** Replaces a reply so large that it would close the connection. The command's effects remain. */
  #tooLong(operation: RunningCommand, bytes: number): Failure {
    return failureReply(
      operation.calls().some(({ spec }) => spec.access === "write") ? "reply-forgotten" : "too-large",
      `The reply has ${bytes} bytes, over the ${this.server.options.maxOutputBytes} of limits.maxOutputBytes.`,
    );
  }

  /** Sends the completed replies at the front of the queue. */
  flush(): void {
    this.#flushScheduled = false;
    if (this.#closed) return;
    const { stats } = this.server;
    const writer = this.#writer;
    const slots = this.#slots;
    this.subscriberOutput.reclaim();
    while (this.#socket.writableLength < WRITE_BYTES) {
      let slot = slots.first;
      if (slot === undefined || !slot.answered) break;
      if (slot instanceof Span) {
        if (this.subscriberOutput.write(this.#output)) continue;
        break;
      }
      const { throttle } = this;
      let pushed = 0;
      do {
        const before = writer.length;
        if (!slot.silent && slot.bytes > ONE_PART_BYTES) {
          this.#part = writer.writePart(slot.reply, slot.version, this.#part);
        } else if (!slot.silent) writer.write(slot.reply, slot.version);
        else if (slot instanceof Marker) setImmediate(slot.reached);
        if (throttle !== null && slot.reply instanceof Pushes) pushed += writer.length - before;
        if (this.#part > 0) break;
        slots.shift();
        this.#replyBytes -= slot.bytes;
        slot = slots.first;
      } while (slot?.answered === true && !(slot instanceof Span) && writer.length < WRITE_BYTES);
      stats.bytesOut += writer.length;
      if (pushed > 0) throttle?.onPushed(pushed);
      if (writer.length > pushed) throttle?.onSent(writer.length - pushed);
      writer.writeTo(this.#output);
      if (this.#part > 0) {
        this.#flushLater();
        break;
      }
    }
    this.order.resume();
    if (this.#ending && this.#slots.length === 0 && !this.#intake.isHolding) {
      if (this.#attaching) this.#handOver();
      else if (this.isDismissed) closeLingering(this.#socket);
      else this.#socket.destroySoon();
    }
    this.#settle();
  }

  #handOver(): void {
    const { address, peer, principal, server } = this;
    const socket = this.#socket;
    for (const event of ["data", "drain", "end", "error"]) socket.removeAllListeners(event);
    // Remove only our listener: others use this event to count sockets.
    socket.off("close", this.#onSocketClose);
    this.#onClose();
    server.attach(socket, {
      peer,
      address,
      throttle: this.quota?.throttle,
      access: () => server.security.access(principal, address),
    });
    socket.resume();
  }

  #onData(chunk: Uint8Array): void {
    if (this.#ending || this.#closed) return;
    this.lastActiveAt = Date.now();
    this.server.stats.bytesIn += chunk.length;
    this.#limits.needsLogin = !this.#intake.isHolding && this.access === null;
    this.#guarded(() => this.#parser.feed(chunk));
    this.#settle();
  }

  /** Confines an exception to this client by closing its connection. */
  #guarded(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!(error instanceof FramingError)) {
        this.server.log.error({ client: this.peer, error: String(error) }, "internal error on the RESP port");
        this.kill("a defect of Kvorum");
        return;
      }
      this.server.stats.protocolErrors++;
      this.server.log.warn({ client: this.peer, reason: error.message }, "disconnected a client");
      this.replyMode = "on";
      this.reply(new Failure(`ERR ${error.message}`));
      this.closeAfterReply();
    }
  }

  /** The client has sent its last command, and may still wait for replies. */
  #onEnd(): void {
    this.#ending = true;
    this.blocked.onClientLeft();
    this.#scheduleFlush();
  }

  cutOffAt(operation: RunningCommand): void {
    this.#window.abandoned();
    this.#dropFrom(operation);
  }

  hangsUp(command: Command, reply: Output): boolean {
    const reason = reasonToHangUp(command, reply, this.keptLocks);
    if (reason !== null) this.dismiss(reason);
    return reason !== null;
  }

  #dropFrom(slot: Slot): void {
    if (!this.#slots.has(slot)) return;
    this.#parser.stop();
    this.order.stop();
    this.#intake.dropHeld();
    this.subscriberOutput.dropFrom(slot);
    this.#slots.dropFrom(slot);
    this.#scheduleFlush();
  }

  #onClose(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#intake.close();
    this.server.shared.monitors.sessions.delete(this);
    this.subscriber.close();
    this.tracker?.stop();
    this.keptLocks.close();
    this.#parser.stop();
    this.order.stop();
    this.blocked.stop();
    this.subscriberOutput.close();
    this.#slots.clear();
    this.server.stats.bufferedBytes -= this.#reportedBytes;
    this.#reportedBytes = 0;
    this.#upload?.end();
    this.server.closed(this);
  }

  /** A turn begins with a large argument, and ends once the large commands have been answered. */
  #waitsForUploadTurn(): boolean {
    const { expected } = this.#parser;
    const turn = this.#upload;
    if (turn === null) {
      if (expected < LARGE_UPLOAD_BYTES) return false;
      this.#upload = this.server.shared.transfers.uploads.join(expected, () => this.#settle());
      return this.#upload.isWaiting;
    }
    if (this.inputBytes + expected >= LARGE_UPLOAD_BYTES) return turn.isWaiting;
    this.#upload = null;
    turn.end();
    return false;
  }

  /** Enforces the client's limits. Call after anything that changes its buffers. */
  #settle(): void {
    if (this.#closed) return;
    const { options, stats } = this.server;
    const unsent = this.outputBytes;
    const buffered = this.inputBytes + unsent - this.subscriberOutput.sharedBytes + this.#multi.bytes;
    stats.bufferedBytes += buffered - this.#reportedBytes;
    this.#reportedBytes = buffered;
    if (unsent > options.maxOutputBytes) {
      this.#overflow();
      return;
    }
    const commands = this.#slots.length;
    const bytes = this.#inputBytes + this.#intake.bytes + unsent;
    const held = this.#waitsForUploadTurn() || this.#intake.isHolding;
    if (!this.#paused) {
      if (held || commands > options.maxPipelinedCommands || bytes > options.maxPipelinedBytes) {
        this.#paused = true;
        this.#socket.pause();
      }
    } else if (
      !held &&
      commands * 2 <= options.maxPipelinedCommands &&
      bytes * 2 <= options.maxPipelinedBytes
    ) {
      this.#paused = false;
      this.#socket.resume();
    }
    if (stats.bufferedBytes > options.maxBufferedBytes) this.server.relieve();
  }

  #overflow(): void {
    this.server.stats.slowClientsClosed++;
    this.kill(
      `${this.outputBytes} bytes of replies wait for it (limit ${this.server.options.maxOutputBytes})`,
    );
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled || this.#closed) return;
    this.#flushScheduled = true;
    this.server.scheduleFlush(this);
  }

  /** Flushes in the next event loop turn, so that other clients are served first. */
  #flushLater(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    setImmediate(() => this.flush());
  }

  submit(operation: RunningCommand): void {
    this.#slots.push(operation);
    this.#inputBytes += operation.bytes;
    this.tracker?.submitted(operation);
    this.order.submit(operation);
  }

  /** A reply that is known already. */
  reply(reply: Output): void {
    this.#countFailure(reply);
    const bytes = replyBytes(reply);
    this.#replyBytes += bytes;
    const silent = this.replyMode !== "on" && !(reply instanceof Pushes);
    this.#slots.push(new Answer(reply, this.version, silent, bytes));
    if (this.#slots.length === 1) this.#scheduleFlush();
  }

  /** Messages whose bytes `subscriberOutput` counts. */
  enqueue(slot: Slot): void {
    this.#slots.push(slot);
    if (this.#slots.length === 1) this.#scheduleFlush();
    this.#settle();
  }

  hear(message: Output): void {
    if (!this.subscriberOutput.hasRoom()) return;
    this.reply(message);
    this.#settle();
  }

  pushAfterReads(message: Pushes, target: Recipient): void {
    if (!this.subscriberOutput.hasRoom()) return;
    const bytes = replyBytes(message);
    const slot =
      target === this
        ? new Answer(message, this.version, false, bytes)
        : new Marker(bytes, () => target.pushAfterReads(message, target));
    this.#slots.pushBeforeBlocked(slot);
    this.#replyBytes += bytes;
    this.#scheduleFlush();
    this.#settle();
  }
}
