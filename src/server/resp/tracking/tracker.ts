/**
 * Client-side caching for one connection. No stale value stays cached, because:
 *
 * 1. A key is tracked before it is read, and the read is linearizable, so any change that it misses is
 *   reported later.
 * 2. An invalidation queues behind the replies of all started commands, so it also covers an in-flight read.
 * 3. A key whose changes would not be reported is invalidated with each read.
 *
 * Changes do not identify their writer. For NOLOOP, one report is skipped for each of our writes that is sure
 * to cause one. If the skipped report was another client's, ours follows and is delivered in its place. A
 * script tells only with its reply which keys it changed, so reports are held back while it runs.
 *
 * In doubt, more is invalidated than has changed:
 *
 * - all that the client has read, if the node may have missed changes, a leader changes, or a keyspace comes or goes;
 * - after every read: locks, queues, ledgers, directories, keys that merge, and what a blocking read returned;
 * - a key that the connection writes, except under NOLOOP for simple writes outside MULTI and for small scripts;
 * - the whole cache, in place of a key that the user may no longer read.
 *
 * For a script, exactly the declared keys are tracked.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { Args, CommandCall } from "../../../data/engine/contract.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { CommandFacts } from "../command-facts.ts";
import { ALL_DATABASES } from "../endpoint.ts";
import type { Recipient } from "../recipient.ts";
import { bulk, word } from "../values.ts";
import { Pushes } from "../writer.ts";
import type { Cache, TrackingTable } from "./table.ts";
import { type DatabaseCall, databaseOfCall } from "../../../data/engine/database-call.ts";

export interface TrackingSettings {
  /** A subset of `bcast`, `optin`, `optout` and `noloop`. */
  readonly flags: Set<string>;
  /** A client's id; 0: none. */
  redirect: number;
  prefixes: string[];
}

interface CachingClient extends Recipient {
  readonly queued: number;
  readonly lastCommand: string;
  readonly server: {
    readonly node: KvorumNode;
    readonly clients: ReadonlyMap<number, Recipient>;
    readonly shared: { readonly tracking: TrackingTable };
  };
  tracker: Tracker | null;
}

interface Call {
  readonly command: CommandFacts;
  readonly args: Args;
}

interface Tracked extends Call {
  /** The commands on data that it consists of. */
  calls(): readonly DatabaseCall[];
  readonly database: number;
  /** For a script under NOLOOP: nothing else runs on the connection, and it reports its `changedKeys`. */
  readonly isAlone?: boolean;
  readonly changedKeys?: Args;
}

const INVALIDATE = bulk("invalidate");
const ON_CHANNEL = [bulk("message"), bulk("__redis__:invalidate")];
const BROKEN = bulk("tracking-redir-broken");

const SURE_WRITES = new Set(["setex", "psetex", "mset", "hset", "hmset", "incr", "decr", "incrby", "decrby"]);
const UNSURE_OPTIONS = new Set(["NX", "XX", "EXAT", "PXAT"]);
/** Keys whose reports are still to be skipped. */
const MAX_OWN_WRITES = 10_000;

const isSureWrite = ({ command: { name }, args }: Call): boolean =>
  name === "set" ? !args.slice(2).some((arg) => UNSURE_OPTIONS.has(word(arg))) : SURE_WRITES.has(name);

const keysOf = ({ spec, args }: CommandCall): string[] => [
  ...new Set(spec.keys(args).map((at) => binaryString(args[at]!))),
];

/** Asked for every message, as either client may log in anew, or lose its login. */
export const isSameUser = ({ access }: Recipient, other: Recipient): boolean =>
  access !== null && access.user === other.access?.user;

export class Tracker implements Cache {
  settings: TrackingSettings;
  /** CLIENT CACHING has made an exception for the next command or transaction. */
  isException = false;
  isRedirectBroken = false;
  readonly #session: CachingClient;
  readonly #table: TrackingTable;
  readonly #cached = new WeakSet<Tracked>();
  readonly #ownWrites = new Map<string, number>();
  /** The reports that came while a script runs. Null also if some may have been delivered or lost. */
  #heldBack: string[] | null = null;

  constructor(session: CachingClient, settings: TrackingSettings) {
    this.settings = settings;
    this.#session = session;
    this.#table = session.server.shared.tracking;
    this.#table.join(this, this.#isBroadcast);
  }

