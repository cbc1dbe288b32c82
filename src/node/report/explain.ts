/**
 * Explains a keyspace's guarantees, in sentences and as numbers. They follow from the declaration and from
 * how many replicas there are, except for the staleness of a quorum, which is estimated from measurements.
 */
import type { KeyspaceInfo, KeyspaceSpec } from "../../api/keyspaces.ts";
import { isVolatile } from "../../core/keys/eviction.ts";
import { keyOrderOf } from "../../core/placement/layout.ts";
import { DEFAULT_GOSSIP, type GossipSpec } from "../../core/replication/gossip.ts";
import { majorityOf, minInSyncOf, promisedDisks } from "../../core/replication/in-sync.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimeAlone } from "../../core/replication/ordered.ts";
import { quorumsOf } from "../../core/replication/quorum-sets.ts";
import {
  type Conflicts,
  type Consistency,
  promisesOf,
  type QuorumSpec,
  type Replication,
} from "../../core/replication/replications.ts";
import { plural } from "../../core/text/plural.ts";
import { SeededRandom } from "../../data/engine/state/random.ts";
import { type Legs, drawFrom, estimateStaleness } from "../../protocols/quorum/staleness.ts";
import type { MeasuredLegs } from "../api.ts";
import { DEFAULT_TIMINGS } from "../options.ts";
import { ETCD_EXPLANATION, ETCD_REFUSES } from "./explain-etcd.ts";
import { EXPLAIN_SLOTS, explainRanges, RANGES_REFUSE } from "./explain-ranges.ts";

export interface Explanation {
  /** Only with placement `range`. */
  readonly ranges?: { readonly text: string };
  /** Only with a size limit. */
  readonly size?: { readonly text: string };
  /** Only with gossip: its options, including the defaults. */
  readonly gossip?: GossipSpec & { readonly text: string };
  readonly keyspace: string;
  readonly replication: Replication;
  /**
   * Ordered: all replicas apply the same commands in one order. Merging: each takes writes, and they are
   * joined. Per key: each key has an order of its own. External: another engine stores it.
   */
  readonly kind: "ordered" | "merging" | "per-key" | "external";
  readonly summary: string;
  readonly replicas: number;
  /** `replicas`: the number that have a write on disk when it is acknowledged. */
  readonly acknowledged: { readonly replicas: number; readonly text: string };
  /** `replicas`: the number that the strongest read relies on. */
  readonly reads: {
    readonly replicas: number;
    /**
     * The levels that a caller may request. A merging keyspace has only its own, which promises no freshness.
     */
    readonly consistency: readonly Consistency[];
    readonly text: string;
  };
  readonly survives: {
    /** The number of unreachable replicas of a shard that writes tolerate, without stand-ins. */
    readonly writes: number;
    /** The same for the strongest reads. */
    readonly reads: number;
    /** The number of disks, chosen arbitrarily, that may be lost for good right after the acknowledgement. */
    readonly lostDisks: number;
    readonly text: string;
  };
  /** Null unless `replication` is quorum. */
  readonly quorum: QuorumArithmetic | null;
  /** Null: no leader, and nothing to wait for. Otherwise by default: milliseconds without a heartbeat. */
  readonly failover: {
    readonly electionTimeout: { readonly min: Millis; readonly max: Millis } | null;
    readonly text: string;
  };
  readonly conflicts: { readonly policy: Conflicts | null; readonly text: string };
  readonly refused: readonly Refused[];
  /**
   * The window of acknowledged writes that the loss of one node can lose, in milliseconds, for the worst
   * shard; null unless the keyspace allows such loss.
   */
  readonly risk: { readonly measured: TimeAlone | null; readonly text: string } | null;
  /** Null where no read is stale without having asked for it: in an ordered keyspace. */
  readonly staleness: { readonly estimate: Staleness | null; readonly text: string } | null;
}

export interface QuorumArithmetic extends QuorumSpec {
  readonly n: number;
  /** R + W > N: every read asks a replica that has the newest acknowledged write. */
  readonly readsSeeNewest: boolean;
  /** W > N/2: any two writes meet on a replica. */
  readonly writesMeet: boolean;
  readonly text: string;
}

export interface Refused {
  readonly what: string;
  readonly why: string;
}

