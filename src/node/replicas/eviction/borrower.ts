/**
 * Finds room at the other shards of a keyspace, for the leader of one that is over its capacity
 * (data/shard/eviction/SPEC.md, "Loans").
 */
import type { GroupId } from "../../../core/ids.ts";
import { roomOf } from "../../../core/keys/eviction.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { Clock } from "../../../core/world.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import type { LoanReport } from "../../../data/shard/eviction/lending.ts";
import { internalCall, internalCallOf } from "../../../data/shard/internal-call.ts";
import { askEach } from "../../network/peers/questions.ts";
import {
  type Account,
  accountsOf,
  capacityOf,
  colderThan,
  type Loan,
  loansByEviction,
  loansForDeficit,
  loansOfRoom,
  sumOf,
} from "./loan-plan.ts";
import type { Sharing } from "./share.ts";

export interface BorrowerHost {
  readonly clock: Clock;
  /** Runs an internal command at any shard; a read is linearizable. */
  askShard(group: GroupId, call: CommandCall, timeout: Millis, done: (reply: Reply) => void): void;
}

export interface Need {
  readonly sharing: Sharing;
  /** The rank of the shard's next victim; infinity if it has none, 0 if it has not looked yet. */
  readonly rank: number;
  holdsWrites(): boolean;
}

export type Outcome =
  /** `lent`: the shard may have room now. `full`: it has to evict or refuse. */
  | { readonly type: "lent" | "full"; readonly borrowed: number }
  | { readonly type: "wait"; readonly delay: Millis };

/** How long writers wait for a shard that may have room and does not answer; longer than a failover. */
const SILENCE_MS = 2500;
/** How long they wait for a shard that has better victims, and is behind with its eviction. */
const BACKLOG_MS = 300;
const MIN_DELAY_MS = 2;
const MAX_DELAY_MS = 250;
/** For so long after the keyspace was full, the room that eviction leaves is not worth borrowing. */
const STAYS_FULL_MS = 1000;
/** A wait is forgotten when nothing has come up against it for so long. */
const FORGET_WAIT_MS = 10_000;

export class Borrower {
  readonly #host: BorrowerHost;
  /** The groups that have failed to answer, and whether they are being asked again. Nobody waits for them. */
  readonly #silent = new Map<GroupId, boolean>();
  #fullAt: Millis = -Infinity;
  #wait: { readonly since: Millis; readonly last: Millis } | null = null;

  constructor(host: BorrowerHost) {
    this.#host = host;
  }

  borrow(need: Need, done: (outcome: Outcome) => void): void {
    const began = this.#host.clock.now();
    this.#poll(need.sharing, (reports) => {
      const accounts = accountsOf(reports, reports.size === need.sharing.groups.length);
      const own = accounts.find(({ shard }) => shard === need.sharing.shard);
      if (own === undefined) return done({ type: "wait", delay: MAX_DELAY_MS });
      const plan = own.room >= 0 ? [] : this.#plan(need, own, accounts, began);
      return "type" in plan ? done(plan) : this.#takeLoans(need.sharing, own, plan, done);
    });
  }

  #plan(need: Need, own: Account, accounts: readonly Account[], began: Millis): readonly Loan[] | Outcome {
    const { clock } = this.#host;
    const now = clock.now();
    const { rank, sharing } = need;
    const others = accounts.filter((account) => account !== own);
    const free = sharing.maxBytes - sumOf(accounts, "bytes");
    const spare = others.reduce((sum, { room }) => sum + Math.max(0, room), 0);
    const leftByEviction = accounts.reduce((sum, { bytes }) => sum + roomOf(bytes), 0);
    const staysFull = rank !== Infinity && now - this.#fullAt < STAYS_FULL_MS && spare <= 2 * leftByEviction;
    const areAll = accounts.length === sharing.groups.length;
    if (spare > 0 && !staysFull) {
      if (areAll) this.#wait = null;
      return loansOfRoom(own, others);
    }

    const since = this.#wait !== null && began - this.#wait.last < FORGET_WAIT_MS ? this.#wait.since : began;
    const hasWaited = (limit: Millis): boolean => need.holdsWrites() && now - since >= limit;
    const colder = colderThan(rank, clock.wall(), others);
    // The rest of the limit is at a shard that is silent, or has not heard yet that the limit was raised.
    const lacksShares = free > 0 && (!areAll || sumOf(accounts, "share") < sharing.maxBytes);
    const isBehind = colder.length > 0 && loansByEviction(own, colder, false).length === 0;
    this.#wait = lacksShares || isBehind ? { since, last: now } : null;
    const wait: Outcome = { type: "wait", delay: Math.min(MAX_DELAY_MS, MIN_DELAY_MS + (now - since) / 4) };
    if (lacksShares ? !hasWaited(SILENCE_MS) : isBehind && !hasWaited(BACKLOG_MS)) return wait;

    this.#fullAt = rank === Infinity ? -Infinity : now;
    const loans = loansByEviction(own, colder, rank === Infinity);
    if (loans.length > 0) return loans;
    if (rank === Infinity && capacityOf(own) < 0) {
      const recalled = loansForDeficit(own, others);
      if (recalled.length > 0) return recalled;
      // The shard that has the rest is silent.
      if (!need.holdsWrites()) return { type: "wait", delay: MAX_DELAY_MS };
    }
    return rank === Infinity && isBehind ? wait : { type: "full", borrowed: own.borrowed };
  }

  #poll({ groups }: Sharing, done: (reports: ReadonlyMap<number, LoanReport>) => void): void {
    const reports = new Map<number, LoanReport>();
    let open = 1;
    const arrive = (): void => (--open === 0 ? done(reports) : undefined);
    for (const [shard, group] of groups.entries()) {
      if (this.#silent.get(group) === true) continue;
      const isAwaited = !this.#silent.has(group);
      if (isAwaited) open++;
      else this.#silent.set(group, true);
      this.#host.askShard(group, internalCall(".loans"), SILENCE_MS, (reply) => {
        if (reply instanceof Failure) this.#silent.set(group, false);
        else this.#silent.delete(group);
        if (Array.isArray(reply)) reports.set(shard, reply as unknown as LoanReport);
        if (isAwaited) arrive();
      });
    }
    arrive();
  }

  /** A loan whose answer is lost shows in the next poll. */
  #takeLoans(
    { groups }: Sharing,
    own: Account,
    loans: readonly Loan[],
    done: (outcome: Outcome) => void,
  ): void {
    if (loans.length === 0) return done({ type: "lent", borrowed: own.borrowed });
    const ask = ({ lender, bytes, takes }: Loan, answered: (reply: Reply) => void): void => {
      const call = internalCallOf(".lend", [own.shard, bytes, takes, lender.borrowed]);
      this.#host.askShard(groups[lender.shard]!, call, SILENCE_MS, answered);
    };
    return askEach<Loan, Reply>(loans, ask, (answers) => {
      const replies = [...answers.values()];
      const bytes = replies.reduce<number>((sum, reply) => sum + (typeof reply === "number" ? reply : 0), 0);
      const hasFailed = bytes === 0 && replies.some((reply) => reply instanceof Failure);
      done(
        hasFailed ? { type: "wait", delay: MAX_DELAY_MS } : { type: "lent", borrowed: own.borrowed + bytes },
      );
    });
  }
}
