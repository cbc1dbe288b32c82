/** The requests and faults of a run. They are drawn beforehand, so that a failing run can be repeated with fewer. */
import { avalanche } from "../../src/core/encoding/hash64.ts";
import type { SimulatedRandom } from "../../src/sim/simulated-random.ts";

/** Clients, as the end of a link. */
export const CLIENT = 0;

export interface Question {
  readonly operation: string;
  readonly value: number;
}

/** Hits a share of the messages on some links. `replay` lets an old message overtake the answer to a new one. */
export interface LinkFault {
  readonly kind: "lose" | "delay" | "duplicate" | "replay";
  readonly lasts: number;
  readonly from: readonly number[];
  readonly to: readonly number[];
  readonly share: number;
  readonly maxDelay: number;
}

export interface Crash {
  readonly kind: "crash";
  readonly node: number;
  /** Infinity if the node stays down. */
  readonly lasts: number;
  /**
   * At once; among the effects of the next step that sends, or of the next that changes the disk; or just before the
   * next change of the disk that comes after a message, a reply or the like.
   */
  readonly when: "now" | "sending" | "writing" | "writing late";
}

/** What happens to one leader. Each new leader meets the next of these, whenever it is elected. */
export interface Failover {
  readonly kind: "failover";
  /** It gets `requests` after this time, and from then on its messages to `unreached` are lost. */
  readonly after: number;
  readonly requests: number;
  readonly unreached: readonly number[];
  /** It is cut off after this further time, or with its next commit, until the next leader is cut off. */
  readonly ends: number | "commit";
  readonly cutOffWith: readonly number[];
  readonly crashes: "none" | "leader" | "all";
  /** The leader before it is connected again at once, and is the first to time out afterwards. */
  readonly handsBack: boolean;
  /** Old messages arrive again: those to it after the requests, and its own before it is cut off. */
  readonly replays: boolean;
}

/** A request that follows the reply to the last turn's, and has to do without some nodes. */
export interface Turn extends Question {
  readonly kind: "turn";
  readonly node: number;
  readonly without: readonly number[];
  /** The next turn begins after this time at the latest, which can leave this one half done. */
  readonly ends: number;
  /** The nodes that restart first. */
  readonly restarts: readonly number[];
  /** A write comes at once with another. */
  readonly isPaired: boolean;
  /** When the old messages of which links arrive again. */
  readonly replays: readonly { readonly after: number; readonly from: number; readonly to: number }[];
}

/** While all messages between nodes are held back, lets some of one link arrive. */
export interface Exchange {
  readonly kind: "exchange";
  readonly sender: number;
  readonly receiver: number;
  /** Of those that are held back, or a copy of the newest that has arrived. */
  readonly which: "newest" | "oldest" | "copy";
  /** What the receiver sends back arrives too. */
  readonly isAnswered: boolean;
}

/** The next view drops the node, or takes it back. */
export interface Change {
  readonly kind: "change";
  readonly node: number;
  /** All nodes, in the order that the view gives them if its order is free. */
  readonly order: readonly number[];
  /** For each node, how long it takes to hear of the view. */
  readonly lags: readonly number[];
}

export type Item = { readonly at: number } & (
  | LinkFault
  | Crash
  | Failover
  | Turn
  | Exchange
  | Change
  | { readonly kind: "hold"; readonly lasts: number }
  | { readonly kind: "partition"; readonly nodes: readonly number[]; readonly lasts: number }
  | { readonly kind: "jump"; readonly node: number; readonly by: number }
  | (Question & { readonly kind: "request"; readonly node: number })
);

export interface Conditions {
  readonly sizes: readonly number[];
  readonly crashes: "restart" | "stop" | "none";
  /** Faults hit the clients' links, and clients ask again until they are answered. */
  readonly retries?: true;
  readonly hasLeaders?: true;
  readonly hasTurns?: true;
  readonly hasViews?: true;
  /** A node whose clock never jumps. */
  readonly steadyClock?: number;
  /** Most plans choose the order of all messages, and histories list the messages that arrive. */
  readonly hasExchanges?: true;
  /** The number of the judge's scripted runs. They wait for what the nodes do, so they suit any timeouts and thresholds. */
  readonly scenarios?: number;
  /** `draw` gets a number that no other request has. A few runs have `max` requests, to overflow what is bounded. */
  readonly requests?: { readonly max: number; draw(random: SimulatedRandom, number: number): Question };
}

export interface Plan {
  readonly seed: number;
  readonly nodes: readonly number[];
  readonly items: readonly Item[];
  /** Set if the plan is made to expose one mistake. More basic mistakes have lower ranks. */
  readonly target?: { readonly rank: number; readonly mistake: string };
  /** Set if the judge is to follow one of its scripts. More basic ones come first. */
  readonly scenario?: number;
}

/** A number in [0, 1) that depends only on its arguments, so that leaving out one fault does not change the others. */
export const chanceOf = (...keys: number[]): number =>
  (keys.reduce((hash, key) => avalanche(Math.imul(hash, 31) ^ key), 0x9e3779b9) >>> 0) / 2 ** 32;
