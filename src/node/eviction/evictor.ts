/**
 * Keeps a shard within its size limit (data/shard/eviction/SPEC.md). The leader brings the catalog's limit
 * into the log, has older data measured, and chooses the keys to evict, one command at a time. The other
 * replicas report the keys that they serve.
 */
import { binaryBytes } from "../../core/bytes.ts";
import type { EvictionPolicy } from "../../core/eviction.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import type { Bound } from "../../data/engine/bound.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import type { ShardMachine } from "../../data/shard/apply.ts";
import type { CandidatePage } from "../../data/shard/eviction/candidates.ts";
import { type CallWord, internalCallOf } from "../../data/shard/internal-call.ts";
import { type Victim, Victims } from "./victims.ts";

export type WantedBound = Pick<Bound, "catalogVersion" | "limit" | "policy">;

export interface EvictorHost {
  readonly clock: Clock;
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
/** Eviction goes this far below the limit, so that not every write needs one. */
const ROOM_SHARE = 1 / 100;
const MAX_ROOM_BYTES = 1024 * 1024;
/** Of the keys in one command. */
const MAX_KEYS_BYTES = 256 * 1024;
const REPORT_MS = 100;
const MAX_REPORTED_KEYS = 4000;

export class Evictor {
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
  }

  onLead(): void {
    this.#victims = null;
    this.#searchesAgain = true;
    this.tend();
  }

  /** Starts the next step, unless one is under way. */
  tend(): void {
    if (this.#isWorking || this.#isClosed || !this.#host.isLeader()) return;
    const { bound } = this.#machine();
    const wanted = this.#host.wantedBound();
    if (wanted !== null && isNews(wanted, bound))
      this.#order(".bound", [wanted.catalogVersion, wanted.limit, wanted.policy]);
    else if (bound?.size?.isComplete === false) this.#order(".measure", []);
    else if (bound === null || bound.excess <= 0 || bound.policy === "noeviction") return;
    else if (bound.evicts || this.#searchesAgain) this.#makeRoom(bound);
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

  #reportSoon(): void {
    if (this.#isReporting || this.#served.size === 0) return;
    this.#isReporting = true;
    this.#host.clock.setTimer(REPORT_MS, () => {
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

  #makeRoom(bound: Bound): void {
    if (bound.policy !== this.#policy) this.#victims = null;
    this.#policy = bound.policy;
    const victims = (this.#victims ??= new Victims(bound.policy === "volatile-ttl"));
    const room = Math.min(MAX_ROOM_BYTES, Math.floor(bound.limit * ROOM_SHARE));
    const next = this.#take(victims, bound, room);
    if (next.length > 0) {
      const words = next.flatMap(({ key, version }) => [key, version]);
      this.#order(".evict", [room, ...words], (done) => victims.chosen.unshift(...next.slice(Number(done))));
    } else if (victims.noneSince === null) {
      this.#search(victims);
    } else {
      this.#giveUp(victims.noneSince, victims.sawKeysInUse);
    }
  }

  /** About as many victims as make the room, without those that were used after they were chosen. */
  #take({ chosen }: Victims, { excess, size, tracksUses }: Bound, room: number): readonly Victim[] {
    const { keys, uses } = this.#machine();
    const wanted = Math.min(MAX_VICTIMS, Math.ceil((2 * (excess + room) * keys) / size!.bytes));
    const next: Victim[] = [];
    let bytes = 0;
    let at = 0;
    for (; at < chosen.length && next.length < wanted && bytes < MAX_KEYS_BYTES; at++) {
      const victim = chosen[at]!;
      if (tracksUses && (uses.of(victim.key, 0)?.order ?? 0) >= victim.chosenAt + 1) continue;
      next.push(victim);
      bytes += victim.key.length;
    }
    chosen.splice(0, at);
    return next;
  }

  #search(victims: Victims): void {
    const { commandNumber, keys } = this.#machine();
    this.#isWorking = true;
    this.#host.ask(internalCallOf(".candidates", [binaryBytes(victims.cursor)]), (page) => {
      if (Array.isArray(page)) victims.add(page as unknown as CandidatePage, commandNumber, keys);
      this.#goOn(Array.isArray(page));
    });
  }

  /** Lets the shard refuse what would grow it. Keys in use are freed without a write that would end this. */
  #giveUp(since: number, looksAgain: boolean): void {
    this.#victims = null;
    this.#searchesAgain = false;
    if (this.#machine().bound!.evicts) this.#order(".evict-none", [since]);
    if (looksAgain) this.#host.clock.setTimer(RETRY_MS, () => this.onLead());
  }

  #order(name: string, words: readonly CallWord[], done?: (reply: Reply) => void): void {
    this.#isWorking = true;
    // Deferred, because the caller may be in the middle of applying an entry.
    this.#host.clock.defer(() =>
      this.#host.propose(internalCallOf(name, words), (reply) => {
        if (typeof reply === "number") done?.(reply);
        this.#goOn(reply !== null && !(reply instanceof Failure));
      }),
    );
  }

  #goOn(hasSucceeded: boolean): void {
    const next = (): void => {
      this.#isWorking = false;
      this.tend();
    };
    if (hasSucceeded) this.#host.clock.defer(next);
    else this.#host.clock.setTimer(RETRY_MS, next);
  }
}

function isNews({ catalogVersion, limit, policy }: WantedBound, bound: Bound | null): boolean {
  if (bound === null) return limit > 0 || policy !== "noeviction";
  return catalogVersion > bound.catalogVersion && (limit !== bound.limit || policy !== bound.policy);
}