/** Probabilistically bounded staleness, by drawing from the measured legs. Times in milliseconds. */
export interface Staleness {
  /** The share of reads that see a write which was acknowledged at the moment when they begin. */
  readonly freshAtOnce: number;
  /** How long after its acknowledgement a write is seen by this share of the reads; 0: at once. */
  readonly freshAfter: readonly { readonly share: number; readonly milliseconds: Millis }[];
  /** The 99.9th percentile. */
  readonly readLatency: Millis;
  readonly writeLatency: Millis;
  readonly trials: number;
}

/** If `measured` is null or lacks a sample of some leg, the staleness is reported as unknown. */
export function explainKeyspace(
  keyspace: KeyspaceSpec & Partial<Pick<KeyspaceInfo, "shardList">>,
  measured: MeasuredLegs | null,
): Explanation {
  const { replicas: wanted, quorum, shardList = [] } = keyspace;
  const replicas = Math.min(wanted, ...shardList.map(({ counted, replicas }) => counted ?? replicas.length));
  if (replicas === wanted) return explainSpec(keyspace, measured);
  const present = {
    ...keyspace,
    replicas,
    quorum: quorum && { ...quorum, ...quorumsOf(keyspace, replicas) },
  };
  const explanation = explainSpec(present, measured);
  const { acknowledged } = explanation;
  const note = `That is the least while a shard can count on only ${replicas} of the ${wanted} replicas wanted.`;
  return { ...explanation, acknowledged: { ...acknowledged, text: `${acknowledged.text} ${note}` } };
}

function explainSpec(spec: KeyspaceSpec, measured: MeasuredLegs | null): Explanation {
  const { name: keyspace, replication, replicas } = spec;
  const particular = EXPLANATIONS[replication](spec, measured);
  const common = { keyspace, replication, replicas, risk: explainRisk(spec, []), ...particular };
  if (promisesOf(replication).external === true)
    return { ...common, kind: "external", refused: ETCD_REFUSES, conflicts: NO_CONFLICTS };
  if (promisesOf(replication).perKey === true)
    return { ...common, kind: "per-key", refused: PER_KEY_REFUSES, conflicts: TAKING_TURNS };
  return promisesOf(replication).ordered
    ? {
        ...common,
        kind: "ordered",
        ...(replicas > 1 && { failover: withRepeatedWrites(particular.failover) }),
        refused: ORDERED_REFUSES,
        conflicts: NO_CONFLICTS,
        ...((spec.limits.maxBytes ?? 0) > 0 && { size: { text: explainSize(spec) } }),
        ...(spec.layout?.bySlot && { ranges: { text: EXPLAIN_SLOTS } }),
        ...(keyOrderOf(spec) && {
          ranges: { text: explainRanges(spec, spec.layout!) },
          refused: [...ORDERED_REFUSES, RANGES_REFUSE],
        }),
      }
    : {
        ...common,
        kind: "merging",
        survives: { ...common.survives, text: `${common.survives.text} ${DELETIONS}` },
        refused: MERGING_REFUSES,
        conflicts: conflictsOf(spec.conflicts ?? "latest"),
      };
}

/**
 * What a failure of one replica costs a keyspace whose writes need not be anywhere else, as measured. Null
 * for others.
 */
export function explainRisk({ ack, answer }: KeyspaceSpec, times: readonly TimeAlone[]): Explanation["risk"] {
  if (ack !== "primary" && answer !== "first") return null;
  const who =
    answer === "first" ? "the replica that answered first together with a crash of another" : "the primary";
  if (times.length === 0)
    return {
      measured: null,
      text: `What a failure of ${who} would lose is not measured yet: nothing was written lately.`,
    };
  const median = Math.max(...times.map((time) => time.median));
  const longest = Math.max(...times.map((time) => time.longest));
  return {
    measured: { median, longest },
    text:
      `A failure of ${who} loses what was acknowledged in the last moment, until another replica has it: lately within ${millis(median)} for half of the ` +
      `writes, and ${millis(longest)} at worst. While the others cannot be reached, it is everything since.`,
  };
}

/** The parts of an explanation that are specific to a protocol, not common to its kind. */
type Particular = Omit<
  Explanation,
  "keyspace" | "replication" | "replicas" | "refused" | "kind" | "conflicts" | "risk"
>;

const EXPLANATIONS: Readonly<
  Record<Replication, (spec: KeyspaceSpec, measured: MeasuredLegs | null) => Particular>
