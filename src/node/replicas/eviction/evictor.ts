/**
 * Keeps a shard within its size limit (data/shard/eviction/SPEC.md). The leader brings the catalog's limit
 * into the log, has older data measured, borrows room, and chooses the keys to evict, one step at a time. The
 * other replicas report the keys that they serve.
 */
import { binaryBytes } from "../../../core/bytes.ts";
import { type EvictionPolicy, isByUse, roomOf } from "../../../core/keys/eviction.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import type { Bound } from "../../../data/engine/limits/bound.ts";
import type { ShardMachine } from "../../../data/shard/apply.ts";
import type { CandidatePage } from "../../../data/shard/eviction/candidates.ts";
import { type CallWord, internalCallOf } from "../../../data/shard/internal-call.ts";
import type { RoomMaker } from "../hosting/applier.ts";
import { Borrower, type BorrowerHost } from "./borrower.ts";
import type { Sharing, WantedBound } from "./share.ts";
import { Victims } from "./victims.ts";

export interface EvictorHost extends BorrowerHost {
  isLeader(): boolean;
  /** What the catalog says of this shard; null if it does not know the shard. */
  wantedBound(): WantedBound | null;
  /** Proposes an internal command here; null: it was not executed. */
  propose(call: CommandCall, done: (reply: Reply | null) => void): void;
  /** Runs an internal command as a client's would be; a read sees this replica's state. */
  ask(call: CommandCall, done: (reply: Reply) => void): void;
}

const RETRY_MS = 100;
const MAX_VICTIMS = 1000;
/** A share of the keys of a shard, so that writes go on between the steps of a large eviction. */
const MAX_VICTIMS_SHARE = 1 / 4;
/** The size of the keys in one command. */
const MAX_KEYS_BYTES = 256 * 1024;
const REPORT_MS = 100;
const MAX_REPORTED_KEYS = 4000;

export class Evictor implements RoomMaker {
  polls = 0;
  lastVainPoll = 0;
  readonly #borrower: Borrower;
  #holdsWrites = false;
  readonly #host: EvictorHost;
  readonly #machine: () => ShardMachine;
  #victims: Victims | null = null;
  #policy: EvictionPolicy | null = null;
  #isWorking = false;
  #isClosed = false;
  /** The next excess starts a search, even if the shard counts as having nothing to evict. */
  #searchesAgain = false;
  /** The keys that this follower has served since its last report. */
  readonly #served = new Set<string>();
  #servedBytes = 0;
  #isReporting = false;

  constructor(host: EvictorHost, machine: () => ShardMachine) {
    this.#host = host;
    this.#machine = machine;
    this.#borrower = new Borrower(host);
  }

  onLead(): void {
    this.#victims = null;
    this.#searchesAgain = true;
    this.advance();
  }

