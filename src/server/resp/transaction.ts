/** What MULTI queues and WATCH remembers, until EXEC or DISCARD. */
import { binaryString } from "../../core/bytes.ts";
import { Failure, flattened, NULL_ARRAY, type Reply } from "../../core/reply.ts";
import type { Args, CommandCall, WatchedKey } from "../../data/contract.ts";
import type { CallOptions } from "../../node/api.ts";
import type { Access } from "./order.ts";
import type { Monitoring } from "./monitoring/monitoring.ts";
import {
  type DataCommand,
  fullName,
  type ImmediateCommand,
  type OrderedCommand,
  type Session,
} from "./session.ts";
import { forScripts, transactionOptions } from "./session/call-options.ts";
import { type RespVersion } from "./writer.ts";
import { runsAsScript } from "../../data/scripts/scope.ts";

export const EXECABORT = new Failure("EXECABORT Transaction discarded because of previous errors.");
const WATCH_FAILED = new Failure("EXECABORT Transaction discarded because a WATCH before it had failed.");

/** The keys watched since the last EXEC, DISCARD or UNWATCH. Versions arrive after the WATCH was read. */
export class Watches {
  readonly keys: WatchedKey[] = [];
  readonly names = new Set<string>();
  failed = false;
  bytes = 0;
}

const NO_KEY = new Failure("ERR a command without a key cannot be part of a transaction");

/** Not so when the arguments are too malformed to tell a key: what to answer is known without the node then. */
const namesKey = (command: DataCommand, args: Args): boolean => command.spec.keys(args).length > 0;

export type QueuedCommand = DataCommand | ImmediateCommand | OrderedCommand;

interface Queued {
  readonly command: QueuedCommand;
  readonly args: Args;
  /** What it answers, where that is known without the node. */
  answer: Reply | undefined;
}

export class Transaction {
  readonly #queued: Queued[] = [];
  /** A command was refused while queueing: EXEC will not run the others either. */
  failed = false;
  bytes = 0;

  get length(): number {
    return this.#queued.length;
  }

  queue(command: QueuedCommand, args: Args, bytes: number): void {
    this.#queued.push({ command, args, answer: undefined });
    this.bytes += bytes;
  }

  /**
   * Runs what the door itself answers, when EXEC is read: in the place that it has among the session's commands, though
   * before it is known whether a watched key has changed.
   */
  settle(session: Session): void {
    for (const each of this.#queued) {
      const { command, args } = each;
      if (command.kind === "ordered") continue;
      if (command.kind !== "data") each.answer = command.run(session, args);
      else if (command.spec.script !== undefined) each.answer = command.spec.validate?.(args) ?? undefined;
      else if (!namesKey(command, args)) each.answer = command.spec.validate?.(args) ?? NO_KEY;
    }
  }

  /** What `check` says of the first command that it does not let pass. */
  refusal(check: (command: QueuedCommand, args: Args) => Failure | null): Failure | null {
    for (const { command, args } of this.#queued) {
      const refusal = check(command, args);
      if (refusal !== null) return refusal;
    }
    return null;
  }

  /** All keys it touches or watches, as binary strings. */
  keys(watches: Watches): string[] {
    const keys = [...watches.names];
    for (const { command, args } of this.#queued) {
      if (command.kind !== "data") continue;
      for (const position of command.spec.keys(args)) keys.push(binaryString(args[position]!));
    }
    return keys;
  }

  access(watches: Watches): Access {
    let reads = watches.names.size > 0;
    let writes = watches.names.size > 0;
    for (const { command, args } of this.#queued) {
      if (command.kind === "ordered") return "barrier";
      if (command.kind !== "data") continue;
      if (runsAsScript(command.spec, args)) return "barrier";
      if (command.spec.access === "read") reads = true;
      else writes = true;
    }
    if (reads && writes) return "exclusive";
    return reads ? "read" : "write";
  }

  calls(): CommandCall[] {
    return this.#queued.flatMap(({ command, args }) =>
      command.kind === "data" ? [{ spec: command.spec, args }] : [],
    );
  }

  /** How it is to be done, as the session has chosen by now. */
  options(session: Session): CallOptions {
    const calls = this.calls();
    const options = transactionOptions(session, calls);
    return calls.some(({ spec }) => spec.script !== undefined) ? forScripts(session, options) : options;
  }

  /** `probe` reads a key's version; it stands in where only watches have to be checked. */
  run(
    session: Session,
    options: CallOptions,
    version: RespVersion,
    watches: Watches,
    probe: DataCommand,
    done: (reply: Reply) => void,
  ): void {
    if (watches.failed) {
      done(WATCH_FAILED);
      return;
    }
    const calls: CommandCall[] = [];
    for (const { command, args, answer } of this.#queued) {
      if (command.kind === "data" && answer === undefined) calls.push({ spec: command.spec, args });
    }
    const watched = watches.keys[0];
    if (calls.length === 0 && watched !== undefined) calls.push({ spec: probe.spec, args: [watched.key] });
    if (calls.length === 0) {
      this.#afterCommit(session, () => done(this.#merge([], version)));
      return;
    }
    session.server.node.transaction(calls, watches.keys, options, (reply) => {
      if (Array.isArray(reply)) this.#afterCommit(session, () => done(this.#merge(reply, version)));
      else done(reply ?? NULL_ARRAY);
    });
  }

  /** Publishes last, so that whoever hears a message can read what the transaction wrote. */
  #afterCommit(session: Session, done: () => void): void {
    let unanswered = 1;
    for (const each of this.#queued) {
      if (each.command.kind !== "ordered") continue;
      unanswered++;
      each.command.run(session, each.args, (reply) => {
        each.answer = reply;
        if (--unanswered === 0) done();
      });
    }
    if (--unanswered === 0) done();
  }

  /** For statistics: the commands were called, and took no time of their own. */
  count(monitoring: Monitoring, replies: readonly Reply[]): void {
    this.#queued.forEach(({ command, args }, i) => {
      const reply = replies[i];
      monitoring.called(fullName(command, args), reply instanceof Failure);
      if (reply instanceof Failure) monitoring.failed(reply);
    });
  }

  /** Puts the replies of the shard and those of the door into the order in which the commands were queued. */
  #merge(replies: readonly Reply[], version: RespVersion): Reply {
    let next = 0;
    return this.#queued.map(({ command, answer }) => {
      if (answer !== undefined) return answer;
      const reply = replies[next++]!;
      return command.kind === "data" && command.pairs && version === 2 ? flattened(reply) : reply;
    });
  }
}
