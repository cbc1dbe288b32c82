/** The leader's side of one `kvorum verify` of a shard: its rounds, and what they have found (SPEC.md). */
import type { Damage, KeyFinding, RepairOrder } from "../../../api/admin.ts";
import type { GroupId } from "../../../core/ids.ts";
import { escapedKey } from "../../../data/engine/failures.ts";
import type { NodeContext } from "../../context.ts";
import { type BackgroundTask, sleep } from "../../moving/ranges/background-task.ts";
import { NOTE_ID, NOTE_SPACE } from "../../replicas/refusals.ts";
import { Mender } from "./mender.ts";
import type { SelfCheck } from "./messages.ts";
import { areEqual, Interrupted, LeaderChanged, MissedStep, type Participants } from "./participants.ts";
import { pathOf } from "./records.ts";
import { findSuspects, type Suspect } from "./suspects.ts";

/** Rounds that may change something. A last one only compares. */
const MAX_ROUNDS = 8;
/** Rounds that are repeated because a busy replica has missed a pause, with no key repaired in between. */
const MAX_MISSES = 5;
/** A pause takes no further suspect after this time, and the shard then serves for as long. */
const PAUSE_MS = 50;

export interface Round {
  readonly participants: Participants;
  readonly checks: readonly SelfCheck[];
  readonly digestsDiffer: boolean;
  /** The voters that are not among the participants. */
  readonly absent: readonly string[];
}

export interface Findings {
  /** The keys that must not be served. */
  readonly keys: readonly string[];
  readonly isPartial: boolean;
  /** A repair has seen all keys on all voters, so the others are sound. */
  readonly isRepaired: boolean;
  /** None of the keys is damaged on all replicas alike. */
  readonly isConfinedToDifferences: boolean;
}

type State = KeyFinding["state"];

const isLeft = (state: State): boolean => state === "undecided" || state === "damaged";

export class Examination {
  /** Null: nothing is to be changed. */
  readonly order: RepairOrder | null;
  /** The last round has changed something, so another has to compare the result; or it has to be repeated. */
  needsRound = false;
  /** The nodes whose replicas, in the last round, had refused writes or damaged copies of keys that differ. */
  unsound: readonly string[] = [];
  /** The version of the catalog at the beginning. */
  readonly since: number;
  readonly #node: NodeContext;
  /** The keys that were closed at the beginning. */
  readonly #closed: readonly string[];
  #isOpened = false;
  readonly #group: GroupId;
  #rounds = 0;
  #misses = 0;
  readonly #mended = new Map<string, State>();
  #mendedInternal = 0;
  readonly #mendedTotals = new Set<string>();
  // Of the last round:
  #left = new Map<Suspect, State>();
  #problems: string[] = [];
  #isInterrupted = false;
  #isPartial = false;
  /** It has run to its end, with all voters. */
  #isWhole = false;

  constructor(node: NodeContext, group: GroupId, order: RepairOrder | null) {
    this.#node = node;
    this.#group = group;
    this.order = order;
    this.since = node.table().catalog.version;
    this.#closed = node.table().group(group)?.damaged?.keys ?? [];
  }

  get findings(): Findings {
    const isRepaired = this.order !== null && this.#isWhole && !this.#isPartial;
    // What a repair leaves miscounted on all replicas must be readable, since only a client can rebuild it.
    const left = [...this.#left].flatMap(([suspect, state]) =>
      isRepaired && state === "damaged" ? [] : suspect,
    );
    return {
      keys: left.flatMap(({ key }) => key ?? []),
      isPartial: this.#isPartial,
      isRepaired,
      isConfinedToDifferences: left.every(({ differs }) => differs),
    };
  }

  /** The catalog has opened all keys that are not among the `findings`. */
  noteOpened(): void {
    this.#isOpened = true;
  }

  noteProblem(problem: string): void {
    this.#problems.push(problem);
  }

