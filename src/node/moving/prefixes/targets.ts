/** Stores keys of `default` in the shards of a keyspace, in the way that its protocol allows. */
import { typeNamed } from "../../../api/types/table.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { type GroupId, replicaId } from "../../../core/ids.ts";
import { shardOfKey } from "../../../core/placement/layout.ts";
import type { LoadedRecord } from "../../../core/records.ts";
import { majorityOf } from "../../../core/replication/in-sync.ts";
import { isMerging, isMonotonic, promisesOf } from "../../../core/replication/replications.ts";
import { eventsOf } from "../../../core/replication/seen.ts";
import { Failure } from "../../../core/reply.ts";
import type { Args, CommandCall } from "../../../data/engine/contract.ts";
import { textOfKey } from "../../../data/engine/failures.ts";
import { bytesOfPiece, FATE, type Piece } from "../../../data/engine/keys/backup-pieces.ts";
import {
  expireAt,
  hasDeadlines,
  isString,
  stringValue,
  typeName,
} from "../../../data/engine/records/header.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { type CellKind, FIELD, SCORE, STRING } from "../../../data/merging/address.ts";
import { cells } from "../../../data/merging/cells.ts";
import {
  type CausalContext,
  causalContexts,
  fromBytes,
  toBytes,
} from "../../../data/merging/lattices/index.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import { parseDouble } from "../../../data/types/sorted-set/scores.ts";
import { servingHolders } from "../../catalog/quorums.ts";
import type { CatalogKeyspace } from "../../catalog/state.ts";
import type { NodeContext } from "../../context.ts";
import { askEach } from "../../network/peers/questions.ts";
import { ROOM_POLL_MS, ROOM_WAIT_MS } from "../../catalog/planner/fit.ts";
import { copyKeys } from "../migration/copy-keys.ts";
import { awaited, type BackgroundTask, sleep } from "../ranges/background-task.ts";
import { askAll, type Question, question, STALL_LIMIT_MS, Stalled, titleOf } from "./asking.ts";
import { askCoverage } from "./coverage.ts";
import { eachBatch, type Page } from "./source.ts";

/** The outcome for the keys of a page. Keys that expired meanwhile are in none of the fields. */
export interface Stored {
  readonly taken: string[];
  /** The keyspace has a key of this name, and keeps it. */
  readonly inBoth: string[];
  /** A sentence for each that the keyspace cannot hold. */
  readonly unfit: string[];
}

export interface Destination {
  /** With the groups of its shadow, while it is being created. */
  readonly keyspace: CatalogKeyspace;
  readonly step: number;
  /** No client has used it yet. */
  readonly isNew: boolean;
  /** The highest command number of the sources. */
  readonly floor: number;
}

/** The batch size where each key needs its own requests. */
const KEYS_AT_A_TIME = 250;
const SPREAD_POLL_MS = 20;

/** Why the keyspace cannot hold the key, as far as its header tells; null: it can. */
export function whyUnfit(
  { replication, limits }: Pick<CatalogKeyspace, "replication" | "limits">,
  { id, value }: LoadedRecord,
): string | null {
  if (id.length > limits.maxKeyBytes) return `${textOfKey(id)} is longer than ${limits.maxKeyBytes} bytes`;
  if (promisesOf(replication).ordered || isString(value)) return null;
  const type = typeName(value);
  if (!isMerging(replication) || typeNamed(type)?.merging === undefined)
    return `${textOfKey(id)} is a ${type}`;
  if (hasDeadlines(value)) return `${textOfKey(id)} is a hash whose fields expire`;
  return expireAt(value) === 0 ? null : `${textOfKey(id)} is a ${type} that expires`;
}

export class Target {
  /** The groups that were sent a collection in several pieces, which may have stayed incomplete. */
  readonly staged = new Set<GroupId>();
  readonly #node: NodeContext;
  readonly #to: Destination;
  /** Where replicas merge: the events that were written, by group. */
  readonly #written = new Map<GroupId, CausalContext>();

  constructor(node: NodeContext, destination: Destination) {
    this.#node = node;
    this.#to = destination;
  }

