/**
 * Requests whose prefix changes its keyspace (src/data/shard/prefixes/SPEC.md). A shard refuses keys that are
 * no longer its own; the request then waits here for a catalog that says where they are.
 */
import { ROLES } from "../../../api/users.ts";
import { binaryBytes } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { DatabaseKey } from "../../../core/keys/databases.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { compileGlob } from "../../../data/engine/arguments/glob.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { type DatabaseCall, databaseKeysOf, type DatabaseWatch } from "../../../data/engine/database-call.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { NOT_HERE } from "../../../data/engine/state/ownership.ts";
import { prefixOf } from "../../../data/engine/state/prefixes.ts";
import { digestOf } from "../../../data/shard/digest.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import type { CallOptions, KvorumNode, ReplyCallback } from "../../api.ts";
import { openHandovers } from "../../catalog/handovers.ts";
import type { RoutingTable } from "../../catalog/routing-table.ts";
import { type CatalogUser, DEFAULT_KEYSPACE } from "../../catalog/state.ts";
import { onEach } from "../../calls/on-each.ts";
import { MoveWait, type MoveWaitHost, RETRY_MS } from "../ranges/move-wait.ts";
import { DROPPED } from "../ranges/routing.ts";

/** `execute` and `transaction` make a single attempt, routed by the current table. */
export interface PrefixRoutingHost extends MoveWaitHost, Pick<KvorumNode, "transaction"> {
  execute(call: DatabaseCall, options: CallOptions, done: ReplyCallback, now?: Millis): void;
  readonly maxWaiting: number;
  /** This node's disk keeps it from applying changes of the catalog, so waiting for one is in vain. */
  isCatalogStuck(): boolean;
  askShard(group: GroupId, call: CommandCall, options: CallOptions, done: ReplyCallback): void;
  /** Some keys belong to another keyspace from now on. */
  onNewKeyspace(): void;
}

interface Transaction {
  readonly calls: readonly DatabaseCall[];
  readonly watched: readonly DatabaseWatch[];
}

interface Routed {
  readonly work: DatabaseCall | Transaction;
  readonly isWrite: boolean;
  readonly options: CallOptions;
  readonly done: ReplyCallback;
  /** The routing table against which the caller checked the request. */
  readonly table: RoutingTable;
  readonly sequence: number;
  readonly wait: MoveWait;
}

/** Writes with the same prefixes, in their order; or one read. Only the first is tried, until it is taken. */
interface Line {
  readonly names: readonly string[];
  readonly waiting: Routed[];
  isTrying: boolean;
}

/** The writes under way that were routed while the same keyspaces existed. */
interface WritesInFlight {
  open: number;
}

/** How long writes to a new keyspace wait for earlier ones that `default` has yet to refuse. */
const EARLIER_WRITES_MS = 250;

const HANDING_OVER = failureReply(
  "contended",
  "A keyspace with the key's prefix is being created or dropped, or this node has yet to learn of that.",
);
const OTHER_RIGHTS = failureReply(
  "no-leader",
  "The key belongs to a new keyspace by now, for which users have other roles: send the request again.",
);
export const DISK_HANGS =
  "This node's disk hangs, so it does not learn of changes of keyspaces: ask another node.";
const CATALOG_STUCK = failureReply("no-leader", DISK_HANGS);
const TOO_MANY = failureReply("overloaded", "Too many requests wait for a keyspace (maxInFlight).");

const isRefusal = (reply: Reply): boolean => reply instanceof Failure && reply.code === "wrong-shard";

const keysOfWork = (work: Routed["work"]): readonly DatabaseKey[] =>
  "calls" in work ? [...work.calls.flatMap(databaseKeysOf), ...work.watched] : databaseKeysOf(work);

const namesOf = (work: Routed["work"]): string[] =>
  [...new Set(keysOfWork(work).flatMap(({ key }) => prefixOf(key) ?? []))].sort();