  /** Undefined if there is nothing to tell, and no repair was asked for. */
  get damage(): Damage | undefined {
    const earlier: State = this.#isOpened ? "reopened" : "closed";
    const states = new Map([...this.#closed.map((key) => [key, earlier] as const), ...this.#mended]);
    const internal: State[] = [];
    for (const [{ key }, state] of this.#left)
      if (key === null) internal.push(state);
      else states.set(key, state);
    const keys = [...states.keys()].sort().map((key) => ({ key: escapedKey(key), state: states.get(key)! }));
    const remains =
      this.#left.size + this.#problems.length > 0 || (this.#closed.length > 0 && !this.#isOpened);
    const notes = [
      ...this.#mendedTotals,
      ...(this.#mendedInternal > 0
        ? [`records that belong to no key: ${this.#mendedInternal} repaired`]
        : []),
      ...(internal.length > 0
        ? [
            `records that belong to no key: ${internal.length} ${internal.includes("undecided") ? "undecided" : "different"}`,
          ]
        : []),
      ...this.#problems,
    ];
    return remains || this.order !== null
      ? { remains, keys, notes, ...(this.#isInterrupted && { isInterrupted: true }) }
      : undefined;
  }

  *round(round: Round): BackgroundTask {
    const { participants, checks, digestsDiffer } = round;
    this.needsRound = false;
    this.#left.clear();
    this.#isWhole = this.#isPartial = false;
    this.#problems = wrongTotalsOf(round);
    this.unsound = participants.members.map(({ name }) => name);
    const hasRefused = checks.map(({ refusals = [] }) => refusals.length > 0);
    try {
      const { suspects, isComplete, differInMore } = yield* findSuspects(participants, checks, digestsDiffer);
      this.#left = new Map(suspects.map((suspect) => [suspect, suspect.differs ? "differs" : "damaged"]));
      this.unsound = this.unsound.filter(
        (_, at) => hasRefused[at]! || suspects.some(({ differs, damagedAt }) => differs && damagedAt.has(at)),
      );
      this.#isPartial = differInMore;
      if (!isComplete) this.#problems.push("more keys may be affected than one run can list");
      if (this.order !== null && this.#rounds < MAX_ROUNDS) yield* this.#repair(round, this.order);
      const isDone = this.order !== null || suspects.length + this.#problems.length === 0;
      if (isDone && !digestsDiffer && round.absent.length === 0 && hasRefused.includes(true))
        yield* forgetRefusals(participants);
      this.#rounds++;
      this.#isWhole = round.absent.length === 0;
    } catch (error) {
      if (!(error instanceof Interrupted)) throw error;
      // The whole round, since the other replicas may have left the pause, and have given up their snapshots.
      this.needsRound = error instanceof MissedStep && this.order !== null && ++this.#misses <= MAX_MISSES;
      if (this.needsRound) return;
      this.#isInterrupted = error instanceof LeaderChanged;
      this.#problems.push(`not finished: ${error.message}`);
    }
  }

  *#repair(round: Round, { prefer = [] }: RepairOrder): BackgroundTask {
    const { participants, checks, absent } = round;
    if (absent.length > 0)
      throw new Interrupted(`a repair needs ${absent.join(" and ")} too, up and on the same release`);
    const epochs = checks.map(({ epoch }) => epoch);
    if (!areEqual(epochs)) throw new Interrupted("only some replicas have been flushed");
    const names = participants.members.map(({ name }) => name);
    const preferred = prefer.map((name) => names.indexOf(name)).find((at) => at >= 0);
    const mender = new Mender(participants, checks, preferred ?? null);

    const paused = yield* participants.pause();
    const meta = yield* mender.mendMeta(paused);
    this.needsRound = (yield* participants.ask("commit", () => meta)).includes(true);
    for (const note of wrongTotalsOf(round)) this.#mendedTotals.add(`${note} (corrected)`);
    this.#problems = this.#problems.filter((problem) => !wrongTotalsOf(round).includes(problem));
    // Otherwise all that was written since the snapshot differs too. Damaged keys cannot wait, as they may be the cause.
    const areAligned = areEqual(paused.map(({ commandNumber }) => commandNumber));
    const waiting = [...this.#left.keys()]
      .filter(({ damagedAt, isShared }) => areAligned || (damagedAt.size > 0 && !isShared))
      .sort((a, b) => Number(a.isShared) - Number(b.isShared));
    const { clock } = this.#node;
    while (waiting.length > 0) {
      yield* sleep(PAUSE_MS);
      yield* participants.pause();
      const until = clock.now() + PAUSE_MS;
      const outcomes = new Map<Suspect, State | null>();
      do {
        const suspect = waiting.pop()!;
        outcomes.set(suspect, yield* mender.mend(suspect));
      } while (waiting.length > 0 && (clock.now() < until || waiting.at(-1)!.isShared));
      // Before the commit, so that the log names these keys even if its answer is lost.
      for (const [{ key }, state] of outcomes)
        if (key !== null && state !== null && !isLeft(state))
          this.#node.logger.warn({ group: this.#group, key: escapedKey(key), state }, "repairing a key");
      // If only the leader made a change that all have to make, a later vote would undo what it then acknowledges.
      const isForAll = [...outcomes.values()].some((state) => state === "recounted" || state === "removed");
      const isLast = (at: number): boolean => isForAll && participants.members[at]!.leads;
      yield* participants.ask("commit", (at) => (isLast(at) ? undefined : null));
      if (isForAll) yield* participants.ask("commit", (at) => (isLast(at) ? null : undefined));
      for (const [suspect, state] of outcomes) this.#note(suspect, state ?? "repaired");
    }
  }

  #note(suspect: Suspect, state: State): void {
    if (isLeft(state)) {
      this.#left.set(suspect, state);
      return;
    }
    this.#left.delete(suspect);
    this.needsRound = true;
    if (suspect.key !== null && !this.#mended.has(suspect.key)) this.#misses = 0;
    if (suspect.key === null) this.#mendedInternal++;
    // The other outcomes call for a look at the key, and must not be hidden.
    else if (state !== "repaired" || !this.#mended.has(suspect.key)) this.#mended.set(suspect.key, state);
  }
}

function* forgetRefusals(participants: Participants): BackgroundTask {
  yield* participants.pause();
  yield* participants.ask("stage", () => ({ path: pathOf(NOTE_SPACE, NOTE_ID), offset: 0, piece: null }));
  yield* participants.ask("commit", () => null);
}

const wrongTotalsOf = ({ participants, checks }: Round): string[] =>
  checks.flatMap(({ wrongTotals }, at) =>
    wrongTotals === null ? [] : `${participants.members[at]!.name}: ${wrongTotals}`,
  );