  /** Starts the next step, unless one is under way. */
  advance(): void {
    if (this.#isWorking || this.#isClosed || !this.#host.isLeader()) return;
    const { bound } = this.#machine();
    const wanted = this.#host.wantedBound();
    const sharing = wanted?.sharing ?? null;
    if (bound !== null && bound.policy !== this.#policy) {
      this.#victims = null;
      this.#policy = bound.policy;
    }
    if (wanted !== null && isNews(wanted, bound)) {
      this.#order(".bound", [wanted.catalogVersion, wanted.limit, wanted.policy]);
      // In the same entry, so that no write meets the bare share.
      if (sharing !== null) this.#propose(".share", [sharing.step]);
    } else if (!bound?.size) this.#victims = null;
    else if (sharing !== null && isOutdated(bound, sharing)) this.#order(".share", [sharing.step]);
    else if (!bound.size.isComplete) this.#order(".measure", []);
    else if (bound.excess > 0) this.#makeRoom(bound, sharing);
    else if (this.#victims?.isSurveying === true) this.#search(this.#victims);
  }

  onWritesHeld(areHeld: boolean): void {
    this.#holdsWrites = areHeld;
    if (areHeld) this.#host.clock.defer(() => this.advance());
  }

  onServed(key: string): void {
    if (this.#served.size >= MAX_REPORTED_KEYS || this.#servedBytes >= MAX_KEYS_BYTES) return;
    if (this.#served.has(key) || this.#host.isLeader()) return;
    this.#served.add(key);
    this.#servedBytes += key.length;
    this.#reportSoon();
  }

  close(): void {
    this.#isClosed = true;
  }

  reopen(): void {
    this.#isClosed = false;
  }

  #reportSoon(): void {
    if (this.#isReporting || this.#served.size === 0) return;
    this.#isReporting = true;
    this.#host.clock.setTimer(REPORT_MS, () => {
      this.#isReporting = !this.#isClosed;
      if (this.#isClosed) return;
      const keys = [...this.#served];
      this.#served.clear();
      this.#servedBytes = 0;
      // A report that is lost only makes the leader's choice worse.
      this.#host.ask(internalCallOf(".used", keys), () => {
        this.#isReporting = false;
        this.#reportSoon();
      });
    });
  }

  #makeRoom(bound: Bound, sharing: Sharing | null): void {
    const mayEvict = bound.policy !== "noeviction" && (bound.evicts || this.#searchesAgain);
    const victims = mayEvict ? this.#victims : null;
    if (victims !== null && victims.noneSince !== null) this.#giveUp(victims.noneSince, victims.sawKeysInUse);
    else if (victims?.needsPage(this.#holdsWrites) === true) this.#search(victims);
    else if (bound.loans === null) {
      if (mayEvict) this.#evict();
    } else if (sharing !== null && (mayEvict || !bound.isFull || bound.capacity < 0 || this.#holdsWrites))
      this.#borrow(sharing, mayEvict ? (victims?.peek()?.rank ?? 0) : Infinity);
  }

  #borrow(sharing: Sharing, rank: number): void {
    const poll = ++this.polls;
    this.#isWorking = true;
    this.#borrower.borrow({ sharing, rank, holdsWrites: () => this.#holdsWrites }, (outcome) => {
      const loans = this.#machine().bound?.loans;
      if (this.#isClosed || !loans) return this.#goOn(false);
      const told = rank === Infinity ? 0 : rank;
      if (outcome.type === "wait") {
        // The shard that it waits for may be waiting for this one, because of an old rank.
        if (told !== loans.rank) this.#propose(".borrowed", [loans.borrowed, told, 0]);
        return this.#goOn(false, outcome.delay);
      }
      // A poll across the end of a step may have counted its slice twice.
      const isFull = outcome.type === "full" && this.#host.wantedBound()?.sharing?.step === sharing.step;
      if (isFull && rank !== Infinity) {
        this.#propose(".borrowed", [outcome.borrowed, told, 0]);
        return this.#evict();
      }
      if (isFull) this.lastVainPoll = poll;
      return this.#order(".borrowed", [outcome.borrowed, told, Number(isFull)]);
    });
  }

  /** Proposes about twice as many victims as make the room, or begins the search for them. */
  #evict(): void {
    const { bound, keys } = this.#machine();
    const { policy, capacity, excess, bytes } = bound!;
    const victims = this.#victims;
    if (victims === null) {
      this.#victims = new Victims(policy === "volatile-ttl", ({ key, used }) => {
        return !isByUse(policy) || (this.#machine().uses.of(key, 0)?.order ?? 0) <= used;
      });
      return this.#search(this.#victims);
    }
    const room = roomOf(capacity);
    const part = Math.min(MAX_VICTIMS_SHARE, (2 * (excess + room)) / (bytes + 1));
    const count = Math.min(MAX_VICTIMS, Math.ceil(part * (keys + 1)));
    const next = victims.take(count, MAX_KEYS_BYTES);
    const words = next.flatMap(({ key, version }) => [key, version]);
    return this.#order(".evict", [room, ...words], (done) => victims.putBack(next.slice(Number(done))));
  }

  #search(victims: Victims): void {
    const { commandNumber } = this.#machine();
    const { from, to } = victims.nextSpan;
    this.#isWorking = true;
    this.#host.ask(
      internalCallOf(".candidates", (to === "" ? [from] : [from, to]).map(binaryBytes)),
      (page) => {
        if (Array.isArray(page)) victims.add(page as unknown as CandidatePage, commandNumber);
        this.#goOn(Array.isArray(page));
      },
    );
  }

  /** Lets the shard refuse what would grow it. Keys in use are freed without a write that would end this. */
  #giveUp(since: number, looksAgain: boolean): void {
    this.#victims = null;
    this.#searchesAgain = false;
    if (this.#machine().bound!.evicts) this.#order(".evict-none", [since]);
    else this.advance();
    if (looksAgain) this.#host.clock.setTimer(RETRY_MS, () => this.onLead());
  }

  #order(name: string, words: readonly CallWord[], done?: (reply: Reply) => void): void {
    this.#isWorking = true;
    this.#propose(name, words, (reply) => {
      if (typeof reply === "number") done?.(reply);
      this.#goOn(reply !== null && !(reply instanceof Failure));
    });
  }

  /** Without `done`, the next step finds out from the state whether it was lost. */
  #propose(name: string, words: readonly CallWord[], done: (reply: Reply) => void = () => undefined): void {
    // Deferred, because the caller may be in the middle of applying an entry.
    this.#host.clock.defer(() => this.#host.propose(internalCallOf(name, words), done));
  }

  #goOn(hasSucceeded: boolean, delay = RETRY_MS): void {
    const next = (): void => {
      this.#isWorking = false;
      this.advance();
    };
    if (hasSucceeded) this.#host.clock.defer(next);
    else this.#host.clock.setTimer(delay, next);
  }
}

const isOutdated = ({ loans }: Bound, { step }: Sharing): boolean =>
  loans === null || (loans.copied > 0 && loans.copiedIn < step);

function isNews({ catalogVersion, limit, policy }: WantedBound, bound: Bound | null): boolean {
  if (bound === null) return limit > 0 || policy !== "noeviction";
  return catalogVersion > bound.catalogVersion && (limit !== bound.limit || policy !== bound.policy);
}