export class PrefixRouting {
  readonly #host: PrefixRoutingHost;
  readonly #lines = new Map<string, Line>();
  #waiting = 0;
  #sequence = 0;
  #hasTimer = false;
  /** The fields below are derived from this table. */
  #table: RoutingTable;
  /** Prefixes without a keyspace, which `default` refuses or is about to. */
  #closed: ReadonlySet<string> = new Set();
  #flight: WritesInFlight = { open: 0 };
  /** The writes that were under way when the latest hand-over became known. */
  #beforeHandover: WritesInFlight = { open: 0 };
  /** Keyspaces that have appeared while writes were on their way to `default`. */
  readonly #new = new Map<string, { readonly earlier: WritesInFlight; readonly until: Millis }>();
  /** By keyspace: no user may do less there than in `default`. */
  readonly #keepsRights = new Map<string, boolean>();

  constructor(host: PrefixRoutingHost) {
    this.#host = host;
    this.#table = host.table();
  }

  execute(call: DatabaseCall, options: CallOptions, done: ReplyCallback): void {
    if (this.isHandingOver || options.keyspace !== undefined || options.envelope?.kind === "idempotency")
      this.#begin(this.#routed(call, call.spec.access === "write", options, done));
    else this.#sendAtOnce(call, options, done);
  }

  get isHandingOver(): boolean {
    this.#look();
    return this.#lines.size + this.#closed.size + this.#new.size > 0;
  }

  /** Whether this node has that version of the catalog, and its writes from before the hand-over are answered. */
  hasHeard(version: number): boolean {
    return this.#look().catalog.version >= version && this.#beforeHandover.open === 0;
  }

  /** As `#send`, for the usual command. It is hardly ever refused, and only then needs a `Routed`. */
  #sendAtOnce(work: DatabaseCall, options: CallOptions, done: ReplyCallback): void {
    const table = this.#table;
    const sequence = ++this.#sequence;
    const began = this.#host.clock.now();
    const flight = work.spec.access === "write" ? this.#flight : null;
    if (flight !== null) flight.open++;
    const answered: ReplyCallback = (reply, seen) => {
      if (flight !== null) flight.open--;
      if (!isRefusal(reply)) return done(reply, seen);
      const wait = new MoveWait(this.#host, options, databaseKeysOf(work), began);
      return this.#refused({ work, isWrite: flight !== null, options, done, table, sequence, wait });
    };
    this.#host.execute(work, options, answered, began);
  }

  transaction(
    calls: readonly DatabaseCall[],
    watched: readonly DatabaseWatch[],
    options: CallOptions,
    done: ReplyCallback,
  ): void {
    this.#look();
    this.#begin(this.#routed({ calls, watched }, true, options, done));
  }

  /** One shard's part of a command was refused. It waits alone, as the other parts may be done. */
  retryPart(call: DatabaseCall, options: CallOptions, table: RoutingTable, done: ReplyCallback): void {
    this.#look();
    this.#refused({ ...this.#routed(call, call.spec.access === "write", options, done), table });
  }