  /** Replaces no key. Throws `Stalled`. */
  *store({ source, keys }: Page): BackgroundTask<Stored> {
    const { keyspace } = this.#to;
    const stored: Stored = { taken: [], inBoth: [], unfit: [] };
    const fit = keys.filter((key) => {
      const why = whyUnfit(keyspace, key);
      if (why !== null) stored.unfit.push(why);
      return why === null;
    });
    if (promisesOf(keyspace.replication).ordered) {
      yield* eachBatch(this.#node, { source, keys: fit }, (pieces) => this.#import(pieces, stored));
      return stored;
    }
    for (let at = 0; at < fit.length; at += KEYS_AT_A_TIME) {
      const some = fit.slice(at, at + KEYS_AT_A_TIME);
      yield* isMerging(keyspace.replication)
        ? this.#merge(source, some, stored)
        : this.#setStrings(some, stored);
    }
    return stored;
  }

  /**
   * A replica that merges acknowledges alone: waits until a majority, and all that are up, have the copies.
   */
  *awaitReplication(): BackgroundTask {
    const node = this.#node;
    for (const [group, context] of this.#written) {
      const events = toBytes(causalContexts, context);
      for (const deadline = node.clock.now() + STALL_LIMIT_MS; ; yield* sleep(SPREAD_POLL_MS)) {
        const shard = node.table().group(group);
        const holders = shard === undefined ? [] : servingHolders(shard);
        const up = holders.filter(node.isUp);
        const answers = yield* awaited<ReadonlyMap<number, boolean>>((_, done) =>
          askEach(up, (peer, answer) => askCoverage(node, peer, group, events, answer), done),
        );
        const complete = [...answers.values()].filter(Boolean).length;
        const isLate = node.clock.now() >= deadline;
        if (complete >= majorityOf(holders.length) && (complete === up.length || isLate)) break;
        if (isLate) throw new Stalled("no-leader", `no majority of ${titleOf(node, group)} got the keys`);
      }
    }
    this.#written.clear();
  }

  *#awaitRoom(): BackgroundTask {
    const { clock, room } = this.#node;
    const { name, groups } = this.#to.keyspace;
    for (const deadline = clock.now() + ROOM_WAIT_MS; ; yield* sleep(ROOM_POLL_MS)) {
      const reason = room().whyNotNow(name, groups);
      if (reason === null) return;
      if (clock.now() >= deadline) throw new Stalled("disk-full", `${reason}.`);
    }
  }