> = { raft, primary, chain, active, gossip, quorum, paxos, etcd: () => ETCD_EXPLANATION };

const withRepeatedWrites = (failover: Explanation["failover"]): Explanation["failover"] => ({
  ...failover,
  text:
    `${failover.text} Between distant nodes, these times grow with the round trips. ` +
    "A node that stays up repeats its clients' writes until their deadline, and none is done twice.",
});

const NO_CONFLICTS: Explanation["conflicts"] = {
  policy: null,
  text: "None: concurrent writes are put into one order, the same for everybody.",
};

/** Describes the acknowledgement of writes that wait for all members of the view. */
function byAllText(spec: KeyspaceSpec): string {
  const least = promisedDisks(spec, spec.replicas);
  return (
    `A write is acknowledged once all replicas that are in sync have it on disk: ${spec.replicas}, ` +
    `as long as none is missing or gives way for being slow, and never fewer than ${least}.`
  );
}

/** Describes the acknowledgement of writes that wait for a majority. */
function byMajorityText(spec: KeyspaceSpec, which = ""): string {
  const { replicas: n } = spec;
  const least = promisedDisks(spec, n);
  const usual = Math.max(least, majorityOf(n));
  const fewer =
    least < usual
      ? ` While replicas are missing, a majority of those in sync is enough, and at least ${least} (minInSync).`
      : "";
  return `A write is acknowledged once ${which}${usual} of ${plural(n, "replica")} ${has(usual)} it on disk.${fewer}`;
}

/** `byMajority`: a new view needs replicas of which one was in every majority of the view before. */
function survivalUnderViews(spec: KeyspaceSpec, byMajority: boolean, caveat = ""): Particular["survives"] {
  const { replicas: n } = spec;
  const minimum = minInSyncOf(spec, n);
  const inTurn = n - minimum;
  const atOnce = byMajority ? Math.min(inTurn, majorityOf(n) - 1) : inTurn;
  const lostDisks = promisedDisks(spec, n) - 1;
  const later = atOnce < inTurn ? `, or ${inTurn} one after the other` : "";
  const below =
    minimum > 1
      ? `With fewer than ${minimum} in sync (minInSync), writes are refused.`
      : "It goes on with a single replica (minInSync), whose disk alone has the writes then.";
  return {
    writes: atOnce,
    reads: atOnce,
    lostDisks,
    text:
      `Reads and writes continue while ${atMost(atOnce, "replica")} of a shard ${are(atOnce)} down or cut off${later}, and a majority of all nodes is in touch: ` +
      "a replica that cannot reach the others is left out, and taken in again when it has caught up. " +
      `${n > 1 ? `${below} ` : ""}${outlives(lostDisks)}${caveat}`,
  };
}

const SINGLE_REPLICA = "There is one replica: while its node is down, the shard is unavailable.";

const failoverUnderViews = (replicas: number, text: string): Particular["failover"] => ({
  electionTimeout: null,
  text:
    replicas === 1
      ? SINGLE_REPLICA
      : `${text} While any node is so busy that it answers late for seconds on end, the wait grows by up to 5 s, so that this node can still serve.`,
});

const VIEW_CHECK = "Without raft.lease, it first asks the system group whether it is still in sync.";

const WEAKER_READS =
  "Sequential and stale reads are served by any replica. Sequential ones see at least what this client has seen: " +
  "they are sequentially consistent within one shard, and not across shards. Stale ones can have a bound.";

const linearizableReads = (canLoseWrites: boolean): string =>
  `Reads are linearizable${canLoseWrites ? " unless a failover loses a write" : ""}`;

function primary(spec: KeyspaceSpec): Particular {
  const { replicas: n, ack = "majority" } = spec;
  return {
    summary:
      "One replica, the primary, orders all writes and sends them to the others. The cluster decides which one.",
    acknowledged: {
      replicas: promisedDisks(spec, n),
      text: {
        primary:
          "A write is acknowledged once the primary has it on disk. The others receive it at the same time, and the write does not wait for them.",
        majority: byMajorityText(spec),
        all: byAllText(spec),
      }[ack],
    },
    reads: {
      replicas: 1,
      consistency: promisesOf("primary").consistency,
      text:
        `${linearizableReads(ack === "primary")}. Any replica answers them from its own state, a backup after it has asked ` +
        `the primary what is acknowledged. ${VIEW_CHECK} ${WEAKER_READS}`,
    },
    survives: survivalUnderViews(
      spec,
      ack === "majority",
      ack === "primary" ? " If the primary fails, its latest writes may be lost." : "",
    ),
    quorum: null,
    failover: failoverUnderViews(
      n,
      "When the primary fails, the next replica takes over once the assurance of the old one is over, after at most 300 ms. Requests wait meanwhile.",
    ),
    staleness: null,
  };
}

