/**
 * The replication protocols that a keyspace can choose, with the guarantees of each. The client, CLI, catalog
 * and endpoints decide by these rows, never by a protocol's name.
 */
import type { Ack } from "./machine.ts";

/**
 * The consistency of a read. Linearizable sees everything acknowledged before it began, sequential at least
 * what its client has seen, and stale any state.
 */
export type Consistency = "linearizable" | "sequential" | "stale";

/** A protocol is of exactly one kind: `ordered`, `merges`, `perKey` or `external`. */
interface Promises {
  /**
   * All replicas of a shard apply the same writes in one order, so that transactions, scripts, locks and
   * watching work.
   */
  readonly ordered: boolean;
  /**
   * Every replica takes writes on its own, and what they hold is joined: nothing is conditional, linearizable
   * or exactly-once.
   */
  readonly merges?: true;
  /**
   * Replicas agree on each key by itself: one key is linearizable, has versions and exactly-once writes, and
   * nothing spans keys.
   */
  readonly perKey?: true;
  /**
   * Another engine stores the data, and there are no replicas. Strings, locks, watching and small
   * transactions within that engine work.
   */
  readonly external?: true;
  /** Each shard has a leader, known to all nodes. Otherwise any replica can be asked. */
  readonly leader: boolean;
  /**
   * What a write waits for, and hence when a shard is available (availability.ts): a majority of replicas,
   * the configured part of a view, W replicas, any one replica, or an external engine.
   */
  readonly needs: "majority" | "view" | "quorum" | "one" | "engine";
  /** The consistency levels that a read may request. The first is the default. */
  readonly consistency: readonly Consistency[];
  /** What a write waits for can be chosen: for a keyspace, and for a single write (`ACKS`). */
  readonly acks?: true;
  /** Every replica multicasts the requests that reach it: a keyspace chooses `answer` and `order`. */
  readonly frontEnds?: true;
  /**
   * The system group decides which replicas take part, and in which order (views.ts); otherwise they do so
   * themselves.
   */
  readonly views?: true;
  /** Every replica answers linearizable reads, as a rule without asking another. */
  readonly localReads?: true;
}

const MERGING = {
  ordered: false,
  merges: true,
  leader: false,
  needs: "one",
  consistency: ["stale"],
} as const;

const PROMISES = {
  raft: {
    ordered: true,
    leader: true,
    needs: "majority",
    consistency: ["linearizable", "sequential", "stale"],
  },
  primary: {
    ordered: true,
    leader: true,
    needs: "view",
    consistency: ["linearizable", "sequential", "stale"],
    acks: true,
    views: true,
  },
  chain: {
    localReads: true,
    ordered: true,
    leader: true,
    needs: "view",
    consistency: ["linearizable", "sequential", "stale"],
    views: true,
  },
  active: {
    ordered: true,
    leader: true,
    needs: "view",
    consistency: ["linearizable", "sequential", "stale"],
    frontEnds: true,
    views: true,
  },
  gossip: MERGING,
  quorum: { ...MERGING, needs: "quorum" },
  paxos: {
    ordered: false,
    perKey: true,
    leader: false,
    needs: "majority",
    consistency: ["linearizable"],
  },
  etcd: {
    ordered: false,
    external: true,
    leader: false,
    needs: "engine",
    consistency: ["linearizable"],
  },
} as const satisfies Readonly<Record<string, Promises>>;

export type Replication = keyof typeof PROMISES;

/** The protocols in which a write can choose its acknowledgement level. */
export type AckedReplication = {
  [R in Replication]: (typeof PROMISES)[R] extends { readonly acks: true } ? R : never;
}[Replication];

export const ALL_REPLICATIONS = Object.keys(PROMISES) as readonly Replication[];

const BY_NAME: ReadonlyMap<string, Promises> = new Map(Object.entries(PROMISES));

export const isReplication = (name: string): name is Replication => BY_NAME.has(name);

/** An unknown protocol, from a newer node, is assumed to guarantee nothing. */
export const promisesOf = (replication: Replication): Promises => BY_NAME.get(replication) ?? MERGING;

export const isMerging = (replication: Replication): boolean => promisesOf(replication).merges === true;

export const isExternal = (replication: Replication): boolean => promisesOf(replication).external === true;

/** Whether changes are totally ordered, as watches, locks and fences require. */
export const hasRevisions = (replication: Replication): boolean =>
  promisesOf(replication).ordered || isExternal(replication);

export type OwnReplication = Exclude<Replication, "etcd">;

/** The protocols that nodes run themselves, and that can therefore be simulated. */
export const REPLICATIONS = ALL_REPLICATIONS.filter((name) => !isExternal(name)) as readonly OwnReplication[];

/**
 * How concurrent SETs of one key are resolved in merging keyspaces: keep the latest, all of them until a
 * later SET has seen them, the highest or the lowest. `timestamps` applies `latest` to set members too. See
 * docs/concepts/merging.md.
 */
export const CONFLICTS = ["latest", "siblings", "max", "min", "timestamps"] as const;

export type Conflicts = (typeof CONFLICTS)[number];

/** Values are numbers that move in one direction. */
export const isMonotonic = (conflicts: Conflicts | null): conflicts is "max" | "min" =>
  conflicts === "max" || conflicts === "min";

/** How many of the N replicas (`replicas`) take part in an operation of a quorum. */
export interface QuorumSpec {
  /** The number of replicas that a read asks. */
  readonly r: number;
  /** The number of replicas that must have a write on disk before it is acknowledged. */
  readonly w: number;
  /**
   * Other nodes stand in for unreachable replicas, and reads may miss those writes until they are handed over.
   * Default for a new keyspace: false, which is called strict.
   */
  readonly sloppy: boolean;
}

/**
 * The acknowledgement levels of a write, from weakest to strongest: the primary, a majority, all available
 * replicas.
 */
export const ACKS = ["primary", "majority", "all"] as const satisfies readonly Ack[];

/** The stronger of two acknowledgement levels. */
export const strongerAck = (a: Ack, b: Ack): Ack => (ACKS.indexOf(a) < ACKS.indexOf(b) ? b : a);

/**
 * When a replica behind a front end executes a write and answers: once it has it on its own disk, or once a
 * majority has.
 */
export const ANSWERS = ["first", "uniform"] as const;

export type Answer = (typeof ANSWERS)[number];

/**
 * How the writes of all front ends are ordered: by the view's first member, or by priorities that a majority
 * proposes.
 */
export const ORDERINGS = ["sequencer", "agreed"] as const;

export type Ordering = (typeof ORDERINGS)[number];

/** The fewest replicas with which a shard takes writes, like `min.insync.replicas` in Kafka. */
export type MinInSync = number | "majority";

/** A keyspace's replication settings. */
export interface ReplicationChoice {
  readonly replication: Replication;
  /** Null unless `replication` is quorum. */
  readonly quorum: QuorumSpec | null;
  /** Null where there are no concurrent writes: unless replicas merge. */
  readonly conflicts: Conflicts | null;
  /** Only where it can be chosen. */
  readonly ack?: Ack;
  /** Only where there are front ends. */
  readonly answer?: Answer;
  readonly order?: Ordering;
  /** Only where there are views. `minInSyncOf` (in-sync.ts) says what holds without it. */
  readonly minInSync?: MinInSync;
}
