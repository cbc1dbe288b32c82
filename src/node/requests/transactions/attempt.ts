/**
 * One attempt to commit a transaction over several shards (src/data/shard/transactions/SPEC.md).
 *
 * ```
 *  prepare ──▶ extend* ──▶ decide ──────────────▶ committed: finish everywhere
 *     │          │           │  └─ no answer ─▶ inquire ─▶ committed, again, or unknown
 *     └──────────┴───────────┴─ refused, held, lost ─────▶ abort everywhere: answered, or again
 * ```
 */
import type { WatchedKey } from "../../../api/operation.ts";
import { binaryString } from "../../../core/bytes.ts";
import { reasonOfReply } from "../../../core/reasons.ts";
import { isDefinite } from "../../../core/errors.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Ack, Millis } from "../../../core/replication/machine.ts";
import type { Seen } from "../../../core/replication/seen.ts";
import { Failure, NULL_ARRAY, type Reply } from "../../../core/reply.ts";
import { MAX_OPERATION_BYTES } from "../../../core/sizes.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { type DatabaseCall, databaseKeysOf, type DatabaseWatch } from "../../../data/engine/database-call.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { decodeKept, encodeKept, maxKeptBytes, takesData } from "../../../data/engine/sessions/remembered.ts";
import type { Transaction } from "../../../data/engine/log/batch.ts";
import {
  type AttemptId,
  type Receipt,
  type Step,
  VERDICT,
  type Verdict,
} from "../../../data/engine/log/transaction-steps.ts";
import { digestOf } from "../../../data/shard/digest.ts";
import { completed } from "../../../data/shard/transactions/decider.ts";
import { isAllOrNothing } from "../../../data/shard/transactions/perform.ts";
import { keepPinned, type MayHold, resolvePinned } from "./pinned-replies.ts";
import { type GroupOf, type Assignment, keysOf, TransactionRounds } from "./rounds.ts";
import { finishAt, retryStep, type Shards, type StepCallback } from "./shards.ts";

export interface Commit {
  readonly transaction: Omit<Transaction, "calls" | "watched"> & {
    readonly calls: readonly DatabaseCall[];
    readonly watched: readonly DatabaseWatch[];
  };
  readonly groupOf: GroupOf;
  /** Whether a command is taken apart into commands on one key each. */
  readonly isApart: (call: DatabaseCall) => boolean;
  /** In ascending order. */
  readonly groups: readonly GroupId[];
  readonly decider: GroupId;
  readonly deadline: Millis;
  readonly ack: Ack | undefined;
  /** As in `CallOptions`. */
  readonly asCommand?: boolean | undefined;
  readonly isRun?: boolean | undefined;
  /** Absent if the decider may store all replies. */
  readonly pins?: MayHold | undefined;
  /** In place of the coordinator's own, to put the steps into the caller's trace. */
  readonly shards?: Shards | undefined;
}

export interface Strategy {
  /** Prepares one shard after the other, and waits at each for its keys. */
  readonly inOrder: boolean;
  readonly timeoutMs: Millis;
}

export type Ending =
  | {
      readonly type: "committed";
      readonly reply: Reply;
      readonly seen: Seen | null;
      readonly participants: readonly GroupId[];
    }
  | { readonly type: "answered"; readonly reply: Reply; readonly seen: Seen | null }
  /** The attempt had no effect, and another may succeed with a stamp above `floor`. */
  | { readonly type: "again"; readonly why: Failure; readonly floor: number };

/** Each round tries all earlier writes again. */
const MAX_ROUNDS = 256;

const GIVEN_UP = failureReply("no-leader", "A shard of the transaction did not answer in time.");
const TOO_MANY_ROUNDS = failureReply(
  "too-large",
  `More than ${MAX_ROUNDS} commands over several shards depend on each other in this transaction.`,
);
const TOO_MANY_BYTES = failureReply(
  "too-large",
  `The transaction would bring more than ${MAX_OPERATION_BYTES} bytes to one shard.`,
);

