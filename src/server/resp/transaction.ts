/** The commands queued by MULTI and the keys remembered by WATCH, until EXEC or DISCARD. */
import type { DatabaseKey } from "../../core/keys/databases.ts";
import { Failure, flattened, NULL_ARRAY, type Reply } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import {
  callIn,
  type DatabaseCall,
  databaseKeysOf,
  databaseOfCall,
  type DatabaseWatch,
} from "../../data/engine/database-call.ts";
import { isAbsentVersion } from "../../data/engine/keys/keys.ts";
import { OUT_OF_MEMORY } from "../../data/engine/limits/bound.ts";
import { HOME_KEY, runsAsScript } from "../../data/engine/state/scope.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { CallOptions, CatalogReader } from "../../node/api.ts";
import { type DataCommand, fullName } from "./command-facts.ts";
import type { Monitoring } from "./monitoring/monitoring.ts";
import { forScripts, transactionOptions } from "./session/call-options.ts";
import {
  type ImmediateCommand,
  type OrderedCommand,
  type Session,
  type TranslatedRead,
  dataCall,
} from "./session.ts";
import { type RespVersion } from "./writer.ts";

export const EXECABORT = new Failure("EXECABORT Transaction discarded because of previous errors.");
const WATCH_FAILED = new Failure("EXECABORT Transaction discarded because a WATCH before it had failed.");

const DISCARDED_AS_FULL = new Failure(`EXECABORT Transaction discarded because of: ${OUT_OF_MEMORY.message}`);

const isOutOfMemory = (reply: Reply): boolean =>
  reply instanceof Failure && reply.message === OUT_OF_MEMORY.message;

/** The keys watched since the last EXEC, DISCARD or UNWATCH. Versions arrive after the WATCH was read. */
export class WatchedKeys {
  readonly keys: DatabaseWatch[] = [];
  /** By database and name. */
  readonly names = new Map<string, DatabaseKey>();
  /** As of the WATCH. */
  readonly owners = new Map<Uint8Array, string>();
  failed = false;
  bytes = 0;

  /** The version of an absent key tells whether it came and went, but only within one keyspace. */
  hasChangedOwner(catalog: CatalogReader): boolean {
    return this.keys.some(
      ({ key, version, database }) =>
        isAbsentVersion(version) && this.owners.get(key) !== catalog.ownerOf(key, database),
    );
  }
}

const NO_KEY = new Failure("ERR a command without a key cannot be part of a transaction");

/** False if the arguments are too malformed to contain a key. The reply is then known without the node. */
const namesKey = (command: DataCommand, args: Args): boolean => command.spec.keys(args).length > 0;

export type QueuedCommand = DataCommand | ImmediateCommand | OrderedCommand;

interface Queued {
  readonly command: QueuedCommand;
  readonly args: Args;
  readonly database: number;
  /** The reply, if it is known without the node. */
  answer: Reply | undefined;
  /** The read that is sent to the shard instead. */
  read?: TranslatedRead | undefined;
  /** The `.publish` that is sent instead. It is none of `calls()`, as it does not touch its key. */
  logged?: DatabaseCall;
}

const callsOf = ({ command, args, database, read }: Queued): DatabaseCall[] =>
  command.kind === "data" ? [dataCall(command, args, database)] : read === undefined ? [] : [read.call];

const isWrite = ({ command }: Queued): boolean =>
  command.kind === "data" ? command.spec.access === "write" : command.flags.includes("write");
const isBefore = ({ command }: Queued): boolean =>
  command.kind === "ordered" && command.beforeCommit === true;
const isBeside = ({ command }: Queued): boolean =>
  command.kind === "ordered" && command.besideCommit === true;

/** All but those that decide whether the transaction's own reads are tracked. */
const runsAfterCommit = ({ command, args }: Queued): boolean =>
  command.kind === "immediate" && !["client|tracking", "client|caching"].includes(fullName(command, args));

/** Runs those of these that are no part of the commit and have no answer yet. */
function runOutside(session: Session, queued: readonly Queued[], done: () => void): void {
  let unanswered = 1;
  for (const each of queued) {
    if (each.command.kind === "immediate" && each.answer === undefined)
      each.answer = each.command.run(session, each.args);
    if (each.command.kind !== "ordered" || (each.read ?? each.logged ?? each.answer) !== undefined) continue;
    unanswered++;
    const answered = (reply: Reply): void => {
      each.answer = reply;
      if (--unanswered === 0) done();
    };
    each.command.run(session, each.args, answered, each.database);
  }
  if (--unanswered === 0) done();
}

export class Transaction {
  readonly #queued: Queued[] = [];
  /** A command was refused while queueing: EXEC will not run the others either. */
  failed = false;
  bytes = 0;
  /** For the commands that are queued from now on. */
  database: number;

  constructor(database: number) {
    this.database = database;
  }

  get length(): number {
    return this.#queued.length;
  }

  queue(command: QueuedCommand, args: Args, bytes: number): void {
    this.#queued.push({ command, args, database: this.database, answer: undefined });
    this.bytes += bytes;
  }

  /** Whether its commit may change the connection, as SELECT does. */
  get changesSession(): boolean {
    return this.#queued.some(runsAfterCommit);
  }

  /** Finds the replies that need neither the node nor the transaction's outcome, when EXEC is read. */
  settle(session: Session): void {
    for (const each of this.#queued) {
      const { command, args } = each;
      if (command.kind === "ordered") {
        const read = command.asRead?.(session, args, each.database);
        if (read instanceof Failure) each.answer = read;
        else each.read = read;
      } else if (command.kind !== "data")
        each.answer = runsAfterCommit(each) ? undefined : command.run(session, args);
      else if (command.spec.script !== undefined) each.answer = command.spec.validate?.(args) ?? undefined;
      else if (!namesKey(command, args)) each.answer = command.spec.validate?.(args) ?? NO_KEY;
    }
  }

