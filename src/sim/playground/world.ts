/** The simulated cluster of a setup, with a clock that counts whole milliseconds from when it was ready. */
import type { KeyspaceDeclaration } from "../../api/keyspaces.ts";
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { Failure } from "../../core/reply.ts";
import { callIn } from "../../data/engine/database-call.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import { keyspaceSpec } from "../../node/catalog/keyspace.ts";
import { DEFAULT_TIMINGS } from "../../node/options.ts";
import type { MergingTuning } from "../../node/replicas/host.ts";
import type { Replica } from "../../node/replicas/replica.ts";
import { DEFAULT_GOSSIP_OPTIONS } from "../../protocols/gossip/gossip.ts";
import type { ScheduledEvent } from "../scheduler.ts";
import { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import type { Narration } from "./frame.ts";
import { PlaygroundError, type Setup } from "./history.ts";
import { bytesOf } from "./text.ts";

export const MAX_VALUE_BYTES = 4096;
const START_LIMIT_MS = 30_000;
const NARRATED_LINES = 200;
/** With more shards than this, idle ones quiesce as in production. Otherwise their heartbeats are there to be seen. */
const SHARDS_AWAKE = 4;

/** The keys k1, k2, … with the values v1, v2, … */
export const initialKeys = ({ keys = 0 }: Setup): ReadonlyMap<string, string> =>
  new Map(Array.from({ length: keys }, (_, i) => [`k${i + 1}`, `v${i + 1}`]));

export const replicasAt = ({ node }: SimulatedHost): readonly Replica[] =>
  [...(node?.running?.replicas.all() ?? [])]
    .filter(({ group }) => group > 0)
    .sort((a, b) => a.group - b.group);

export class World {
  readonly setup: Setup;
  readonly cluster: SimulatedCluster;
  readonly latency: Millis;
  readonly jitter: Millis;
  narration: readonly Narration[] = [];
  readonly #names = new Map<NodeId, string>();
  #origin: Millis = 0;

  constructor(setup: Setup) {
    const {
      seed,
      nodes,
      shards = 1,
      latency = 10,
      jitter = Math.floor(latency / 5),
      electionSpread = 300,
    } = setup;
    this.setup = setup;
    this.latency = latency;
    this.jitter = jitter;
    // The end of a connection must not overtake the messages on it.
    const slowest = latency + jitter + 1;
    this.cluster = new SimulatedCluster({
      seed,
      nodes,
      network: { delayMin: slowest, delayMax: slowest },
      raft: {
        electionTimeoutMax: DEFAULT_TIMINGS.electionTimeoutMin + electionSpread,
        lease: setup.leases ?? DEFAULT_TIMINGS.lease,
        ...(shards <= SHARDS_AWAKE && { sleepAfter: Infinity }),
      },
      placement: { leadersFollowWrites: false },
      integrity: { compareEvery: 0 },
      // Skew is exaggerated here, as all times are, and nodes have to go by it.
      node: {
        defaultKeyspace: keyspaceOf(setup),
        merging: tuningOf(setup),
        maxClockSkew: Infinity,
        fixedTimes: true,
        teachesBroadcast: true,
      },
    });
  }

  /** Events within a millisecond are attributed to its end. */
  get now(): Millis {
    return Math.ceil(this.cluster.scheduler.now()) - this.#origin;
  }

  at(time: Millis, task: () => void): ScheduledEvent {
    return this.cluster.scheduler.at(this.#origin + time, task);
  }

  /** Whether anything happened. */
  runTo(time: Millis): boolean {
    return this.cluster.scheduler.run(this.#origin + time) > 0;
  }

  tell(kind: Narration["kind"], who: string | null, text: string): void {
    this.narration = [...this.narration.slice(1 - NARRATED_LINES), { at: this.now, kind, who, text }];
  }

  host(name: string): SimulatedHost {
    const host = this.cluster.hosts.find((candidate) => candidate.name === name);
    if (host === undefined) throw new PlaygroundError(`There is no node ${name}.`);
    return host;
  }

  readonly nameOf = (id: NodeId): string => {
    if (!this.#names.has(id))
      for (const host of this.cluster.hosts)
        for (const node of host.node?.nodes() ?? []) this.#names.set(node.id, node.name);
    return this.#names.get(id) ?? `node ${id}`;
  };

  /** Founds the cluster and waits until it is at rest. `areSubscribed` is asked as time passes. */
  start(areSubscribed: () => boolean): void {
    const { hosts } = this.cluster;
    this.cluster.start();
    this.#await(() => hosts.every(({ node }) => node?.ready === true && node.keyspaces().length > 0));
    this.#await(areSubscribed);
    this.#writeKeys();
    this.runTo(this.now + 500);
    this.#await(() => this.#isLevel());
    this.#origin = this.now;
  }

  #writeKeys(): void {
    const keys = initialKeys(this.setup);
    let written = 0;
    for (const [key, value] of keys)
      this.host("n1").node!.execute(
        callIn(0, internalCall("set", bytesOf(key), bytesOf(value))),
        { timeout: START_LIMIT_MS },
        (reply) => {
          if (reply instanceof Failure)
            throw new PlaygroundError(`The keys could not be written: ${reply.message}`);
          written++;
        },
      );
    this.#await(() => written === keys.size);
  }

  #isLevel(): boolean {
    const replicas = this.cluster.hosts.flatMap(replicasAt);
    const states = replicas.map(
      (replica) =>
        `${replica.group} ${replica.kind === "ordered" ? replica.appliedIndex : replica.describe().merging?.root}`,
    );
    return new Set(states).size === (this.setup.shards ?? 1);
  }

  #await(condition: () => boolean): void {
    while (!condition()) {
      if (this.now > START_LIMIT_MS)
        throw new PlaygroundError(
          "This cluster has not settled within 30 seconds: try another seed, fewer keys or more frequent anti-entropy.",
        );
      this.runTo(this.now + 50);
    }
  }
}

/** Drops the properties that are undefined. */
export const given = <T extends object>(values: T): { [K in keyof T]?: Exclude<T[K], undefined> } =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as object;

function keyspaceOf(setup: Setup): KeyspaceDeclaration {
  const {
    protocol,
    nodes,
    replicas = nodes,
    shards = 1,
    placement,
    conflicts,
    ack,
    answer,
    order,
    r,
    w,
    // The first keyspace does not pass through `strictByDefault`, as those that users create do.
    sloppy = protocol === "quorum" ? false : undefined,
  } = setup;
  const keyspace = {
    name: "default",
    replication: protocol,
    replicas,
    shards,
    limits: { maxValueBytes: MAX_VALUE_BYTES },
    quorum: given({ r, w, sloppy }),
    ...given({ placement, conflicts, ack, answer, order }),
  };
  const spec = keyspaceSpec(keyspace, nodes);
  if ("code" in spec) throw new PlaygroundError(spec.message);
  return keyspace;
}

function tuningOf({ antiEntropy, fanout, rumorRounds }: Setup): MergingTuning {
  const rumors = DEFAULT_GOSSIP_OPTIONS.rumors!;
  return {
    ...given({ interval: antiEntropy, maxInterval: antiEntropy }),
    rumors: { ...rumors, ...given({ fanout }), stop: { ...rumors.stop, ...given({ k: rumorRounds }) } },
  };
}
