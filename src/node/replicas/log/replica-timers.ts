/** The timers of an ordered replica, with election timeouts that allow for slow nodes. */
import type { Millis } from "../../../core/replication/machine.ts";
import { MachineTimers } from "../hosting/machine-timers.ts";
import type { OrderedBase } from "./ordered-base.ts";

/** Consecutive event-loop turns across nodes that winning a vote takes: request, persist, answer. */
const STEPS_OF_ELECTION = 3;

/**
 * Extra time per step, by the number of consecutive terms without a leader. Two may be split votes. More
 * suggest that votes arrive too late for a reason that event-loop lag does not show, such as slow disks, and
 * with fixed timeouts no candidate would ever win. A minority does not back off, as pre-vote keeps it from
 * starting terms.
 */
const BACKOFF_MS: readonly Millis[] = [0, 0, 0, 250, 500, 1000, 2000];

/** A replica on a slow disk campaigns only if the others fail to elect one of themselves. */
const WITHDRAWN_DELAY_MS: Millis = 2000;

/** A leader sets the first timer while active, and the second when it gets a request but stays quiesced. */
const carriesGroupCount = (timer: string): boolean => timer === "heartbeat" || timer === "group-limit";

export class ReplicaTimers extends MachineTimers<string> {
  readonly #replica: OrderedBase;
  #term: number;
  #leaderlessTerms = 0;
  #countedIn: number | null = null;

  constructor(replica: OrderedBase) {
    const { host } = replica;
    super(host.clock, host.random, host.pulses, (timer) => {
      if (timer === "election" && replica.isReadyToCampaign) host.elections.enter(replica);
      else {
        const activeGroups = carriesGroupCount(timer) ? host.activeGroups.size : 0;
        replica.step({ type: "timer", timer, late: host.lateness(), activeGroups });
      }
    });
    this.#replica = replica;
    this.#term = replica.machine.term;
  }

  override set(timer: string, min: Millis, max: Millis): void {
    const { host } = this.#replica;
    if (timer !== "election") {
      if (carriesGroupCount(timer)) this.#countedIn = host.activeGroups.count(this.#countedIn);
      super.set(timer, min, max);
      return;
    }
    this.noteTerm();
    const { leader } = this.#replica.machine;
    // Votes wait for disks, and heartbeats do not.
    const sync = leader === null ? Math.min(host.slowSyncTime(), BACKOFF_MS.at(-1)!) : 0;
    const step = Math.max(host.lateness(), sync, BACKOFF_MS[this.#leaderlessTerms]!);
    const late = STEPS_OF_ELECTION * step;
    if (this.#replica.isWithdrawn) {
      super.set(timer, min + late + WITHDRAWN_DELAY_MS, max + 2 * late + WITHDRAWN_DELAY_MS);
      return;
    }
    // A leader whose connection has closed is not merely late. Candidates know no leader, and get the full
    // time.
    if (step > 0 && leader !== null && !host.isUp(leader)) super.set(timer, min, max + step);
    else super.set(timer, min === 0 ? 0 : min + late, max + 2 * late);
  }

  /** The term or its leader may have changed. */
  noteTerm(): void {
    const { term, leader } = this.#replica.machine;
    if (leader !== null) this.#leaderlessTerms = 0;
    else if (term > this.#term && this.#leaderlessTerms < BACKOFF_MS.length - 1) this.#leaderlessTerms++;
    this.#term = term;
  }
}
