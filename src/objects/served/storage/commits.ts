/**
 * Writes the changes of objects, each on condition that its hash has the version that the owner knows.
 * That fences off former owners. Concurrent commits share one transaction for each shard.
 */
import { bytesOfText } from "../../../api/objects/messages.ts";
import { USUAL_FIELDS } from "../../../api/objects/served.ts";
import type { WatchedKey } from "../../../api/operation.ts";
import type { ClientCommand, ClientOperation } from "../../../api/transport.ts";
import { encodeTerms } from "../../../api/types/hash/commit.ts";
import { arrayOf, countOf } from "../../../api/types/replies.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import { commandsOf, type Operation, word } from "../../../client/calls/operation.ts";
import type { PlacedKey } from "../../../client/machine/call.ts";
import { isClosedKey, refusalError } from "../../../client/machine/outcome.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { sharedTrace } from "../../classes/telemetry/traceparent.ts";
import { KEPT_REPLY_LIFETIME_MS } from "../options.ts";
import type { DueChange, DueIndex } from "../schedule/due-index.ts";
import { CommitBatches } from "./commit-batches.ts";
import type { Fields } from "../base/fields.ts";

/** Gets the new version of the hash, or the error: `conflict` if it had another version. */
export type Committed = (outcome: number | Error) => void;

/** What a commit has besides the changes of its hash. */
export interface Extras {
  /** The method's, of other keys. */
  readonly writes: readonly Operation<unknown>[];
  /** The writes of the replies under idempotency keys. */
  readonly kept: readonly Operation<unknown>[];
  readonly traceparent: string | undefined;
  /** The hash is deleted, which takes constant time, and written anew without these tables and indexes. */
  readonly drops?: readonly number[] | undefined;
  /** Whether to try again, each time that a full disk refuses the commit. */
  readonly waits?: (now: Millis) => boolean;
}

export const NO_EXTRAS: Extras = { writes: [], kept: [], traceparent: undefined };

export interface Change {
  /** Sets at least one. */
  readonly fields: Fields;
  /** Milliseconds until the hash expires; 0 removes its expiry, and null leaves it. */
  readonly expiry: number | null;
  /** The bytes by which the state has shrunk. Unless negative, a keyspace at its size limit takes the commit. */
  readonly freed: number;
  /** Its hash takes long to move to another shard. */
  readonly isLarge: boolean;
  readonly due: DueChange | null;
  readonly extras: Extras;
}

interface Commit extends WatchedKey {
  readonly change: Change;
  readonly removed: readonly Uint8Array[];
  /** Fields and values. */
  readonly set: readonly Uint8Array[];
  readonly bytes: number;
  readonly done: Committed;
}

/** For each server. It is renewed at the pace at which replies expire. */
const RESERVE_BYTES = 16 * 2 ** 20;
/** The rest is for calls that shrink their state, so that others cannot keep them from making room. */
const UNFREED_BYTES = RESERVE_BYTES * 0.75;
/** Covers a reply's records. */
const OVERHEAD_BYTES = 256;

/** The index of expiries has the key once more. */
const bytesOf = ({ key, rest }: Operation<unknown>): number =>
  2 * key.length + (rest as readonly Uint8Array[])[0]!.length + OVERHEAD_BYTES;

/** Bounds what the replies under idempotency keys add to a keyspace that is at its size limit. */
export class Reserve {
  #used = 0;
  #usedAt: Millis = 0;