function chain(spec: KeyspaceSpec): Particular {
  const { replicas: n } = spec;
  return {
    summary:
      "The replicas stand in a chain: the first one orders all writes, and each sends them on to the next. The cluster decides the order.",
    acknowledged: {
      replicas: promisedDisks(spec, n),
      text: byAllText(spec),
    },
    reads: {
      replicas: 1,
      consistency: promisesOf("chain").consistency,
      text:
        "Reads are linearizable, and any replica answers them from its own state: by itself when it knows " +
        `of no unfinished write, otherwise after it has asked the last one what is finished. ${VIEW_CHECK} ${WEAKER_READS}`,
    },
    survives: survivalUnderViews(spec, false),
    quorum: null,
    failover: failoverUnderViews(
      n,
      "When a replica fails, wherever it stands, writes wait until the chain is closed without it: until it can have no assurance any more that it belongs there, after at most 300 ms.",
    ),
    staleness: null,
  };
}

function active(spec: KeyspaceSpec): Particular {
  const { replicas: n, answer, order } = spec;
  const ordering =
    order === "agreed"
      ? "by priorities that a majority of them proposes"
      : "which one of them, the sequencer, decides";
  return {
    summary: `The replica that is asked, the front end, sends a write to all replicas. They execute all writes in one order, ${ordering}; all answer, and the first answer counts.`,
    acknowledged: {
      replicas: promisedDisks(spec, n),
      text:
        answer === "first"
          ? "A write is acknowledged once the quickest replica has it on disk, and a majority in memory. Opening a session, taking a lock or a job, and transactions over several shards wait for the disks of a majority."
          : byMajorityText(spec, "the quickest "),
    },
    reads: {
      replicas: order === "agreed" ? majorityOf(n) : 1,
      consistency: promisesOf("active").consistency,
      text:
        `${linearizableReads(answer === "first")}: a read gets a place in the order, and the front end answers it ` +
        `from its own state once it has executed all writes before it. ${VIEW_CHECK} ${WEAKER_READS}`,
    },
    survives: survivalUnderViews(
      spec,
      true,
      answer === "first"
        ? " The first answer can be lost with its replica: if that one is dropped, and the others that had the write crash before it is on their disks. --answer uniform rules that out."
        : "",
    ),
    quorum: null,
    failover: failoverUnderViews(
      n,
      `While a majority answers, nobody waits for a replica that is slow or has failed, unless it ${order === "agreed" ? "has requests of its own under way" : "is the sequencer"}: then requests wait until it goes on, or is dropped after about 300 ms.`,
    ),
    staleness: null,
  };
}

function raft({ replicas: n }: KeyspaceSpec): Particular {
  const majority = majorityOf(n);
  const minority = n - majority;
  const { electionTimeoutMin: min, electionTimeoutMax: max } = DEFAULT_TIMINGS;
  return {
    summary: "All replicas apply the same writes in the same order, agreed on by a majority.",
    acknowledged: {
      replicas: majority,
      text: `A write is acknowledged once ${majority} of ${plural(n, "replica")} ${has(majority)} it on disk.`,
    },
    reads: {
      replicas: majority,
      consistency: promisesOf("raft").consistency,
      text:
        "Reads are linearizable: they see everything that was acknowledged to anyone before they began. " +
        WEAKER_READS,
    },
    survives: {
      writes: minority,
      reads: minority,
      lostDisks: majority - 1,
      text:
        `Reads and writes continue while ${atMost(minority, "replica")} of a shard ${are(minority)} down or cut off; the minority ` +
        `side of a partition waits. ${outlives(majority - 1)}`,
    },
    quorum: null,
    failover: {
      electionTimeout: { min, max },
      text:
        n === 1
          ? SINGLE_REPLICA
          : `When a shard's leader fails, the others notice after ${min} to ${max} ms (with default options) and elect a new one. ` +
            "Requests wait meanwhile. A node that is shut down hands its leaderships over first.",
    },
    staleness: null,
  };
}