  get #isBroadcast(): boolean {
    return this.settings.flags.has("bcast");
  }

  change(settings: TrackingSettings): void {
    this.settings = settings;
    this.isRedirectBroken = false;
  }

  stop(): void {
    this.#table.leave(this);
    this.#session.tracker = null;
  }

  nextCommand(): void {
    const { queued, lastCommand } = this.#session;
    if (queued < 0 && !lastCommand.startsWith("client|")) this.isException = false;
  }

  submitted(operation: Tracked): void {
    const { flags } = this.settings;
    if (!flags.has(this.isException ? "optout" : "optin")) this.#cached.add(operation);
  }

  starting(operation: Tracked): void {
    const { command, args } = operation;
    const isCached = this.#cached.has(operation);
    if (isCached && command.kind === "ordered" && command.key !== undefined)
      this.#reading([binaryString(args[command.key]!)], operation.database, true);
    for (const call of operation.calls()) {
      const { access, script, doc } = call.spec;
      const database = databaseOfCall(call);
      if (access === "write" && script === undefined)
        this.#writing(keysOf(call), database, isSureWrite(operation));
      // Locks and queues, which Redis lacks, also change with time alone.
      else if (isCached) this.#reading(keysOf(call), database, doc?.[1] !== null);
    }
    if (operation.isAlone === true) this.#heldBack = [];
  }

  /** Skips one report for each key that a script has changed, and delivers the others that were held back. */
  #scriptEnded(script: Tracked): void {
    const heldBack = this.#heldBack;
    this.#heldBack = null;
    if (heldBack === null) return;
    this.#writing(script.changedKeys!.map(binaryString), script.database, true);
    this.#deliver(heldBack.filter((key) => !this.skips(key)));
  }

  #deliver(reported: readonly string[]): void {
    const keys = [...new Set(reported)];
    this.invalidate(this.#isBroadcast ? keys : keys.filter((key) => this.#table.forget(this, key)));
  }

  answered(operation: Tracked, reply: Reply): void {
    const { command, args } = operation;
    if (operation.isAlone === true) this.#scriptEnded(operation);
    // Invalidations overtake a read that blocks, so its reply must not stay cached.
    if (
      command.kind === "data" &&
      command.spec.access === "read" &&
      command.spec.blocking?.(args, () => "") &&
      this.#cached.has(operation)
    )
      this.#reading(keysOf({ spec: command.spec, args }), operation.database, false);
    if (reply instanceof Failure && this.settings.flags.has("noloop") && isSureWrite(operation))
      this.invalidate(
        operation.calls().flatMap((call) => this.#ofInterest(keysOf(call), databaseOfCall(call))),
      );
  }

  broadcast(keys: readonly string[], database: number): readonly string[] {
    return keys.filter(
      (key) =>
        this.settings.prefixes.some((prefix) => key.startsWith(prefix)) && this.#mayRead(key, database),
    );
  }

  #mayRead(key: string, database: number): boolean {
    const { access, server } = this.#session;
    if (access === null) return false;
    return (
      access.everywhere("read") ||
      access.in(server.node.keyspaceOfKey(binaryBytes(key), database) ?? "", "read")
    );
  }

  skips(key: string): boolean {
    const count = this.#ownWrites.get(key) ?? 0;
    if (count > 1) this.#ownWrites.set(key, count - 1);
    else this.#ownWrites.delete(key);
    if (count > 0 || this.#heldBack === null || this.#heldBack.length >= MAX_OWN_WRITES) return count > 0;
    this.#heldBack.push(key);
    return true;
  }

  invalidate(keys: readonly string[] | null): void {
    const heldBack = this.#heldBack;
    if (heldBack !== null && keys?.length !== 0) {
      // This may stand for a report of the script's own change, which then must not be expected any more.
      this.#heldBack = null;
      this.#deliver(heldBack);
    }
    if (keys === null) {
      this.#ownWrites.clear();
      this.#send([null]);
    } else if (!keys.every((key) => ALL_DATABASES.some((database) => this.#mayRead(key, database)))) {
      // The keys were read under another login or role. The client must drop them, but may not see their
      // names.
      this.#table.forgetAllOf(this);
      this.invalidate(null);
    } else if (keys.length > 0) {
      for (const key of keys) this.#ownWrites.delete(key);
      const messages = this.#isBroadcast
        ? this.settings.prefixes.map((prefix) => keys.filter((key) => key.startsWith(prefix)))
        : keys.map((key) => [key]);
      this.#send(messages.filter(({ length }) => length > 0).map((names) => names.map(binaryBytes)));
    }
  }

  #ofInterest(keys: readonly string[], database: number): readonly string[] {
    return this.#isBroadcast
      ? this.broadcast(keys, database)
      : keys.filter((key) => this.#table.has(this, key));
  }

  #reading(keys: readonly string[], database: number, isReported: boolean): void {
    const uncovered: string[] = [];
    for (const key of keys) {
      if (!isReported || !this.#table.covers(binaryBytes(key), database)) uncovered.push(key);
      else if (!this.#isBroadcast) this.#table.remember(this, key);
    }
    this.invalidate(this.#isBroadcast ? this.broadcast(uncovered, database) : uncovered);
  }

  #writing(keys: readonly string[], database: number, isSure: boolean): void {
    if (isSure && this.settings.flags.has("noloop") && this.#ownWrites.size < MAX_OWN_WRITES) {
      for (const key of this.#ofInterest(keys, database))
        if (this.#table.covers(binaryBytes(key), database))
          this.#ownWrites.set(key, (this.#ownWrites.get(key) ?? 0) + 1);
    } else {
      // The replica here may learn of the write after its reply, and a client expects to read what it wrote.
      this.invalidate(keys.filter((key) => this.#table.forget(this, key)));
    }
  }

  #send(payloads: readonly Reply[]): void {
    const session = this.#session;
    const { redirect } = this.settings;
    const target = redirect === 0 ? session : session.server.clients.get(redirect);
    if (target === undefined || (redirect !== 0 && (target.isLeaving || !isSameUser(session, target)))) {
      this.isRedirectBroken = true;
      if (session.version === 3) session.pushAfterReads(new Pushes([[BROKEN, redirect]]), session);
    } else if (target.version === 3 || (redirect !== 0 && target.subscriber.count > 0)) {
      const head = target.version === 3 ? [INVALIDATE] : ON_CHANNEL;
      session.pushAfterReads(new Pushes(payloads.map((payload) => [...head, payload])), target);
    }
  }
}