/** What belongs to one shard, besides the calls of a round. */
interface Part {
  readonly watched: WatchedKey[];
  readonly later: { readonly reads: string[]; readonly writes: string[] };
  bytes: number;
}

const mayHoldKeys = (answer: Verdict | Failure): boolean =>
  answer instanceof Failure ? !isDefinite(answer) : answer[0] === VERDICT.done;

export class CommitAttempt {
  readonly #shards: Shards;
  readonly #id: AttemptId;
  readonly #commit: Commit;
  readonly #end: (ending: Ending) => void;
  readonly #rounds: TransactionRounds;
  readonly #parts: ReadonlyMap<GroupId, Part>;
  /** The groups that were asked to prepare. */
  readonly #participants: GroupId[] = [];
  /** The participants that have answered the abort. */
  readonly #aborted = new Set<GroupId>();
  /** The decider's calls, where it does them as it decides, and prepares nothing. */
  #own: Assignment | null = null;
  #extensions = 0;
  #preparedBy: Millis;

  constructor(shards: Shards, id: AttemptId, commit: Commit, end: (ending: Ending) => void) {
    this.#shards = shards;
    this.#id = id;
    this.#commit = commit;
    this.#end = end;
    this.#preparedBy = commit.deadline;
    const { transaction, groups, groupOf, isApart } = commit;
    this.#rounds = new TransactionRounds(transaction.calls, groupOf, isApart);
    this.#parts = new Map(
      groups.map((group) => [group, { watched: [], later: { reads: [], writes: [] }, bytes: 0 }]),
    );
    for (const watched of transaction.watched) this.#parts.get(groupOf(watched))!.watched.push(watched);
  }

  start({ inOrder, timeoutMs }: Strategy): void {
    const { transaction, groups, groupOf, isApart, decider, isRun } = this.#commit;
    const assignments = this.#rounds.assign();
    for (const call of this.#rounds.left) {
      for (const each of databaseKeysOf(call)) {
        const { later } = this.#parts.get(groupOf(each))!;
        (call.spec.access === "read" ? later.reads : later.writes).push(binaryString(each.key));
      }
    }
    const isSimple = isRun !== true && !transaction.calls.some(isApart);
    if (isRun === true)
      this.#preparedBy = Math.min(this.#preparedBy, this.#shards.clock.now() + timeoutMs / 2);
    if (isSimple && (!inOrder || decider === groups.at(-1)))
      this.#own = assignments.get(decider) ?? { calls: [], places: [], replies: [] };
    const asked = groups.filter((group) => this.#own === null || group !== decider);
    const waits = inOrder || asked.length === 1;
    const prepare = (group: GroupId): Step => {
      this.#participants.push(group);
      return {
        type: "prepare",
        id: this.#id,
        waits,
        decider,
        timeoutMs,
        later: this.#parts.get(group)!.later,
      };
    };
    const from = (next: number): void => {
      if (next === asked.length) this.#goOn();
      else this.#round([asked[next]!], assignments, prepare, () => from(next + 1));
    };
    if (inOrder) from(0);
    else this.#round(asked, assignments, prepare, () => this.#goOn());
  }

  /** Sends to all at once. Ends the attempt as soon as one does not agree. */
  #round(
    groups: readonly GroupId[],
    assignments: ReadonlyMap<GroupId, Assignment>,
    stepFor: (group: GroupId) => Step,
    agreed: () => void,
  ): void {
    let open = groups.length;
    let isOver = false;
    if (open === 0) agreed();
    for (const group of groups) {
      if (isOver) return;
      const assignment = assignments.get(group);
      this.#send(group, stepFor(group), assignment?.calls ?? [], (answer) => {
        // The abort has overtaken this step, which was routed anew after a failover, and found nothing to drop.
        if (this.#aborted.has(group) && mayHoldKeys(answer)) this.#abortAt(group);
        if (isOver) return;
        if (answer instanceof Failure || answer[0] !== VERDICT.done) {
          isOver = true;
          if (!(answer instanceof Failure) && answer[0] === VERDICT.answered)
            this.#refuse(answer[1], [group]);
          else this.#giveUp(answer);
          return;
        }
        if (assignment !== undefined) assignment.replies = answer[1] as readonly Reply[];
        if (--open === 0) agreed();
      });
    }
  }

  #send(group: GroupId, step: Step, calls: readonly CommandCall[], done: StepCallback): void {
    const { transaction, ack } = this.#commit;
    const deadline = step.type === "prepare" ? this.#preparedBy : this.#commit.deadline;
    const part = this.#parts.get(group)!;
    // A prepared part is one record, which names its keys a second time.
    for (const call of calls)
      for (const { length } of [...call.args, ...keysOf(call)]) part.bytes += length + 1;
    if (part.bytes > MAX_OPERATION_BYTES) {
      done([VERDICT.answered, TOO_MANY_BYTES], null);
      return;
    }
    const watched = part.watched.splice(0);
    const mode = isAllOrNothing(transaction) ? ({ mode: "atomic" } as const) : {};
    this.#shards.send(group, { kind: "transaction", watched, calls, step, ...mode }, deadline, ack, done);
  }

  #goOn(): void {
    const { replies } = this.#rounds;
    let refusal = this.#rounds.collect();
    if (isAllOrNothing(this.#commit.transaction))
      refusal ??= replies.find((reply) => reply instanceof Failure);
    if (refusal !== undefined) this.#refuse(refusal);
    else if (this.#rounds.left.length === 0)
      this.#keepPinned(
        replies,
        (place) => this.#sourcesOf(place),
        (storable) => this.#decide(storable),
      );
    else if (++this.#extensions > MAX_ROUNDS) this.#refuse(TOO_MANY_ROUNDS);
    else {
      const assignments = this.#rounds.assign();
      const extend = { type: "extend", id: this.#id } as const;
      this.#round(
        [...assignments.keys()],
        assignments,
        () => extend,
        () => this.#goOn(),
      );
    }
  }

  #keepPinned(
    replies: readonly Reply[],
    sourcesOf: (place: number) => readonly GroupId[],
    next: (storable: readonly Reply[]) => void,
  ): void {
    const { transaction, decider, deadline, pins } = this.#commit;
    const { envelope } = transaction;
    if (envelope === undefined || pins === undefined) return next(replies);
    const keeping = { id: this.#id, envelope, decider, deadline, mayHold: pins, sourcesOf };
    return keepPinned(this.#shards, keeping, replies, (storable) =>
      storable instanceof Failure ? this.#giveUp(storable) : next(storable),
    );
  }

  /** The groups of a command's keys. A pop over several keys answers with the name of the one that it took from. */
  #sourcesOf(place: number): readonly GroupId[] {
    const { transaction, groupOf } = this.#commit;
    const call = transaction.calls[place]!;
    const keys = databaseKeysOf(call);
    const reply = this.#rounds.replies[place];
    const first: unknown = call.spec.access === "write" && Array.isArray(reply) ? reply[0] : null;
    const named = keys.find(
      ({ key }) => first instanceof Uint8Array && binaryString(key) === binaryString(first),
    );
    return (named === undefined ? keys : [named]).map(groupOf);
  }

  #decide(storable: readonly Reply[]): void {
    const { decider, groups, deadline } = this.#commit;
    const id = this.#id;
    const receipt = this.#receipt(this.#formed(storable), this.#own?.places ?? []);
    const waits = decider === groups.at(-1);
    const step = { type: "decide", id, waits, participants: this.#participants, receipt } as const;
    this.#send(decider, step, this.#own?.calls ?? [], (answer, seen) => {
      if (!(answer instanceof Failure) || isDefinite(answer)) {
        this.#onDecided(answer, seen);
        return;
      }
      const inquired: StepCallback = (outcome, index) => {
        if (outcome instanceof Failure) {
          this.#finishLate();
          this.#answer(answer, null);
        } else if (outcome[0] === VERDICT.forgotten) this.#onDecided([VERDICT.answered, answer], null);
        else this.#onDecided(outcome, index);
      };
      retryStep(this.#shards, decider, { type: "inquire", id }, inquired, deadline);
    });
  }

  /**
   * The caller's time is up, but the outcome may be only one step away. Without this, the keys would stay held
   * until the participants give up on the coordinator, which is also what happens if this fails.
   */
  #finishLate(): void {
    const id = this.#id;
    retryStep(this.#shards, this.#commit.decider, { type: "inquire", id }, (outcome) => {
      if (outcome instanceof Failure) return;
      finishAt(this.#shards, this.#participants, id, outcome[0] === VERDICT.done);
    });
  }

  #onDecided(answer: Verdict | Failure, seen: Seen | null): void {
    if (answer instanceof Failure || answer[0] === VERDICT.aborted) {
      this.#giveUp(answer);
      return;
    }
    const [verdict, own] = answer;
    if (verdict === VERDICT.done) {
      const others = { reply: this.#rounds.replies, places: this.#own?.places ?? [] };
      const reply = own instanceof Failure ? own : this.#formed(completed(others, own as readonly Reply[]));
      this.#end({ type: "committed", reply, seen, participants: this.#participants });
    } else {
      this.#abort();
      this.#answer(own, seen);
    }
  }

  /** A repeated request may be refused because of its first copy's effect; only the decider knows. */
  #refuse(refusal: Reply, sources = this.#commit.groups): void {
    this.#abort();
    this.#keepPinned(
      [refusal],
      () => sources,
      ([storable]) => this.#reportRefusal(storable!),
    );
  }

  #reportRefusal(refusal: Reply): void {
    const receipt = this.#receipt(refusal, []);
    if (receipt === null) {
      this.#answer(refusal, null);
      return;
    }
    const { decider, deadline } = this.#commit;
    const done: StepCallback = (answer, seen) =>
      this.#answer(answer instanceof Failure ? answer : answer[1], seen);
    retryStep(this.#shards, decider, { type: "refuse", receipt }, done, deadline);
  }

  #formed(replies: Reply): Reply {
    return this.#commit.asCommand === true ? (replies as readonly Reply[])[0]! : replies;
  }

  #receipt(whole: Reply, places: readonly number[]): Receipt | null {
    const { transaction, asCommand } = this.#commit;
    const { envelope } = transaction;
    if (envelope === undefined) return null;
    const request =
      asCommand === true ? ({ kind: "command", ...transaction.calls[0]! } as const) : transaction;
    const digest = envelope.kind === "idempotency" ? digestOf(request) : "";
    // What is too long to be remembered need not go through the decider's log.
    const ownBytes = (this.#own?.calls ?? [])
      .flatMap(({ args }) => args)
      .reduce((sum, { length }) => sum + length, 0);
    const room = Math.max(maxKeptBytes(false), maxKeptBytes(takesData(transaction)) - ownBytes);
    const reply = decodeKept(encodeKept("", whole, room), 0);
    return { envelope, digest, reply, places: Array.isArray(reply) ? places : [] };
  }

  #giveUp(answer: Verdict | Failure): void {
    this.#abort();
    if (answer instanceof Failure)
      this.#end({ type: "again", why: isDefinite(answer) ? answer : GIVEN_UP, floor: 0 });
    else this.#end({ type: "again", why: GIVEN_UP, floor: answer[1] as number });
  }

  #abort(): void {
    for (const group of this.#participants) this.#abortAt(group);
  }

  #abortAt(group: GroupId): void {
    finishAt(this.#shards, [group], this.#id, false, () => this.#aborted.add(group));
  }

  /**
   * A guard makes every part atomic, and turns a changed key into a conflict. A caller that did not request
   * that mode gets the reply of EXEC.
   */
  #answer(remembered: Reply, seen: Seen | null): void {
    resolvePinned(this.#shards, remembered, this.#commit.deadline, (reply) => {
      const isChanged = reasonOfReply(reply) === "key-changed";
      const isExec = this.#commit.transaction.mode === undefined;
      this.#end({ type: "answered", reply: isChanged && isExec ? NULL_ARRAY : reply, seen });
    });
  }
}
