/**
 * Decides when leadership moves to the chosen node (leader-choice.ts): only after the choice has been stable
 * for a while, and not soon after a previous move caused by requests. Each node keeps a seat, the state of
 * this decision, for every shard that it has led.
 *
 *   leads --look--> another node is chosen --(sustained)--> due --moved--> follows, remembers the transfer
 *                   the choice changes: the wait restarts
 *
 * A new leader keeps the leadership for a cool-down. A node that transfers the same leadership again waits
 * twice as long as last time, so load that alternates between two front ends moves it less and less often.
 */
import type { NodeId } from "../ids.ts";
import type { Millis } from "../replication/machine.ts";
import {
  CHOICE_RULES,
  type ChoiceRules,
  type LeaderChoice,
  type LeaderReason,
  type LeaderView,
  chooseLeader,
} from "./leader-choice.ts";

export interface SeatRules extends ChoiceRules {
  /** The half-life of request counts. */
  readonly halfLife: Millis;
  /** How long requests must be clearly nearer to another node before it gets the leadership. */
  readonly sustained: Millis;
  /** How long the preferred node must be fit before it gets the leadership. */
  readonly preferredAfter: Millis;
  /** How long a leadership held here by requests stays after they have become too few. */
  readonly lingering: Millis;
  /**
   * How long a new leader ignores requests as a reason to transfer. Doubles with each transfer, up to
   * `maxCoolDown`.
   */
  readonly coolDown: Millis;
  readonly maxCoolDown: Millis;
  /** The cool-down is reset if the last transfer is older than this. More than twice `maxCoolDown`. */
  readonly forgotten: Millis;
  /** The delay before a failed transfer is retried. */
  readonly retryAfter: Millis;
}

export const SEAT_RULES: SeatRules = {
  ...CHOICE_RULES,
  halfLife: 5000,
  sustained: 3000,
  preferredAfter: 2000,
  lingering: 30_000,
  coolDown: 10_000,
  maxCoolDown: 300_000,
  forgotten: 900_000,
  retryAfter: 5000,
};

/** `lingering`: leadership stays for now, because requests kept it here until recently. */
export type SeatReason = LeaderReason | "lingering";

export interface SeatDecision extends Omit<LeaderChoice, "reason"> {
  readonly reason: SeatReason;
  /** When the choice last changed. */
  readonly since: Millis;
  /** When this node became leader. */
  readonly ledSince: Millis;
  /** Before then the leadership does not move because of requests; one that lingers does not move at all. */
  readonly restsUntil: Millis;
  /** When the leadership moves if nothing changes; null: it stays. */
  readonly movesAt: Millis | null;
  /** Requests a second that come in through each node. */
  readonly rates: ReadonlyMap<NodeId, number>;
}

/** The origin of requests whose clients send to the leader, wherever it is. No node has this id. */
export const DIRECT = 0 as NodeId;

type Look = Omit<LeaderView, "rates" | "directRate" | "staysApart">;

export class LeaderSeat {
  readonly #rules: SeatRules;
  #leadership: Leadership | null = null;
  /** When this node last gave the leadership away because of requests, and which cool-down it had kept. */
  #gave: { readonly at: Millis; readonly coolDown: Millis } | null = null;
  #apartUntil: Millis = -Infinity;

  constructor(rules: SeatRules = SEAT_RULES) {
    this.#rules = rules;
  }