  /** Whether these replies may be kept. Those that fit into what their calls have freed always may. */
  take(replies: readonly Operation<unknown>[], freed: number, now: Millis): boolean {
    const bytes = replies.reduce((sum, reply) => sum + bytesOf(reply), -freed);
    if (bytes <= 0) return true;
    const expired = (RESERVE_BYTES * (now - this.#usedAt)) / KEPT_REPLY_LIFETIME_MS;
    const used = Math.max(0, this.#used - expired) + bytes;
    if (used > (freed > 0 ? RESERVE_BYTES : UNFREED_BYTES)) return false;
    this.#used = used;
    this.#usedAt = now;
    return true;
  }
}

export class Commits {
  readonly #caller: Caller;
  readonly #keyspace: string;
  readonly #dueIndex: DueIndex;
  readonly #batches: CommitBatches<Commit>;
  readonly #reserve = new Reserve();

  constructor(caller: Caller, keyspace: string, dueIndex: DueIndex) {
    this.#caller = caller;
    this.#keyspace = keyspace;
    this.#dueIndex = dueIndex;
    this.#batches = new CommitBatches(caller.driver, (commits) => this.#send(commits));
  }

  /** Never calls back before it returns. */
  commit(hash: WatchedKey, change: Change, done: Committed): void {
    this.#route(commitOf(hash, change, done));
  }

  #route(commit: Commit): void {
    const { due, isLarge, extras } = commit.change;
    const isAlone = extras.writes.length + extras.kept.length > 0 || extras.drops !== undefined;
    if (due !== null && (isAlone || isLarge || !this.#isBesideIndex(commit)))
      return this.#indexApart(commit, due);
    if (isAlone) return void this.#sendAlone(commit);
    // While a hash moves, its commit would hold up those that share its write, and in the end its whole session.
    if (isLarge) void this.#send([commit]);
    else this.#batches.add(commit);
  }

  #isBesideIndex({ key }: Commit): boolean {
    const { driver } = this.#caller;
    return driver.groupOfKey(key) === driver.groupOfKey(this.#dueIndex.key);
  }

  /** Adds the index entries before the commit, and removes the former ones after it (../SPEC.md, SV7). */
  #indexApart(commit: Commit, { added, removed }: DueChange): void {
    const done: Committed = (outcome) => {
      if (typeof outcome === "number") this.#dueIndex.prune(removed);
      commit.done(outcome);
    };
    this.#dueIndex
      .add(added, commit.change.freed >= 0)
      .then(() => this.#route({ ...commit, change: { ...commit.change, due: null }, done }), done);
  }

  async #send(commits: readonly Commit[]): Promise<void> {
    let replies: readonly Reply[];
    try {
      replies = await this.#write(commits);
    } catch (error) {
      // A refusal may concern only one of them, or only the index.
      for (const commit of commits) {
        const { due } = commit.change;
        if (commits.length > 1 && isClosedKey(error)) void this.#send([commit]);
        else if (isTransient(error) || (commits.length === 1 && due === null)) commit.done(error as Error);
        else if (due === null) void this.#send([commit]);
        else this.#indexApart(commit, due);
      }
      return;
    }
    for (const [at, { done }] of commits.entries()) done(outcomeOf(replies[at]!));
  }

  /** With changes of the index it is atomic, so that a former owner removes no entry, and no commit lacks its own. */
  #transactionOf(commits: readonly Commit[]): ClientOperation {
    const calls = commits.map(commandOf);
    const indexed = commits.filter(changesIndex);
    if (indexed.length === 0) return { kind: "transaction", watched: [], calls };
    calls.push(...this.#dueIndex.commandsOf(indexed.map(({ change }) => change.due!)));
    const watched = indexed.map(({ key, version }) => ({ key, version }));
    return { kind: "transaction", mode: "atomic", watched, calls };
  }

  #write(commits: readonly Commit[]): Promise<readonly Reply[]> {
    const keys = commits.map(({ key }) => key);
    if (commits.some(changesIndex)) keys.push(this.#dueIndex.key);
    const target = { kind: "keys", keyspace: this.#keyspace, keys } as const;
    const traceparent = commits.map(({ change }) => change.extras.traceparent).reduce(sharedTrace);
    const options =
      commits.length > 1
        ? { traceparent, failsIfClosed: true, failsIfFull: true }
        : optionsOf(this.#caller, commits[0]!.change, traceparent);
    return this.#caller.write(target, this.#transactionOf(commits), "conditional", options).then(arrayOf);
  }

  async #sendAlone(commit: Commit): Promise<void> {
    const { freed, extras } = commit.change;
    const outcome = await this.#writeAlone(commit, []);
    const isFull = outcome instanceof KvorumError && outcome.code === "too-large";
    const mayExceed = isFull && freed >= 0 && extras.writes.length === 0;
    if (mayExceed && this.#reserve.take(extras.kept, freed, this.#caller.driver.clock.now()))
      commit.done(await this.#writeAlone(commit, [{ name: ".making-room", args: [commit.key] }]));
    else commit.done(outcome);
  }

  async #writeAlone(commit: Commit, first: readonly ClientCommand[]): Promise<number | Error> {
    const writes = [...commit.change.extras.kept, ...commit.change.extras.writes];
    const keys: PlacedKey[] = [commit, ...writes].map(({ key }) => ({ keyspace: null, key }));
    // As in other transactions, a queue's shard decides, since the deciding shard's keys are not locked.
    const decider = writes.find(({ name }) => name.startsWith("queue."))?.key ?? commit.key;
    try {
      const calls = [...first, ...(await commandsOf(writes)), ...plainCommandsOf(commit)];
      const reply = await this.#caller.write(
        { kind: "shards", keys, decider },
        {
          kind: "transaction",
          mode: "atomic",
          watched: [{ key: commit.key, version: commit.version }],
          calls,
        },
        "conditional",
        optionsOf(this.#caller, commit.change, commit.change.extras.traceparent),
      );
      return countOf(arrayOf(reply).at(-1)!);
    } catch (error) {
      return error as Error;
    }
  }
}

const changesIndex = ({ change }: Commit): boolean => change.due !== null;

/** Nothing resends a lost commit outside the session. Its object stands still until it times out, and then reloads. */
const MAX_UNREPEATED_MS = 10_000;

/** A large hash commits outside the session, unless other keys commit with it. */
const optionsOf = (
  { defaultTimeout }: Caller,
  { isLarge, extras }: Change,
  traceparent: string | undefined,
) =>
  isLarge && extras.writes.length === 0
    ? ({
        traceparent,
        failsIfFull: true,
        delivery: "at-most-once",
        timeout: Math.min(defaultTimeout, MAX_UNREPEATED_MS),
      } as const)
    : { traceparent, failsIfFull: true };

const USUAL_NAMES = /* @__PURE__ */ new Map(
  /* @__PURE__ */ USUAL_FIELDS.map((field) => [field, bytesOfText(field)]),
);
const nameOf = (field: string): Uint8Array => USUAL_NAMES.get(field) ?? bytesOfText(field);

function commitOf({ key, version }: WatchedKey, change: Change, done: Committed): Commit {
  const set: Uint8Array[] = [];
  const removed: Uint8Array[] = [];
  let bytes = 0;
  for (const [field, value] of change.fields) {
    bytes += field.length + (value?.length ?? 0);
    if (value === null) removed.push(nameOf(field));
    else set.push(nameOf(field), value);
  }
  return { key, version, change, removed, set, bytes, done };
}

function commandOf({ key, version, change: { expiry, freed }, removed, set }: Commit): ClientCommand {
  const terms = encodeTerms({ version, expiry, frees: freed >= 0, removed: removed.length });
  return { name: ".hcommit", args: [key, terms, ...removed, ...set] };
}

/** The same for an atomic transaction that watches the hash. The last one answers the new version. */
function plainCommandsOf({ key, change: { expiry, extras }, removed, set }: Commit): ClientCommand[] {
  const calls: ClientCommand[] = [{ name: "hset", args: [key, ...set] }];
  if (extras.drops !== undefined) calls.unshift({ name: "del", args: [key] });
  if (removed.length > 0) calls.push({ name: "hdel", args: [key, ...removed] });
  if (expiry === 0) calls.push({ name: "persist", args: [key] });
  else if (expiry !== null) calls.push({ name: "pexpire", args: [key, word(expiry)] });
  calls.push({ name: ".version", args: [key] });
  return calls;
}

const outcomeOf = (reply: Reply): number | Error =>
  reply === null
    ? new KvorumError("conflict")
    : reply instanceof Failure
      ? refusalError(reply)
      : countOf(reply);