  /** The catalog has changed, or time has passed. */
  retry(): void {
    this.#look();
    const now = this.#host.clock.now();
    for (const [name, { earlier, until }] of this.#new)
      if (earlier.open === 0 || now >= until) this.#new.delete(name);
    for (const [id, line] of Array.from(this.#lines)) {
      const late = line.waiting.filter(({ wait }) => wait.isOver());
      if (late.length > 0) this.#giveUp(line, late, HANDING_OVER);
      this.#tryFirst(id, line);
    }
    this.#setTimer();
  }

  close(): void {
    for (const line of Array.from(this.#lines.values()))
      this.#giveUp(line, [...line.waiting], failureReply("closing"));
  }

  #routed(work: Routed["work"], isWrite: boolean, options: CallOptions, done: ReplyCallback): Routed {
    const wait = new MoveWait(this.#host, options, keysOfWork(work));
    return { work, isWrite, options, done, table: this.#table, sequence: ++this.#sequence, wait };
  }

  #look(): RoutingTable {
    const table = this.#host.table();
    if (table !== this.#table) this.#follow(table);
    return table;
  }

  #follow(table: RoutingTable): void {
    const before = this.#table;
    this.#table = table;
    this.#keepsRights.clear();
    const names = openHandovers(table.catalog).map(({ name }) => name);
    const wereClosed = this.#closed;
    this.#closed = new Set(names.filter((name) => table.keyspace(name) === undefined));
    // Writes that were routed before a keyspace's first resharding are refused like those before its creation.
    const added = table.catalog.keyspaces.filter(({ name, layout }) => {
      const known = before.keyspace(name);
      return known === undefined || (known.layout === undefined && layout !== undefined);
    });
    if (added.length === 0 && [...this.#closed].some((name) => !wereClosed.has(name))) {
      this.#beforeHandover = this.#flight;
      this.#flight = { open: 0 };
    }
    if (added.length === 0 || before.catalog.keyspaces.length === 0) return;
    this.#host.onNewKeyspace();
    if (this.#flight.open === 0) return;
    const until = this.#host.clock.now() + EARLIER_WRITES_MS;
    // Writes with a prefix that was known to be closed have waited here all the time.
    const known = new Set(openHandovers(before.catalog).map(({ name }) => name));
    for (const { name } of added) if (!known.has(name)) this.#new.set(name, { earlier: this.#flight, until });
    this.#flight = { open: 0 };
    this.#setTimer();
  }

  #begin(routed: Routed): void {
    if (routed.isWrite && this.isHandingOver) {
      const names = namesOf(routed.work);
      if (this.#lines.has(names.join(":")) || this.#holdsBack(names)) {
        this.#wait(routed, names);
        return;
      }
    }
    this.#send(routed, routed.options, null);
  }

  #holdsBack(names: readonly string[]): boolean {
    return names.some((name) => this.#closed.has(name) || this.#new.has(name));
  }

  /** `tried` is told first whether the shard took it. */
  #send(routed: Routed, options: CallOptions, tried: ((isTaken: boolean) => void) | null): void {
    const flight = routed.isWrite ? this.#flight : null;
    if (flight !== null) flight.open++;
    const answered: ReplyCallback = (reply, seen) => {
      if (flight !== null) flight.open--;
      const isRefused = isRefusal(reply);
      if (isRefused) this.#refused(routed);
      else routed.done(reply, seen);
      tried?.(!isRefused);
    };
    if (options.envelope?.kind === "idempotency")
      this.#recallOrAttempt(routed.work, options, options.envelope.key, answered);
    else this.#attempt(routed.work, options, answered);
  }

  #attempt(work: Routed["work"], options: CallOptions, done: ReplyCallback): void {
    const { keyspace } = options;
    // A node that repairs itself has an empty catalog, and refuses for that reason.
    const isDropped =
      keyspace !== undefined &&
      this.#table.keyspace(keyspace) === undefined &&
      this.#table.keyspace(DEFAULT_KEYSPACE) !== undefined;
    if (isDropped) done(DROPPED, null);
    else if ("calls" in work) this.#host.transaction(work.calls, work.watched, options, done);
    else this.#host.execute(work, options, done);
  }

  /** Idempotency keys stay in `default`: a repetition of what was done there is answered from there. */
  #recallOrAttempt(work: Routed["work"], options: CallOptions, key: Uint8Array, done: ReplyCallback): void {
    const table = this.#table;
    const now = this.#host.clock.wall();
    const mayBeRemembered = (each: DatabaseKey): boolean =>
      (table.group(table.groupOf(each.key, each.database))?.takenOver?.rememberedUntil ?? 0) > now;
    if (table.catalog.handovers === undefined || !keysOfWork(work).some(mayBeRemembered))
      return this.#attempt(work, options, done);
    // A command whose keys lay in several shards was remembered as a transaction.
    const forms: readonly Operation[] =
      "calls" in work
        ? [{ kind: "transaction", ...work }]
        : [
            { kind: "command", ...work },
            { kind: "transaction", calls: [work], watched: [] },
          ];
    const call = internalCall(".prefix-recall", key, ...forms.map((form) => binaryBytes(digestOf(form))));
    const timeout = options.timeout ?? this.#host.requestTimeout();
    return onEach(
      table.keyspace(DEFAULT_KEYSPACE)!.groups,
      (group, next) => this.#host.askShard(group, call, { timeout }, next),
      (replies) => {
        const found = replies.find(Array.isArray) as readonly [form: number, reply: Reply] | undefined;
        const failure = replies.find((reply) => reply instanceof Failure);
        if (found === undefined && failure === undefined) this.#attempt(work, options, done);
        else if (found === undefined) done(failure!, null);
        else
          done(
            found[0] === 1 && Array.isArray(found[1]) ? (found[1] as readonly Reply[])[0]! : found[1],
            null,
          );
      },
    );
  }

  #refused(routed: Routed): void {
    this.#look();
    const names = namesOf(routed.work);
    const refusal = this.#host.isCatalogStuck() ? CATALOG_STUCK : this.#whyNotAgain(routed);
    if (refusal === null) this.#wait(routed, names);
    else routed.done(refusal, null);
  }

  /** The caller's checks against the old routing table may not hold under the current one. */
  #whyNotAgain({ work, options, table: then }: Routed): Failure | null {
    const table = this.#table;
    // A node that repairs itself begins with an empty catalog, and refuses requests until that is current.
    if (table.catalog.version <= then.catalog.version || then.keyspace(DEFAULT_KEYSPACE) === undefined)
      return null;
    const isTiedToShard = options.decider !== undefined || options.envelope?.kind === "session";
    for (const { key, database } of keysOfWork(work)) {
      const [before, now] = [
        then.keyspaceOfKey(key, database)!.name,
        table.keyspaceOfKey(key, database)!.name,
      ];
      if (before !== now && before !== DEFAULT_KEYSPACE) return DROPPED;
      // Within a keyspace that was resharded meanwhile, the shard still decides for keys that have left.
      const mayFollow = table.keyspaceOfKey(key, database)!.groups.includes(then.groupOf(key, database));
      if (isTiedToShard && !mayFollow) return NOT_HERE;
      if (before === now) continue;
      if (!this.#keepsRights.has(now)) this.#keepsRights.set(now, grantsCarryOver(table.catalog.users, now));
      if (!this.#keepsRights.get(now)!) return OTHER_RIGHTS;
    }
    return null;
  }

  #wait(routed: Routed, names: readonly string[]): void {
    if (this.#waiting >= this.#host.maxWaiting) return routed.done(TOO_MANY, null);
    // No name has a colon, so a read's line is its own.
    const id = routed.isWrite ? names.join(":") : `::${routed.sequence}`;
    const line = this.#lines.get(id) ?? { names: routed.isWrite ? names : [], waiting: [], isTrying: false };
    this.#lines.set(id, line);
    const before = line.waiting.findLastIndex(({ sequence }) => sequence < routed.sequence);
    line.waiting.splice(before + 1, 0, routed);
    this.#waiting++;
    return this.#setTimer();
  }

  #giveUp(line: Line, given: readonly Routed[], why: Failure): void {
    const gone = new Set(given);
    const kept = line.waiting.splice(0).filter((routed) => !gone.has(routed));
    for (const routed of kept) line.waiting.push(routed);
    this.#waiting -= given.length;
    for (const { done } of given) done(why, null);
  }

  #tryFirst(id: string, line: Line): void {
    if (line.isTrying || this.#lines.get(id) !== line) return;
    if (line.waiting.length === 0) this.#lines.delete(id);
    if (line.waiting.length === 0 || this.#holdsBack(line.names)) return;
    line.isTrying = true;
    this.#resend(line.waiting.shift()!, (isTaken) => {
      line.isTrying = false;
      if (!isTaken) return;
      this.#lines.delete(id);
      for (const routed of line.waiting.splice(0)) this.#resend(routed, null);
    });
  }

