/** What goes wrong in a fuzzed history, as data. */
import type { Millis } from "../../core/replication/machine.ts";
import { seededRandom } from "../../core/seeded-random.testkit.ts";
import type { WorldMix } from "../ordered/fuzz-world.testkit.ts";
import type { RaftOptions } from "./options.ts";

/** Faults of one history; chances are per event of their kind. */
export interface FuzzMix extends WorldMix {
  readonly nodes: number;
  readonly founders: number;
  readonly duration: Millis;
  /** Mean time between faults of each kind, of the whole cluster; 0: never. */
  readonly crashEvery: Millis;
  readonly partitionEvery: Millis;
  readonly pauseEvery: Millis;
  readonly changeEvery: Millis;
  readonly transferEvery: Millis;
  readonly compactEvery: Millis;
  readonly writeEvery: Millis;
  readonly readEvery: Millis;
  /** The chance that a write is meant for the leader; others go to any replica, and are not passed on. Default 0.8. */
  readonly writesToLeader?: number;
  /**
   * Mean time between times in which nobody asks for anything, so that the group can fall asleep; 0: there are none.
   */
  readonly lullEvery: Millis;
  /** Mean time after which the nodes cross the limit of active groups, either way. Default: never. */
  readonly crossLimitEvery?: Millis;
  readonly options: Partial<RaftOptions>;
}

/**
 * Few entries in each append, leaders that do not last, messages that take as long as a timeout: what figure 8 of the
 * paper and votes of lost writes need, and a fair mix makes rarely.
 */
function churn(random: () => number): FuzzMix {
  return {
    nodes: 5,
    founders: random() < 0.7 ? 5 : 3,
    duration: 5000,
    drop: 0.1 * random(),
    duplicate: 0.1 * random(),
    maxDelay: 5 + random() * (random() < 0.3 ? 200 : 40),
    maxSync: 1 + random() * 60,
    crashEvery: 150 + random() * 300,
    crashOnWrite: 0.08 * random(),
    partitionEvery: 200 + random() * 600,
    pauseEvery: 0,
    changeEvery: random() < 0.3 ? 400 : 0,
    transferEvery: random() < 0.3 ? 300 : 0,
    compactEvery: 0,
    writeEvery: 8 + random() * 20,
    readEvery: 60,
    lullEvery: random() < 0.3 ? 900 : 0,
    drift: 0,
    options: {
      preVote: random() < 0.3,
      deferralDelay: random() < 0.5 ? 20 : 0,
      sleepAfter: 50,
      maxMessageBytes: 1,
      maxInflightMessages: 1 + Math.floor(random() * 3),
      maxActiveGroups: random() < 0.3 ? 0 : 1,
    },
  };
}

/** Nothing goes wrong; the nodes are over their limit of active groups, and this one is asked now and then. */
export function calmOverLimit(seed: number): FuzzMix {
  const random = seededRandom(seed);
  const nodes = random() < 0.7 ? 3 : 5;
  return {
    nodes,
    founders: nodes,
    duration: 10_000,
    drop: 0,
    duplicate: 0,
    maxDelay: 0,
    maxSync: 0.5 + random() * 5,
    crashEvery: 0,
    crashOnWrite: 0,
    partitionEvery: 0,
    pauseEvery: 0,
    changeEvery: 0,
    transferEvery: 0,
    compactEvery: 0,
    writeEvery: 20 + random() * 400,
    readEvery: 2 + random() * 100,
    writesToLeader: 1,
    lullEvery: 1500,
    drift: 0,
    options: { deferralDelay: 10, commitDelay: 5, sleepAfter: 2000, maxActiveGroups: 0 },
  };
}

/**
 * A group that is seldom asked, and no faults but partitions: leaders are replaced in their sleep, and asked before
 * they know.
 */
function cutOffSleepers(seed: number): FuzzMix {
  const calm = calmOverLimit(seed);
  return {
    ...calm,
    duration: 30_000,
    partitionEvery: 800,
    writeEvery: 800,
    readEvery: 400,
    lullEvery: 0,
    crossLimitEvery: 1000,
    options: { ...calm.options, sleepAfter: 50, maxActiveGroups: 1 },
  };
}

/** Deals every kind of trouble in proportions that the seed decides. */
/** Leases that are extended to any length, while leaders are cut off, restart, hand over and change members. */
export function farApart(seed: number): FuzzMix {
  const random = seededRandom(seed);
  const often = (chance: number, value: number): number => (random() < chance ? value * (0.5 + random()) : 0);
  return {
    ...calmOverLimit(seed),
    nodes: 5,
    founders: 3,
    duration: 8000,
    drop: often(0.3, 0.05),
    duplicate: often(0.3, 0.05),
    maxDelay: 5 + random() * 40,
    maxSync: 1 + random() * 40,
    crashEvery: often(0.7, 700),
    crashOnWrite: often(0.3, 0.01),
    partitionEvery: often(0.8, 900),
    changeEvery: often(0.5, 600),
    transferEvery: often(0.3, 1000),
    compactEvery: often(0.5, 300),
    writeEvery: 100,
    readEvery: 20,
    drift: 0.045,
    longestRoundTrip: 200,
    options: { sleepAfter: 200, deferralDelay: 10 },
  };
}

export function mixOf(seed: number): FuzzMix {
  const random = seededRandom(seed ^ 0x5bd1e995);
  if (seed % 4 === 0) return churn(random);
  if (seed % 8 === 2) return cutOffSleepers(seed);
  const often = (chance: number, value: number): number => (random() < chance ? value * (0.3 + random()) : 0);
  const nodes = 3 + Math.floor(random() * 4);
  return {
    nodes,
    founders: Math.min(nodes, [1, 2, 3, 3, 3, 5][Math.floor(random() * 6)]!),
    duration: 6000,
    drop: often(0.6, 0.15),
    duplicate: often(0.5, 0.15),
    maxDelay: 1 + random() * (random() < 0.3 ? 60 : 10),
    maxSync: 0.5 + random() * (random() < 0.3 ? 80 : 10),
    crashEvery: often(0.7, 900),
    crashOnWrite: often(0.3, 0.02),
    partitionEvery: often(0.5, 1200),
    pauseEvery: often(0.5, 1200),
    changeEvery: often(0.5, 600),
    transferEvery: often(0.4, 700),
    compactEvery: often(0.7, 250),
    writeEvery: 5 + random() * 60,
    readEvery: 10 + random() * 60,
    lullEvery: often(0.6, 800),
    drift: random() < 0.5 ? 0.045 : 0,
    options: {
      lease: random() < 0.8,
      preVote: random() < 0.8,
      checkQuorum: random() < 0.9,
      deferralDelay: random() < 0.7 ? 2 + random() * 30 : 0,
      sleepAfter: 30 + random() * 150,
      maxMessageBytes: random() < 0.5 ? 100 : 10_000,
      maxInflightMessages: 1 + Math.floor(random() * 6),
      maxActiveGroups: random() < 0.4 ? 0 : 1,
      commitDelay: random() < 0.5 ? 1 + random() * 10 : 0,
    },
  };
}