  /** Called periodically while this node leads. `counts`: requests through each node since the last call. */
  look(now: Millis, counts: ReadonlyMap<NodeId, number>, view: Look): SeatDecision {
    const leadership = (this.#leadership ??= new Leadership(now, view.self, this.#rules.halfLife));
    leadership.rates.add(now, counts);
    const rates = leadership.rates.rates();
    const directRate = rates.get(DIRECT) ?? 0;
    if (rates.delete(DIRECT)) rates.set(view.self, (rates.get(view.self) ?? 0) + directRate);
    if (view.isDisplaced === true) leadership.heldAt = null;
    const staysApart = now < this.#apartUntil;
    const chosen = chooseLeader({ rates, directRate, staysApart, ...view }, this.#rules);
    const isIdle = chosen.costs.size === 0 && now - leadership.ledSince >= MIN_WINDOW_MS;
    if (isIdle || (view.siblings?.saturated.size ?? 0) > 0) this.#apartUntil = -Infinity;
    const choice = this.#linger(now, leadership, chosen);
    if (!isSame(choice, leadership.choice)) leadership.since = now;
    leadership.choice = choice;
    const restsUntil =
      choice.reason === "lingering"
        ? leadership.heldAt! + this.#rules.lingering
        : leadership.ledSince + this.#coolDown(now);
    return {
      since: leadership.since,
      ledSince: leadership.ledSince,
      restsUntil,
      movesAt: choice.node === view.self ? null : this.#movesAt(leadership, choice, restsUntil),
      rates,
      ...choice,
    };
  }

  /** Records that a transfer was requested. */
  tried(now: Millis): void {
    if (this.#leadership !== null) this.#leadership.triedAt = now;
  }

  /** Records a completed transfer that was influenced by requests. */
  gaveAway(now: Millis): void {
    this.#gave = { at: now, coolDown: this.#coolDown(now) };
  }

  /**
   * The next leadership here does not join its siblings, until it is idle, a node is saturated, or that is
   * forgotten. It is for one that an operator places, or that comes back from them.
   */
  keepApart(now: Millis): void {
    this.#apartUntil = now + this.#rules.forgotten;
  }

  /** Records that this node is not the leader. */
  vacate(): void {
    this.#leadership = null;
  }

  #linger(now: Millis, leadership: Leadership, choice: LeaderChoice): Chosen {
    const isHeld = choice.reason === "near" && choice.costs.size > 0;
    if (isHeld) leadership.heldAt = now;
    const until = (leadership.heldAt ?? -Infinity) + this.#rules.lingering;
    const isIdle = choice.reason === "preferred" && choice.costs.size === 0;
    if (!isIdle || choice.node === leadership.self || now >= until) return choice;
    return { ...choice, node: leadership.self, reason: "lingering" };
  }

  #movesAt(leadership: Leadership, { costs }: Chosen, restsUntil: Millis): Millis {
    const { sustained, preferredAfter, retryAfter } = this.#rules;
    const again = leadership.triedAt === null ? -Infinity : leadership.triedAt + retryAfter;
    // With requests, wait until the choice is stable: while load shifts between two nodes, both look equal.
    return costs.size > 0
      ? Math.max(leadership.since + sustained, restsUntil, again)
      : Math.max(leadership.since + preferredAfter, again);
  }

  #coolDown(now: Millis): Millis {
    const { coolDown, maxCoolDown, forgotten } = this.#rules;
    if (this.#gave === null || now - this.#gave.at > forgotten) return coolDown;
    return Math.min(maxCoolDown, 2 * this.#gave.coolDown);
  }
}

type Chosen = Omit<LeaderChoice, "reason"> & { readonly reason: SeatReason };

/**
 * Whether the choice is unchanged. A node chosen for its requests may lag briefly without restarting the
 * wait; the preferred node must be fit throughout. A saturated node spreads to one node after the other.
 */
const isSame = (one: Chosen, other: Chosen): boolean =>
  (one.reason === "spread" && other.reason === "spread") ||
  (one.ideal === other.ideal && (one.node === other.node || one.costs.size > 0));

/** One uninterrupted leadership of this node. */
class Leadership {
  readonly self: NodeId;
  readonly ledSince: Millis;
  readonly rates: DecayingRates;
  choice: Chosen;
  since: Millis;
  /** When requests last held the leadership here. */
  heldAt: Millis | null = null;
  triedAt: Millis | null = null;

  constructor(now: Millis, self: NodeId, halfLife: Millis) {
    this.self = self;
    this.ledSince = now;
    this.since = now;
    this.rates = new DecayingRates(now, halfLife);
    this.choice = { node: self, reason: "near", ideal: self, costs: new Map() };
  }
}

/** Rates are computed over at least this window, because the first counts are noisy. */
const MIN_WINDOW_MS: Millis = 2000;

/**
 * Per-node event rates with exponential decay. Exponentially decaying sums. Divided by as much time, decayed
 * likewise, they are rates that are right from the beginning, not only after some half-lives; in the first
 * two seconds they are rather too low.
 */
class DecayingRates {
  readonly #halfLife: Millis;
  readonly #sums = new Map<NodeId, number>();
  #time: Millis = 0;
  #at: Millis;

  constructor(now: Millis, halfLife: Millis) {
    this.#at = now;
    this.#halfLife = halfLife;
  }

  /** Adds the counts since the last call. */
  add(now: Millis, counts: ReadonlyMap<NodeId, number>): void {
    const passed = Math.max(0, now - this.#at);
    const left = 2 ** (-passed / this.#halfLife);
    this.#at = now;
    this.#time = this.#time * left + passed;
    for (const [node, sum] of this.#sums) this.#sums.set(node, sum * left);
    for (const [node, count] of counts) this.#sums.set(node, (this.#sums.get(node) ?? 0) + count);
  }

  /** Events per second, by node. */
  rates(): Map<NodeId, number> {
    const seconds = Math.max(this.#time, MIN_WINDOW_MS) / 1000;
    return new Map([...this.#sums].map(([node, sum]) => [node, sum / seconds]));
  }
}
