/**
 * What a swarm is made of. Each seed leaves about half of it out (Groce et al., "Swarm Testing", 2012), because
 * one ingredient can hide the bugs of another: a drop erases what a resharding has lost.
 */
import type { SimulatedRandom } from "../simulated-random.ts";

export const FEATURES = {
  transactions: { meaning: "appends to lists of several keyspaces stay whole" },
  watches: { meaning: "each change arrives once and in order, and versions never go back" },
  locks: { meaning: "tokens never go back, and the writes of former holders are fenced" },
  queues: { meaning: "each job has its effect once, and replaced data does not run again" },
  objects: { meaning: "calls, messages and timers of objects count once, and the views of pages converge" },
  limits: { meaning: "a cache below its size evicts nothing, and one beyond it shrinks" },
  databases: { meaning: "a Redis database keeps its keys apart, also in transactions with database 0" },
  pins: { meaning: "no value of a pinned keyspace reaches a disk of another region" },
  settings: { meaning: "every node follows the cluster's settings, and one under maintenance leads nothing" },
  users: { meaning: "every node holds a user to its latest limits, also on open connections" },
  following: { meaning: "a backup's log never ends, and each of its moments is a state that existed" },
} as const;

export const ACTIONS = {
  create: { meaning: "a keyspace takes over keys that are in use" },
  drop: { meaning: "a keyspace is dropped, and created again later" },
  reshard: { meaning: "a keyspace gets another number of shards" },
  migrate: { meaning: "a keyspace gets another protocol" },
  restore: { meaning: "a keyspace is backed up, and then replaced, or dropped and restored" },
  recover: { meaning: "all machines fail, and a new cluster is made from some of their disks" },
  rejoin: { meaning: "a node loses or discards its directory, or is removed, and returns as a new member" },
  join: { meaning: "nodes join and die at once, and return only seconds later" },
  upgrade: { meaning: "a held upgrade from the last release, in which one node goes back" },
  split: { meaning: "keyspaces get shards auto, and the cluster splits them by itself" },
} as const;

export type FeatureName = keyof typeof FEATURES;
export type ActionName = keyof typeof ACTIONS;
export type Ingredient = FeatureName | ActionName;

export const FEATURE_NAMES = Object.keys(FEATURES) as readonly FeatureName[];
const ACTION_NAMES = Object.keys(ACTIONS) as readonly ActionName[];
export const INGREDIENTS: readonly Ingredient[] = [...FEATURE_NAMES, ...ACTION_NAMES];

/** At least one feature and one action. */
export const drawIngredients = (random: SimulatedRandom): readonly Ingredient[] =>
  [FEATURE_NAMES, ACTION_NAMES].flatMap((names: readonly Ingredient[]) => {
    const sure = random.pick(names);
    return names.filter((name) => random.chance(0.4) || name === sure);
  });
