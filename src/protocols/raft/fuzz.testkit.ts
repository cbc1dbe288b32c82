/**
 * One seed, one history: a cluster of hosts in virtual time, on a network that loses, doubles, delays and reorders,
 * with disks that forget, processes that crash, pause and come back, clocks that drift, and clients that write, read
 * and change the membership. Every step is checked against `Invariants`; at the end the faults stop and the group
 * must be alive.
 */
import { InvariantError } from "../../core/assert.ts";
import type { NodeId, RequestId } from "../../core/ids.ts";
import { nodeId } from "../../core/ids.ts";
import type { Committed, LogIndex, Millis } from "../../core/replication/machine.ts";
import { Proposals } from "../ordered/fuzz-proposals.testkit.ts";
import { type FuzzNode, FuzzWorld } from "../ordered/fuzz-world.testkit.ts";
import { raftCodec } from "./codec.ts";
import { configuration } from "./configuration.ts";
import { mixOf } from "./fuzz-mix.testkit.ts";
import type { FuzzMix } from "./fuzz-mix.testkit.ts";
import { bytes, founding, testOptions, TestHost } from "./host.testkit.ts";
import type { HostEvents } from "./host.testkit.ts";
import { Invariants } from "./invariants.testkit.ts";
import type {
  RaftEffect,
  RaftInput,
  RaftOutcome,
  RaftRecord,
  RaftTimer,
  RaftVocabulary,
} from "./messages.ts";

type Node = FuzzNode<RaftVocabulary, TestHost>;

interface PendingRead {
  readonly node: NodeId;
  readonly incarnation: number;
  /** What was committed anywhere when the read was asked. */
  readonly floor: LogIndex;
}