/** It acknowledges and survives as Raft does. */
function paxos(spec: KeyspaceSpec): Particular {
  const byMajority = raft(spec);
  return {
    ...byMajority,
    summary:
      "A majority agrees on each key by itself, and any replica proposes: two round trips for a change, one if the same node made the last.",
    reads: {
      replicas: majorityOf(spec.replicas),
      consistency: promisesOf("paxos").consistency,
      text: "Reads are linearizable, also where less is asked for: each asks a majority, and relies on no clock.",
    },
    failover: spec.replicas === 1 ? { ...byMajority.failover, electionTimeout: null } : NO_FAILOVER,
  };
}

function gossip(spec: KeyspaceSpec): Particular {
  const { replicas: n, gossip: options = DEFAULT_GOSSIP } = spec;
  const others = n - 1;
  return {
    gossip: { ...options, text: explainGossip(options) },
    failover: NO_FAILOVER,
    summary: "Any replica takes a write on its own and spreads it to the others, where it is merged.",
    acknowledged: {
      replicas: 1,
      text: "A write is acknowledged once the replica that took it has it on disk. The others receive it afterwards.",
    },
    reads: {
      replicas: 1,
      consistency: promisesOf("gossip").consistency,
      text:
        "A read is answered by one replica, from what has reached it. Replicas that have received the same writes are in the same " +
        "state, in whatever order these arrived; a client that switches to another replica may see an older state.",
    },
    survives: {
      writes: others,
      reads: others,
      lostDisks: 0,
      text:
        `Reads and writes continue while one of ${plural(n, "replica")} can be reached, on every side of a partition; when it heals, ` +
        "all sides converge to the same state. A crash loses nothing. If a disk is lost for good " +
        "right after it took a write, before the others received it, that write is lost.",
    },
    quorum: null,
    staleness: {
      estimate: null,
      text: "A read may miss recent writes of other replicas, for at least as long as a partition lasts. There is no bound, and it is not measured, since nodes share no clock.",
    },
  };
}

function quorum(keyspace: KeyspaceSpec, measured: MeasuredLegs | null): Particular {
  const [n, spec] = [keyspace.replicas, keyspace.quorum!];
  const { r, w, sloppy } = spec;
  const arithmetic = arithmeticOf(n, spec);
  return {
    failover: NO_FAILOVER,
    summary: `Any node takes a write to all ${plural(n, "replica")} and waits for ${w}; a read asks ${r}. The results are merged.`,
    acknowledged: {
      replicas: w,
      text:
        `A write is acknowledged once ${w} of ${plural(n, "replica")} ${has(w)} it on disk` +
        (sloppy ? ", or nodes that stand in for unreachable replicas." : "."),
    },
    reads: {
      replicas: r,
      consistency: promisesOf("quorum").consistency,
      text:
        `A read is answered by what ${r} of ${plural(n, "replica")} ${has(r)}, merged, and is not linearizable. ` +
        (arithmetic.readsSeeNewest
          ? "It sees every write that was acknowledged before it began" +
            (sloppy ? ", unless a stand-in has not handed it over yet." : ".")
          : "It may miss a write that has just been acknowledged."),
    },
    survives: {
      writes: n - w,
      reads: n - r,
      lostDisks: w - 1,
      text: quorumSurvival(n, spec),
    },
    quorum: arithmetic,
    staleness: stalenessOf(n, spec, measured),
  };
}

function quorumSurvival(n: number, { r, w, sloppy }: QuorumSpec): string {
  const writes = sloppy
    ? `Writes continue where ${plural(w, "node")} of the cluster can be reached, on any side of a partition: other nodes stand in for ` +
      "replicas, and hand the writes over later. "
    : `Writes continue while ${atMost(n - w, "replica")} of a shard ${are(n - w)} down or cut off. `;
  return (
    `${writes}Reads continue while ${atMost(n - r, "replica")} ${are(n - r)} down. When a partition heals, all sides converge to the ` +
    `same state. ${outlives(w - 1)}` +
    (w === n ? "" : ` Once it has reached all replicas, it survives the loss of ${n - 1}.`)
  );
}