  #resend(routed: Routed, tried: ((isTaken: boolean) => void) | null): void {
    this.#waiting--;
    this.#look();
    const refusal = routed.wait.isOver() ? HANDING_OVER : this.#whyNotAgain(routed);
    if (refusal === null) return this.#send(routed, routed.wait.options(), tried);
    routed.done(refusal, null);
    return tried?.(true);
  }

  #setTimer(): void {
    if (this.#hasTimer || this.#lines.size + this.#new.size === 0) return;
    this.#hasTimer = true;
    this.#host.clock.setTimer(RETRY_MS, () => {
      this.#hasTimer = false;
      this.retry();
    });
  }
}

/**
 * Endpoints check roles by keyspace, so a request may follow its key only if that check holds for the new one
 * too.
 */
function grantsCarryOver(users: readonly CatalogUser[], keyspace: string): boolean {
  return users.every(({ grants }) => {
    const rankIn = (name: string): number =>
      Math.max(
        -1,
        ...grants
          .filter((grant) => grant.role !== "call" && compileGlob(grant.keyspace)(name))
          .map(({ role }) => ROLES.indexOf(role)),
      );
    return rankIn(keyspace) >= Math.min(rankIn(DEFAULT_KEYSPACE), ROLES.indexOf("write"));
  });
}