export class FuzzCluster extends FuzzWorld<RaftVocabulary, TestHost> implements HostEvents {
  readonly mix: FuzzMix;
  readonly invariants: Invariants;
  readonly #proposals = new Proposals();
  readonly #reads = new Map<RequestId, PendingRead>();
  readonly #admin = new Map<
    RequestId,
    { readonly node: NodeId; readonly incarnation: number; readonly what: string }
  >();
  #counts = {
    leaders: 0,
    reads: 0,
    leaseReads: 0,
    changes: 0,
    transfers: 0,
    /** How often a leader quiesced. */
    sleeps: 0,
    /** When a replica last asked for votes. */
    lastCampaign: 0,
  };
  #quietUntil: Millis = 0;
  #isOverGroupLimit = false;

  constructor(seed: number, mix: FuzzMix = mixOf(seed)) {
    super(seed, mix);
    this.mix = mix;
    this.invariants = new Invariants((host) => this.clock(host.id), mix.longestRoundTrip !== undefined);
    const founders = Array.from({ length: mix.founders }, (_, at) => nodeId(at + 1));
    for (let i = 1; i <= mix.nodes; i++) {
      const id = nodeId(i);
      const records = i <= mix.founders ? founding(configuration(founders)) : [];
      const host = new TestHost(
        testOptions(id, mix.options),
        records,
        this,
        2 + Math.floor(this.random() * 8),
      );
      this.add(host);
      this.invariants.added(host);
    }
  }

  run() {
    this.play(() => {
      this.#scheduleFaults();
      this.runUntil(this.mix.duration);
      this.heal();
      this.runUntil(this.mix.duration + 5000);
      this.#checkLiveness();
    });
    return this.report({ ...this.#counts, committed: this.invariants.committedIndex });
  }

  // ---- faults and clients

  #scheduleFaults(): void {
    const { mix } = this;
    this.every(mix.crashEvery, () => this.crash(this.#target(0.4)));
    this.every(mix.partitionEvery, () => this.partition(() => this.#leader()));
    this.every(mix.pauseEvery, () => this.pause(this.anyNode(), 700));
    this.every(mix.changeEvery, () => this.#change());
    this.every(mix.transferEvery, () => this.#transfer());
    this.every(mix.compactEvery, () => this.compact(this.anyNode()));
    this.every(mix.lullEvery, () => {
      this.#quietUntil = this.now + 200 + this.random() * 1500;
      this.log("nobody asks");
    });
    this.every(mix.crossLimitEvery ?? 0, () => {
      this.#isOverGroupLimit = !this.#isOverGroupLimit;
      this.log(this.#isOverGroupLimit ? "over the group limit" : "within the group limit");
    });
    this.every(mix.writeEvery, () => this.#write());
    this.every(mix.readEvery, () => this.#read());
  }

  protected override step(node: Node, input: RaftInput, now?: Millis): void {
    super.step(
      node,
      input.type === "timer" && this.#isOverGroupLimit ? { ...input, activeGroups: Infinity } : input,
      now,
    );
  }

  protected crashed({ host }: Node): void {
    this.invariants.crashed(host);
  }

  #leader(): Node | undefined {
    let best: Node | undefined;
    for (const node of this.nodes.values()) {
      if (node.host.raft?.role !== "leader") continue;
      if (best === undefined || node.host.raft.term > best.host.raft!.term) best = node;
    }
    return best;
  }

  #target(leaderChance = 0.8): Node {
    const leader = this.random() < leaderChance ? this.#leader() : undefined;
    return leader ?? this.anyNode();
  }

  #request(): RequestId {
    return this.nextRequest();
  }

  #write(): void {
    const node = this.#target(this.mix.writesToLeader);
    if (!node.host.alive || this.now < this.#quietUntil) return;
    const id = this.#request();
    const line = `w${id}${"x".repeat(Math.floor(this.random() * 40))}`;
    this.#proposals.add(id, line, { node: node.host.id, incarnation: node.incarnation });
    this.onNode(node, 0, () => this.step(node, { type: "propose", id, command: bytes(line) }));
  }

  #read(): void {
    const node = this.random() < 0.5 ? this.anyNode() : this.#target();
    if (!node.host.alive || this.now < this.#quietUntil) return;
    const id = this.#request();
    // A host may have looked at its clock before it was paused, and take the read after it.
    const looked = this.clock(node.host.id);
    const stale = this.random() < 0.3;
    const { incarnation } = node;
    this.onNode(node, this.random() * 2, () => {
      this.#reads.set(id, { node: node.host.id, incarnation, floor: this.invariants.committedIndex });
      const lease = this.random() < 0.7;
      const late = stale && lease && looked >= this.#lastStep(node);
      this.step(node, { type: "read", id, lease }, late ? looked : undefined);
    });
  }

  readonly #lastSteps = new Map<NodeId, Millis>();

  #lastStep(node: Node): Millis {
    return this.#lastSteps.get(node.host.id) ?? Number.POSITIVE_INFINITY;
  }

  #change(): void {
    const node = this.#target();
    if (!node.host.alive) return;
    const ids = [...this.nodes.keys()];
    const voters = ids.filter(() => this.random() < 0.55);
    const learners = ids.filter((id) => !voters.includes(id) && this.random() < 0.4);
    if (voters.length === 0) voters.push(this.pick(ids));
    const id = this.#request();
    this.#admin.set(id, { node: node.host.id, incarnation: node.incarnation, what: "change" });
    const kept = learners.filter((learner) => !voters.includes(learner));
    this.log(`change at ${node.host.id}: ${voters.join(",")} learners ${kept.join(",")}`);
    this.step(node, { type: "admin", id, request: { type: "change", voters, learners: kept } });
  }

  #transfer(): void {
    const node = this.#leader();
    if (node === undefined) return;
    const to = this.pick([...this.nodes.keys()]);
    const id = this.#request();
    this.#admin.set(id, { node: node.host.id, incarnation: node.incarnation, what: "transfer" });
    this.log(`transfer at ${node.host.id} to ${to}`);
    this.step(node, { type: "admin", id, request: { type: "transfer", to } });
  }

  // ---- what hosts ask for

  stepped(host: TestHost, input: RaftInput, effects: readonly RaftEffect[]): void {
    this.#lastSteps.set(host.id, this.clock(host.id));
    this.noteStep(host, input, effects);
    this.invariants.stepped(host, input, effects);
  }

  send(host: TestHost, to: NodeId, frame: Uint8Array): void {
    if (!this.nodes.has(to)) throw new InvariantError(`message to ${to}, who does not exist`);
    const message = raftCodec.decodeMessage(frame);
    if (message.type === "vote-request") this.#counts.lastCampaign = this.now;
    this.invariants.sent(host, to, message);
    this.transport(host, to, frame);
  }

  override cancelTimer(host: TestHost, timer: RaftTimer): void {
    if (timer === "heartbeat" && host.raft?.isQuiesced === true) this.#counts.sleeps++;
    super.cancelTimer(host, timer);
  }

  /** Rule H8. As connections do, it notices a restart always, and a broken network after a while. */
  watch(host: TestHost, peers: readonly NodeId[]): void {
    const node = this.nodes.get(host.id)!;
    for (const peer of peers) {
      const other = this.nodes.get(peer)!;
      const { incarnation } = other;
      let silentSince: Millis | null = null;
      const look = (): void => {
        if (host.raft?.isQuiesced !== true) {
          // A leader offers sleep: who is not there need not answer.
          if (!other.host.alive) this.step(node, { type: "unreachable", peer });
          return;
        }
        const isCut = node.blocked.has(peer) || other.blocked.has(host.id);
        silentSince = isCut ? (silentSince ?? this.now) : null;
        const isGone = other.incarnation !== incarnation || !other.host.alive;
        if (isGone || (silentSince !== null && this.now - silentSince > 400)) {
          this.step(node, { type: "unreachable", peer });
          if (host.raft.isQuiesced && host.raft.leader === peer)
            throw new InvariantError(`${host.id} sleeps on without its leader's node`);
        } else this.onNode(node, 20 + this.random() * 100, look);
      };
      this.onNode(node, 0, look);
    }
  }

  durable(host: TestHost, records: readonly RaftRecord[]): void {
    this.invariants.durable(host, records);
  }

  applied(host: TestHost, entry: Committed<RaftVocabulary>, line: string): void {
    this.invariants.applied(host, entry);
    if (entry.kind === "command") this.#proposals.applied(line, entry.request);
  }

  replied(_host: TestHost, id: RequestId, outcome: RaftOutcome): void {
    if (this.#proposals.replied(id, outcome)) return;
    const read = this.#reads.get(id);
    const admin = this.#admin.get(id);
    if (read !== undefined) {
      if (outcome.ok) throw new InvariantError("a read is answered without an index");
      this.#reads.delete(id);
    } else if (admin !== undefined) {
      this.#admin.delete(id);
      if (outcome.ok && admin.what === "change") this.#counts.changes++;
      if (outcome.ok && admin.what === "transfer") this.#counts.transfers++;
      if (outcome.ok && outcome.configuration !== undefined && outcome.configuration.outgoing.length > 0) {
        throw new InvariantError("a change is answered while it is joint");
      }
    } else {
      throw new InvariantError(`request ${id} is answered twice`);
    }
  }

  readReady(host: TestHost, ids: readonly RequestId[], index: LogIndex, validUntil: Millis | null): void {
    if (validUntil !== null) this.invariants.promised(host, validUntil);
    for (const id of ids) {
      const read = this.#reads.get(id);
      if (read === undefined || read.node !== host.id)
        throw new InvariantError(`read ${id} is answered twice`);
      this.#reads.delete(id);
      // The host looks at its clock again after it has served the read by lease.
      if (validUntil !== null && this.clock(host.id) >= validUntil) continue;
      if (index < read.floor) {
        throw new InvariantError(
          `stale read ${id}: index ${index}, but ${read.floor} was committed when it was asked`,
        );
      }
      this.#counts.reads++;
      if (validUntil !== null) this.#counts.leaseReads++;
    }
  }

  leader(host: TestHost, leader: NodeId | null): void {
    if (leader === host.id) this.#counts.leaders++;
  }

  // ---- the end

  protected override heal(): void {
    super.heal();
    this.in(4000, () => {
      const leader = this.#leader();
      if (leader === undefined) throw new InvariantError("liveness: no leader 4 s after the faults ended");
      const id = this.#request();
      this.#proposals.add(id, "the end", { node: leader.host.id, incarnation: leader.incarnation });
      this.step(leader, { type: "propose", id, command: bytes("the end") });
    });
  }

  #checkLiveness(): void {
    const leader = this.#leader();
    if (leader === undefined || !this.#proposals.isApplied("the end"))
      throw new InvariantError("liveness: no progress after healing");
    const { voters, outgoing, learners } = leader.host.raft!.configuration;
    if (outgoing.length > 0) throw new InvariantError("liveness: the configuration stays joint");
    for (const id of [...voters, ...learners]) {
      const { host } = this.nodes.get(id)!;
      if (host.raft!.leader !== leader.host.id)
        throw new InvariantError(`liveness: ${id} does not follow ${leader.host.id}`);
      if (host.state.length !== leader.host.state.length)
        throw new InvariantError(`liveness: ${id} lags behind`);
    }
    for (const [id, read] of this.#reads) {
      const node = this.nodes.get(read.node)!;
      if (node.incarnation === read.incarnation && voters.includes(read.node))
        throw new InvariantError(`read ${id} was never answered`);
    }
    for (const [id, admin] of this.#admin) {
      const node = this.nodes.get(admin.node)!;
      if (node.incarnation === admin.incarnation && voters.includes(admin.node)) {
        throw new InvariantError(`${admin.what} ${id} was never answered`);
      }
    }
  }
}