function arithmeticOf(n: number, spec: QuorumSpec): QuorumArithmetic {
  const { r, w, sloppy } = spec;
  const readsSeeNewest = r + w > n;
  const writesMeet = 2 * w > n;
  const reading = readsSeeNewest
    ? `R + W > N (${r} + ${w} > ${n}): the replicas that a read asks and those that acknowledged a write overlap, so it sees the latest acknowledged write.`
    : `R + W ≤ N (${r} + ${w} ≤ ${n}): a read may ask only replicas that a write has not reached, and miss it.`;
  const standingIn =
    readsSeeNewest && sloppy
      ? " This does not hold while other nodes stand in for replicas; a keyspace without --sloppy refuses such writes instead."
      : "";
  const writing = writesMeet
    ? ` W > N/2 (${w} of ${n}): any two writes have a replica in common.`
    : ` W ≤ N/2 (${w} of ${n}): two writes may be acknowledged by different replicas, neither of which knows both until they merge.`;
  return { n, ...spec, readsSeeNewest, writesMeet, text: reading + standingIn + writing };
}

const TRIALS = 10_000;
const SHARES = [0.9, 0.99, 0.999] as const;

function stalenessOf(
  n: number,
  { r, w, sloppy }: QuorumSpec,
  measured: MeasuredLegs | null,
): NonNullable<Explanation["staleness"]> {
  const limits = `Failures${sloppy ? " and stand-ins" : ""} make it worse and repair makes it better; neither is counted.`;
  if (measured === null || Object.values(measured).some((samples) => samples.length === 0)) {
    return {
      estimate: null,
      text: "Not measured yet. It will be estimated from the latencies of reads and writes in this keyspace.",
    };
  }
  const random = new SeededRandom();
  random.reseed(n, r * 1000 + w);
  const draw = (samples: readonly Millis[]): (() => Millis) => drawFrom(samples, () => random.next());
  /** The coordinator itself is replica 0. */
  const drawEach = (samples: readonly (readonly Millis[])[]): ((replica: number) => Millis) => {
    const draws = samples.map(draw);
    return (replica) => draws[Math.min(replica, draws.length) - 1]!();
  };
  const legs: Legs = {
    write: drawEach(measured.write),
    acknowledgement: drawEach(measured.acknowledgement),
    read: draw(measured.read),
    response: draw(measured.response),
    coordinator: { durable: draw(measured.durable), reader: () => random.next() },
  };
  const drawn = estimateStaleness(legs, { n, r, w }, TRIALS);
  const estimate: Staleness = {
    freshAtOnce: drawn.consistent(0),
    freshAfter: SHARES.map((share) => ({ share, milliseconds: drawn.consistentFrom(share) })),
    readLatency: drawn.readLatency(0.999),
    writeLatency: drawn.writeLatency(0.999),
    trials: TRIALS,
  };
  const times = estimate.freshAfter.map(
    ({ share, milliseconds }) => `${percent(share)} after ${millis(milliseconds)}`,
  );
  const found =
    r + w > n
      ? "Every read sees the latest acknowledged write. "
      : `${percent(estimate.freshAtOnce)} of reads see a write that has just been acknowledged; ${times.join(", ")}. `;
  return {
    estimate,
    text:
      `${found}${r === 1 ? "A read at a replica waits for no other. " : `99.9% of reads take at most ${millis(estimate.readLatency)}. `}` +
      `99.9% of writes take at most ${millis(estimate.writeLatency)}. Estimated from this node's recent measurements as a ` +
      `coordinator, with half a round trip for each way over the network. ${limits}`,
  };
}

const LATEST_WINS =
  "Of concurrent SETs of a key the one with the latest timestamp wins; the others are lost, although they were acknowledged.";
const NOTHING_LOST =
  "Counters, sets and maps lose nothing: increments add up, adding a member wins over removing it concurrently, and fields merge one by one.";

const monotonicText = (better: string): string =>
  `Values, fields and scores are numbers, and only a ${better} one replaces another, whatever the clocks say. Increments and expiry are refused. Adding a member to a set wins over removing it concurrently.`;

const CONFLICT_TEXTS: Readonly<Record<Conflicts, string>> = {
  latest: `${LATEST_WINS} ${NOTHING_LOST}`,
  siblings: `Of concurrent SETs of a key all values remain, as siblings, until a client that has read them writes again. ${NOTHING_LOST}`,
  max: monotonicText("higher"),
  min: monotonicText("lower"),
  timestamps: `${LATEST_WINS} Of adding a member to a set and removing it the later one wins too; a removal is remembered for 24 hours. Increments add up, and fields merge one by one.`,
};