  /** The first failure that `check` returns, or the reason why the commands' order cannot be preserved. */
  refusal(check: (command: QueuedCommand, args: Args, database: number) => Failure | null): Failure | null {
    for (const { command, args, database } of this.#queued) {
      const refusal = check(command, args, database);
      if (refusal !== null) return refusal;
    }
    const between = this.#queued
      .slice(this.#queued.findIndex(isWrite), this.#queued.findLastIndex(isWrite))
      .find(isBeside);
    if (between === undefined) return null;
    return new Failure(
      `EXECABORT Transaction discarded because ${between.command.name.toUpperCase()} must come before or after all of its writes.`,
    );
  }

  /** All keys it touches or watches. */
  keys(watches: WatchedKeys): DatabaseKey[] {
    const keys = [...watches.names.values()];
    for (const { command, args, database } of this.#queued) {
      if (command.kind === "ordered" && command.key !== undefined)
        keys.push({ key: args[command.key]!, database });
      if (command.kind !== "data") continue;
      for (const key of databaseKeysOf(dataCall(command, args, database))) keys.push(key);
    }
    return keys;
  }

  /** Whether it takes more than its commit: the code of scripts is fetched before, and messages are awaited after. */
  get hasSteps(): boolean {
    return this.#queued.some(
      ({ command, args }) =>
        command.kind === "ordered" || (command.kind === "data" && runsAsScript(command.spec, args)),
    );
  }

  calls(): DatabaseCall[] {
    return this.#queued.flatMap(callsOf);
  }

  /** The call options, from the session's current settings. */
  options(session: Session): CallOptions {
    const calls = this.calls();
    const options = transactionOptions(session, calls);
    const script = calls.find(({ spec }) => spec.script !== undefined);
    return script === undefined ? options : forScripts(session, script, options);
  }

  /** `probe` reads a key's version; it stands in where only watches have to be checked. */
  run(
    session: Session,
    options: CallOptions,
    version: RespVersion,
    watches: WatchedKeys,
    probe: DataCommand,
    done: (reply: Reply) => void,
  ): void {
    if (watches.failed) {
      done(WATCH_FAILED);
      return;
    }
    if (watches.hasChangedOwner(session.server.node.catalog)) {
      done(NULL_ARRAY);
      return;
    }
    this.#logMessages(session, watches);
    const calls: DatabaseCall[] = [];
    for (const each of this.#queued)
      if (each.logged !== undefined) calls.push(each.logged);
      else if (each.answer === undefined) calls.push(...callsOf(each));
    const watched = watches.keys[0];
    if (calls.length === 0 && watched !== undefined)
      calls.push({ spec: probe.spec, args: [watched.key], database: watched.database });
    // Messages outside the log go last, so that a subscriber who receives one can read what the transaction wrote.
    const conclude = (replies: readonly Reply[]): void =>
      runOutside(session, this.#queued, () => done(this.#merge(replies, version)));
    if (calls.length === 0) {
      conclude([]);
      return;
    }
    const firstWrite = this.#queued.findIndex(isWrite);
    const early = this.#queued.filter((each, i) => isBefore(each) || (i < firstWrite && isBeside(each)));
    runOutside(session, early, () =>
      session.server.node.transaction(calls, watches.keys, options, (reply) => {
        if (Array.isArray(reply)) conclude(reply as readonly Reply[]);
        else done(isOutOfMemory(reply) ? DISCARDED_AS_FULL : (reply ?? NULL_ARRAY));
      }),
    );
  }

  /** Makes its messages part of the commit, if it has a key in a shard with a log. */
  #logMessages({ server: { node } }: Session, watches: WatchedKeys): void {
    let place: DatabaseKey | undefined;
    for (const each of this.#queued) {
      const message = each.command.kind === "ordered" ? each.command.asMessage?.(each.args) : undefined;
      if (message === undefined) continue;
      place ??= this.#placeOfMessages(watches);
      if (place === undefined || !node.logsMessagesAt(place.key, place.database)) return;
      each.logged = callIn(place.database, internalCall(".publish", place.key, ...message));
    }
  }

  /** The key whose shard orders the messages: the first that is written, or else any. */
  #placeOfMessages(watches: WatchedKeys): DatabaseKey | undefined {
    const calls = this.#queued
      .filter(({ command, answer }) => command.kind === "data" && answer === undefined)
      .flatMap(callsOf);
    const writes = calls.filter(({ spec }) => spec.access === "write");
    const named = [...writes, ...calls].find(({ spec, args }) => spec.keys(args).length > 0);
    if (named !== undefined) return databaseKeysOf(named)[0];
    // Only scripts come without keys.
    return watches.keys[0] ?? (calls[0] && { key: HOME_KEY, database: databaseOfCall(calls[0]) });
  }

  /** For statistics: the commands were called, and took no time of their own. */
  count(monitoring: Monitoring, replies: readonly Reply[]): void {
    this.#queued.forEach(({ command, args }, i) => {
      const reply = replies[i];
      monitoring.called(fullName(command, args), reply instanceof Failure);
      if (reply instanceof Failure) monitoring.failed(reply);
    });
  }

  /** Merges the shard's and the endpoint's replies into the order in which the commands were queued. */
  #merge(replies: readonly Reply[], version: RespVersion): Reply {
    let next = 0;
    return this.#queued.map(({ command, answer, read }) => {
      if (answer !== undefined) return answer;
      const reply = replies[next++]!;
      if (read !== undefined) return read.answer(reply);
      return command.kind === "data" && command.pairs && version === 2 ? flattened(reply) : reply;
    });
  }
}