  #groupOf(key: string): GroupId {
    const { keyspace } = this.#to;
    return keyspace.groups[keyspace.groups.length === 1 ? 0 : shardOfKey(keyspace, binaryBytes(key))]!;
  }

  *#import(pieces: readonly Piece[], stored: Stored): BackgroundTask {
    yield* this.#awaitRoom();
    const { step, isNew, floor } = this.#to;
    const parts = new Map<GroupId, Piece[]>();
    for (const piece of pieces) {
      const group = this.#groupOf(piece.key);
      if (parts.get(group)?.push(piece) === undefined) parts.set(group, [piece]);
      if (piece.header === null) this.staged.add(group);
    }
    const questions = [...parts].map(([group, own]) =>
      question(group, ".prefix-import", [
        step,
        isNew ? 0 : floor,
        ...own.flatMap((piece) => [piece.key, bytesOfPiece(piece)]),
      ]),
    );
    const answers = yield* askAll<readonly number[] | null>(this.#node, questions);
    for (const [i, own] of [...parts.values()].entries()) {
      const fates = answers[i]!.reply;
      if (fates === null || fates.includes(FATE.broken))
        throw new Stalled("no-leader", "the copy was disturbed by another one", true);
      own.forEach(({ key }, at) => this.#note(key, fates[at]!, stored));
    }
  }

  #note(key: string, fate: number, stored: Stored): void {
    // In a new keyspace, only an earlier try of the same request can have stored it.
    if (fate === FATE.restored || (fate === FATE.kept && this.#to.isNew)) stored.taken.push(key);
    else if (fate === FATE.kept) stored.inBoth.push(key);
  }

  /** Under paxos, and in etcd. */
  *#setStrings(keys: readonly LoadedRecord[], stored: Stored): BackgroundTask {
    yield* this.#awaitRoom();
    const { keyspace, floor } = this.#to;
    const questionOf = ({ id, value }: LoadedRecord): Question => {
      const group = this.#groupOf(id);
      if (promisesOf(keyspace.replication).perKey === true)
        return question(group, ".restore", [
          floor,
          "",
          id,
          bytesOfPiece({ key: id, follows: "", elements: [], header: value }),
        ]);
      const expiry = expireAt(value) === 0 ? [] : ["pxat", expireAt(value)];
      return question(group, "set", [id, stringValue(value), "nx", ...expiry]);
    };
    const answers = yield* askAll(this.#node, keys.map(questionOf), { unfenced: true, refusable: true });
    for (const [i, { reply }] of answers.entries()) {
      const { id } = keys[i]!;
      if (reply instanceof Failure) stored.unfit.push(`${textOfKey(id)} is refused (${reply.message})`);
      else if (Array.isArray(reply)) this.#note(id, reply[0] as number, stored);
      else this.#note(id, reply === null ? FATE.kept : FATE.restored, stored);
    }
  }

  /** By ordinary commands, as a migration does. */
  *#merge(source: GroupId, headers: readonly LoadedRecord[], stored: Stored): BackgroundTask {
    const node = this.#node;
    let keys = headers.map(({ id }) => id);
    if (!this.#to.isNew) {
      const found = yield* askAll(
        node,
        keys.map((key) => question(this.#groupOf(key), "exists", [key])),
      );
      stored.inBoth.push(...keys.filter((_, i) => found[i]!.reply !== 0));
      keys = keys.filter((_, i) => found[i]!.reply === 0);
    }
    const { keyspace, isNew } = this.#to;
    /** The keys that a client has written since. */
    const overtaken = new Set<string>();
    const job = copyKeys(keys.map((key) => binaryBytes(key)));
    let step = job.next();
    while (step.done !== true) {
      yield* this.#awaitRoom();
      const questions = step.value.map(({ side, call }) =>
        side === "source"
          ? question(source, ".prefix-peek", [call.spec.name, ...call.args])
          : {
              group: this.#groupOf(binaryString(call.args[0]!)),
              call: isNew ? call : asLosingWrite(keyspace, call),
            },
      );
      // With `atLeast`, a replica that merges answers which events it has.
      const answers = yield* askAll(node, questions, {
        unfenced: true,
        refusable: true,
        options: { atLeast: EMPTY },
      });
      for (const [i, { reply, seen }] of answers.entries()) {
        const { group, call } = questions[i]!;
        if (call.spec.access === "write") this.#noteEvents(group, eventsOf(seen ?? 0));
        const asked = step.value[i]!;
        if (call.spec.name === ".restore" && Array.isArray(reply) && reply[0] === FATE.kept)
          overtaken.add(binaryString(asked.call.args[0]!));
        // `copyKeys` would take it for a key that has changed, and leave half of it out. STRLEN only guesses
        // sizes.
        if (asked.side === "source" && reply instanceof Failure && asked.call.spec.name !== "strlen")
          throw new Stalled("contradiction", `${titleOf(node, group)}: ${reply.message}`);
      }
      step = job.next(answers.map(({ reply }) => reply));
    }
    const problems = step.value;
    stored.unfit.push(...problems.map(({ sentence }) => sentence));
    for (const key of keys)
      if (!problems.some((problem) => problem.key === key))
        (overtaken.has(key) ? stored.inBoth : stored.taken).push(key);
  }

  #noteEvents(group: GroupId, events: Uint8Array | null): void {
    if (events === null) return;
    const known = this.#written.get(group) ?? causalContexts.bottom;
    this.#written.set(group, causalContexts.join(known, fromBytes(causalContexts, events)));
  }
}

const REMOVALS: ReadonlySet<string> = new Set(["del", "hdel", "srem", "zrem"]);
/** `.restore` keeps the stamp, and gives the write a dot of its own. */
const OLDEST = { wall: 1, logical: 0, node: replicaId(1) };
const ANY_DOT = { replica: replicaId(1), counter: 1 };

/** As a backup has it. */
const itemOf = (kind: CellKind, part: Uint8Array, value: Uint8Array, expiry = 0): LoadedRecord => ({
  id: String.fromCharCode(kind) + binaryString(part),
  value: toBytes(cells, { writes: [{ dot: ANY_DOT, value: { stamp: OLDEST, value, expiry } }], counts: [] }),
});

const pairsOf = (words: Args): (readonly [Uint8Array, Uint8Array])[] =>
  Array.from({ length: words.length / 2 }, (_, i) => [words[2 * i]!, words[2 * i + 1]!]);

/** Null: the command replaces no value. */
function itemsOf(name: string, words: Args): LoadedRecord[] | null {
  if (name === "hset") return pairsOf(words).map(([field, value]) => itemOf(FIELD, field, value));
  if (name === "zadd")
    return pairsOf(words).map(([score, member]) =>
      itemOf(SCORE, member, binaryBytes(String(parseDouble(score)))),
    );
  if (name !== "set") return null;
  const [value, _pxat, expiry] = words;
  return [itemOf(STRING, EMPTY, value!, expiry === undefined ? 0 : Number(binaryString(expiry)))];
}

/**
 * Writes of hidden keys into a merging keyspace that clients use. No replica knows all writes there, so a
 * copy must remove nothing, and lose against every write that it has not seen.
 *
 * What to send in the place of a command of `copyKeys`.
 */
function asLosingWrite({ conflicts }: CatalogKeyspace, call: CommandCall): CommandCall {
  const key = call.args[0]!;
  if (REMOVALS.has(call.spec.name)) return internalCall("exists", key);
  // Under `max` and `min` an ordinary write loses against a better one, and is checked to be a number.
  const elements = isMonotonic(conflicts) ? null : itemsOf(call.spec.name, call.args.slice(1));
  if (elements === null) return call;
  const piece = bytesOfPiece({ key: binaryString(key), follows: "", elements, header: EMPTY });
  return internalCall(".restore", binaryBytes("0"), EMPTY, key, piece);
}