const conflictsOf = (policy: Conflicts): Explanation["conflicts"] => ({
  policy,
  text: CONFLICT_TEXTS[policy],
});

const NO_FAILOVER: Explanation["failover"] = {
  electionTimeout: null,
  text: "None needed: there is no leader. Nodes that do not answer are skipped.",
};

const MERGING_REFUSES: readonly Refused[] = [
  {
    what: "linearizable and sequential reads",
    why: "the replicas have no common order",
  },
  {
    what: "compare-and-set, and writes that require a key to be absent",
    why: "the condition could hold on both sides of a partition",
  },
  { what: "transactions and batches", why: "atomicity needs a common order" },
  {
    what: "exactly-once writes and idempotency keys",
    why: "two replicas could both carry out the same request, so a repeated increment may count twice",
  },
  { what: "leases and locks", why: "both sides of a partition could hold one" },
  { what: "watching", why: "changes have no common order" },
];

const ORDERED_REFUSES: readonly Refused[] = [
  { what: "writes on the minority side of a partition", why: "the majority may decide otherwise" },
  {
    what: "a choice of r, w and conflicts",
    why: "there is one order of all writes, and there are no conflicts",
  },
];

const PER_KEY_REFUSES: readonly Refused[] = [
  ORDERED_REFUSES[0]!,
  { what: "collections, locks and queues", why: "every change sends the key's whole value" },
  { what: "commands, transactions and fences over several keys", why: "each key is agreed on by itself" },
  { what: "scripts and watching", why: "changes of different keys have no common order" },
];

const TAKING_TURNS: Explanation["conflicts"] = {
  policy: null,
  text: "None: nodes that change one key at the same time take turns, and each command takes effect once.",
};

const outlives = (disks: number): string =>
  disks === 0
    ? "A write is lost if the only disk that has it is lost for good before it reaches another one."
    : `An acknowledged write survives the loss of ${plural(disks, "disk")}.`;

const atMost = (count: number, noun: string): string =>
  count === 0 ? `no ${noun}` : `at most ${plural(count, noun)}`;
const are = (count: number): string => (count <= 1 ? "is" : "are");
const has = (count: number): string => (count === 1 ? "has" : "have");

/** Never rounded up to certainty. */
function percent(share: number): string {
  if (share >= 1) return "100%";
  return `${Math.floor(share * 1000) / 10}%`;
}

const millis = (time: Millis): string => `${time < 10 ? time.toFixed(2) : time.toFixed(1)} ms`;

const CHOICES: Readonly<Record<string, string>> = {
  lru: "the least recently used first",
  lfu: "the least frequently used first",
  ttl: "the next to expire first",
  random: "at random",
};

/** A keyspace's size limit in words, for `explain`. */
function explainSize({ limits: { maxBytes = 0, eviction = "noeviction" }, shards }: KeyspaceSpec): string {
  const divided = shards === 1 ? "" : ` in its ${shards} shards together`;
  const limit = `It holds ${plural(maxBytes, "byte")}${divided}.`;
  if (eviction === "noeviction") return `${limit} Beyond that, writes that add data are refused.`;
  const keys = isVolatile(eviction) ? "keys with a time to live" : "keys";
  return `${limit} Beyond that, ${keys} are evicted, ${CHOICES[eviction.split("-")[1]!]}: an acknowledged write may disappear.`;
}

/** Explains how a gossip keyspace spreads its writes. */
function explainGossip({ mode, fanout, stop, k, feedback }: GossipSpec): string {
  const others = `up to ${plural(fanout, "other")}`;
  const contact = {
    push: `a replica that has news sends it to ${others} (push)`,
    pull: `every replica asks ${others} for news, also while nothing is written (pull)`,
    both: `every replica sends its news to ${others} and asks for theirs, also while nothing is written (push and pull)`,
  }[mode];
  const wasted = feedback ? "in which nobody needed it" : "in which it told it, needed or not (blind)";
  const end =
    stop === "counter"
      ? `after ${plural(k, "round")} in a row`
      : `with the probability 1/${k} after each round`;
  return `In each round, ${contact}. It stops spreading a rumor ${end} ${wasted}. Anti-entropy repairs what rumors miss.`;
}

const DELETIONS = "A deletion removes what its replica has received, and that stays deleted.";
