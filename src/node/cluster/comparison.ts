/**
 * Checks that the replicas of a shard, or of the catalog, hold the same data.
 *
 * Ordered groups. The leader proposes a no-op entry, and sends its index to every replica ahead of the entry
 * itself. Each replica takes a snapshot at exactly that applied index. Once all have one, they compute
 * digests in the background, and the leader compares them:
 *
 *   take (index) --> taken --> digest --> digested --> end (verdict)
 *        ^             |
 *        '-- again ----'   a replica was busy writing at that moment
 *
 * A replica that differs from a majority is wrong, and its node heals. Without a majority nothing is
 * discarded, and all replicas report the mismatch. Read replicas are compared too, but have no say. Nor has a
 * replica that is damaged itself, or that release 1.2.0 has copied from another. Healing discards all replicas of a
 * node, so the node first has each of its shards examined, and goes on only if the others agree and are intact.
 *
 * For `kvorum verify`, replicas keep their snapshots after the digest, so that the leader can name the affected
 * keys, close them, and repair them on request (repair/SPEC.md). A periodic comparison that finds a mismatch is
 * followed by such a one, without a repair.
 *
 * A leader also notices when a replica lacks entries that it had acknowledged: its directory is an older
 * copy, or its disk lost synced data. That replica is told and heals too, since it may also have lost votes.
 *
 * Merging shards. Each replica cross-checks its records, including its Merkle tree; then the roots are
 * compared repeatedly, until in-flight writes have arrived everywhere.
 *
 * Shards with per-key consensus. Each replica verifies its records' checksums; then keys that differ are
 * decided again.
 */
import type { RepairOrder, Verification } from "../../api/admin.ts";
import { LEADER_CHANGED } from "../../core/reasons.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import { DiskError } from "../../core/world.ts";
import type { NodeContext } from "../context.ts";
import { runBackgroundTask } from "../moving/ranges/background-task.ts";
import { encodeJsonFrame } from "../network/peers/frames.ts";
import { askEach, PeerQuestions } from "../network/peers/questions.ts";
import type { OrderedReplica } from "../replicas/log/ordered-replica.ts";
import type { Replica } from "../replicas/replica.ts";
import { whyStopped } from "../requests/unanswered.ts";
import { recordFindings } from "./repair/closing.ts";
import { Examination, type Round } from "./repair/examination.ts";
import { CATCH_UP_MS, ComparedSnapshots, type ComparedStore } from "./compared-snapshots.ts";
import type { Answer, Message, Question, Verdict } from "./comparison-messages.ts";
import { Participants } from "./repair/participants.ts";

type Leaderless = Exclude<Replica, OrderedReplica>;

/**
 * A periodic comparison may take a `share` of each node's event-loop time. One that `onlyAsks` tells the replicas no
 * verdict. Others examine the keys.
 */
type Purpose =
  | { readonly share: number }
  | { readonly onlyAsks: true }
  | { readonly repair: RepairOrder | null };

interface Asked {
  readonly to: NodeId;
  readonly answer: (answer: Answer | null) => void;
}

type Answers = ReadonlyMap<NodeId, Answer>;

/** Each node's snapshot id: the id of the question for which it was taken. */
type Snapshots = ReadonlyMap<NodeId, string>;

const TAKE_MS = CATCH_UP_MS + 1000;
const ROOT_MS = 2000;
/** The timeout of messages that need no answer. */
const TELL_MS = 0;
/** Attempts to snapshot all replicas at the same entry, before one that is always busy is left out. */
const MAX_ATTEMPTS = 10;
const ATTEMPT_MS = 150;
/** Bounds the wait for in-flight writes to reach all merging replicas. */
const ROOT_ATTEMPTS = 40;
/**
 * A shard without writes is compared once in this many periods. A compaction gives damaged bytes a valid block
 * checksum, after which only a comparison finds a record whose key is damaged.
 */
const UNCHANGED_PERIODS = 24;
/**
 * A longer comparison is followed by a rest of its own length. Otherwise those of large shards would hold snapshots
 * without a break, and LevelDB could never be reopened to shorten its manifest.
 */
const REST_AFTER_MS = 10_000;

/** A fingerprint that differs after every change of the replica. */
function stateOf(replica: Replica): string {
  if (replica.kind !== "merging") return String(replica.appliedIndex);
  const { high, low } = replica.state.summary.tree.root;
  return `${high}-${low}`;
}

const NOT_ALL_PRESENT = "its records are intact, but comparing them takes all replicas";

export interface Findings {
  /** A peer goes on from an old copy, so what the leaders here remember of its logs is wrong. */
  onLossAccepted(): void;
  /** One replica here is wrong, and has stopped. */
  foundWrong(problem: DiskError): void;
  /** The group's replicas differ and there is no telling which is right; null: they are equal again. */
  onDoubt(group: GroupId, problem: string | null): void;
}

export class Comparisons {
  readonly #node: NodeContext;
  readonly #findings: Findings;
  readonly #isOldCopy: boolean;
  readonly #questions: PeerQuestions<Asked>;
  readonly #snapshots: ComparedSnapshots;
  /** For each shard that this node compares periodically: when it last did, and the state found equal. */
  readonly #compared = new Map<GroupId, { readonly at: Millis; readonly state: string | null }>();
  /** For each comparison under way, what tells its caller that there will be no result. */
  readonly #aborts = new Set<() => void>();
  /** Groups to compare without delay. Every replica notes them, as the leader may change first. */
  readonly #urgent = new Set<GroupId>();
  /** Groups whose findings the catalog has not taken. */
  readonly #unrecorded = new Set<GroupId>();
  /** Repairs that this node leads. A comparison beside one would take a half-repaired replica for a wrong one. */
  #repairs = 0;
  #isComparing = false;
  #isAboutToHeal = false;
  /** Nothing was due when all were looked at, or a long comparison has just ended. */
  #restUntil: Millis = 0;
  #closed = false;

  constructor(node: NodeContext, state: ComparedStore, findings: Findings, isOldCopy: boolean) {
    this.#isOldCopy = isOldCopy;
    this.#node = node;
    this.#snapshots = new ComparedSnapshots(node, state, (replica, problem) =>
      this.#onWrong(replica, problem),
    );
    this.#findings = findings;
    this.#questions = new PeerQuestions<Asked>(node.clock, node.epoch, ({ answer }) => answer(null));
  }

  onPeerDown(peer: NodeId): void {
    this.#questions.onPeerDown(peer);
    this.#snapshots.onPeerDown(peer);
  }

  close(): void {
    this.#closed = true;
    for (const abort of this.#aborts) abort();
    this.#questions.close();
    this.#snapshots.close();
  }

  /** Called periodically. Compares, one at a time, the shards that this node leads or is the first holder of. */
  tick(replicas: Iterable<Replica>, every: Millis, share: number): void {
    const { clock, self } = this.#node;
    const now = clock.now();
    if (every === 0 || this.#isComparing || (now < this.#restUntil && this.#urgent.size === 0)) return;
    if (this.#repairs > 0) return;
    for (const replica of replicas) {
      const decides = replica.kind === "ordered" ? replica.isReady : replica.members.holders[0] === self;
      if (!decides || replica.failure !== null) {
        this.#compared.delete(replica.group);
        continue;
      }
      const last = this.#compared.get(replica.group) ?? { at: now, state: null };
      this.#compared.set(replica.group, last);
      const periods = (now - last.at) / every;
      const isDue = periods >= UNCHANGED_PERIODS || (periods >= 1 && last.state !== stateOf(replica));
      const isAgain = this.#unrecorded.delete(replica.group);
      if (!this.#urgent.delete(replica.group) && !isAgain && !isDue) continue;
      this.#isComparing = true;
      const end = ({ equal }: Verification): void => {
        this.#isComparing = false;
        const took = clock.now() - now;
        if (took > REST_AFTER_MS) this.#restUntil = clock.now() + took;
        // What was written meanwhile is compared next time; the entry that the comparison itself ordered
        // changes nothing.
        this.#compared.set(replica.group, { at: clock.now(), state: equal ? stateOf(replica) : null });
      };
      this.verify(replica.group, self, { share }, (result) => {
        const hasKeys = replica.kind === "ordered" && replica.group !== SYSTEM_GROUP;
        const differs = result.replicas.some(({ state }) => state === "wrong" || state === "differs");
        // In a later turn, so that the replicas have their verdicts first.
        if (hasKeys && differs) clock.defer(() => this.verify(replica.group, self, { repair: null }, end));
        else end(result);
      });
      return;
    }
    this.#restUntil = now + every / 100;
  }

  /** Compares the replicas of a shard. `through`: a node that leads or holds it. */
  verify(group: GroupId, through: NodeId, purpose: Purpose, done: (result: Verification) => void): void {
    const end = (result: Verification): void => {
      if (this.#aborts.delete(abort)) done(result);
    };
    const abort = (): void =>
      end(this.#unknown(group, [this.#node.self], "it has stopped: ask another node"));
    this.#aborts.add(abort);
    if (this.#closed) abort();
    else this.#compare(group, through, purpose, end);
  }

  #compare(group: GroupId, through: NodeId, purpose: Purpose, done: (result: Verification) => void): void {
    const replica = this.#node.replicas.get(group);
    const { share, repair } = { share: 1, repair: null, ...purpose };
    const isHolder = replica?.failure === null && replica.kind !== "ordered";
    // Any holder can lead it. If another did, this node might stop to heal before it has the result.
    if (isHolder) this.#compareLeaderless(replica, share, done);
    else if (through !== this.#node.self) {
      this.#ask(
        through,
        { type: "verify", group, repair, onlyAsks: "onlyAsks" in purpose },
        Infinity,
        (answer) => {
          const { verification, problem = "its node did not answer" } = answer ?? {};
          done(verification ?? this.#unknown(group, [through], problem));
        },
      );
    } else if (replica === undefined) done(this.#unknown(group, [through], "it has no replica"));
    // A node without a replica asks any holder. `Router.redirect` says why this goes in no circle.
    else if (replica.leader !== null && replica.leader !== through)
      this.#compare(group, replica.leader, purpose, done);
    else if (replica.kind !== "ordered") this.#compareLeaderless(replica, share, done);
    else if ("share" in purpose || group === SYSTEM_GROUP)
      this.#compareOrdered(replica, purpose, null, 1, done);
    else {
      const examination = new Examination(this.#node, group, repair);
      if (repair !== null) this.#repairs++;
      this.#compareOrdered(replica, purpose, examination, 1, (result) => {
        if (repair !== null) this.#repairs--;
        const { damage } = examination;
        done(damage === undefined ? result : { ...result, damage });
      });
    }
  }

  /** The replica at `node` lacks the entry at `index`, which it had acknowledged. */
  tellForgotten(node: NodeId, group: GroupId, index: LogIndex): void {
    this.#ask(node, { type: "forgotten", group, index }, TELL_MS, () => undefined);
  }

  /** Has this node's logs compared: if it voted before its fault was found, the other replicas may have diverged. */
  tellRepaired(): void {
    const groups = [...this.#node.replicas.all()]
      .filter(({ kind }) => kind === "ordered")
      .map(({ group }) => group);
    for (const { id } of this.#node.table().catalog.nodes)
      this.#ask(id, { type: "repaired", groups }, TELL_MS, () => undefined);
  }

  onMessage(from: NodeId, body: unknown): void {
    if (this.#closed) return;
    const message = body as Message;
    if ("question" in message) {
      this.#onQuestion(from, message.id, message.question, (answer) => {
        if (!this.#closed) this.#node.send(from, encodeJsonFrame("comparison", { id: message.id, answer }));
      });
    } else this.#onAnswer(message.id, message.answer);
  }

  // Asking --------------------------------------------------------------------------------------------------

  #compareOrdered(
    replica: OrderedReplica,
    purpose: Purpose,
    examination: Examination | null,
    attempt: number,
    done: (result: Verification) => void,
  ): void {
    const { group } = replica;
    const members = replica.configuration.voters;
    // A view that leaves nobody out is compared as it is: the destination of a move is not yet a replica.
    const isPartial = members.length < (this.#node.table().group(group)?.view?.replicas ?? 0);
    const voters = isPartial && examination !== null ? this.#neededOf(replica) : members;
    const share = "share" in purpose ? purpose.share : 1;
    if (replica.isLeader && !replica.isReady && attempt < MAX_ATTEMPTS) {
      // It has only just been elected.
      this.#later(attempt, () => this.#compareOrdered(replica, purpose, examination, attempt + 1, done));
      return;
    }
    if (!replica.isReady) {
      done(this.#unknown(group, voters, whyStopped(this.#node, group) ?? LEADER_CHANGED));
      return;
    }
    // Every node routes by its copy of the catalog, whether or not it votes.
    const readers =
      group === SYSTEM_GROUP
        ? replica.configuration.learners
        : (this.#node.table().group(group)?.readers ?? []);
    const nodes = [...new Set([...voters, ...readers])].sort((a, b) => a - b);
    replica.mark((index) => {
      const snapshots = this.#gather(
        nodes,
        () => ({ type: "take", group, index, inspects: examination !== null }),
        TAKE_MS,
        (taken) => {
          const busy = [...taken.values()].some(({ again }) => again === true);
          if (busy && attempt < MAX_ATTEMPTS) {
            for (const node of taken.keys()) this.#end(node, snapshots, "unknown");
            this.#later(attempt, () =>
              this.#compareOrdered(replica, purpose, examination, attempt + 1, done),
            );
            return;
          }
          const ready = nodes.filter((node) => this.#problemOf(taken.get(node)) === null);
          // A replica outside the view drops by itself what the group lacks.
          const diverged = [...members, ...readers].filter(
            (node) => replica.isReady && (taken.get(node)?.applied ?? 0) > replica.machine.lastIndex,
          );
          this.#digestAll(ready, snapshots, share, (digested) => {
            const answers = new Map(nodes.map((node) => [node, digested.get(node) ?? taken.get(node)]));
            for (const node of diverged) answers.set(node, { digest: `${node} is beyond the leader's log` });
            const conclude = (): void => {
              if (this.#closed) return;
              if (examination?.needsRound === true) {
                for (const node of nodes) this.#end(node, snapshots, "unknown");
                return this.#compareOrdered(replica, purpose, examination, 1, done);
              }
              const result = this.#compareDigests(group, voters, answers, examination?.unsound ?? []);
              const isComplete = this.#neededOf(replica).every((node) => nodes.includes(node));
              const announce = (): void => {
                if (this.#closed) return;
                // Before the verdicts: the node that has asked may be the one that stops to heal.
                done(result);
                // Healing discards all replicas of a node, whose votes the repair of other shards needs.
                for (const [at, { state }] of result.replicas.entries())
                  this.#end(
                    nodes[at]!,
                    snapshots,
                    "onlyAsks" in purpose || (state === "wrong" && examination?.order) ? "unknown" : state,
                    group,
                    result.equal && isComplete ? index : undefined,
                  );
              };
              // A replica outside the view may differ only by writes that it is about to drop.
              const digestsOf = (some: readonly NodeId[]): number =>
                new Set(some.flatMap((node) => digested.get(node)?.digest ?? [])).size;
              const isOnlyOutside = digestsOf(nodes) > 1 && digestsOf([...members, ...readers]) <= 1;
              if (examination === null || isOnlyOutside) return announce();
              const wrong = nodes.filter((_, at) => result.replicas[at]!.state === "wrong");
              recordFindings(this.#node, examination, result, wrong, (problem) => {
                if (problem !== null) {
                  examination.noteProblem(problem);
                  this.#unrecorded.add(group);
                }
                announce();
              });
            };
            if (examination === null) return conclude();
            const round = examination.round(this.#roundOf(replica, voters, snapshots, digested));
            runBackgroundTask(this.#node, round, () => !this.#closed, conclude);
          });
        },
      );
    });
  }

  #roundOf(
    replica: OrderedReplica,
    voters: readonly NodeId[],
    snapshots: Snapshots,
    digested: Answers,
  ): Round {
    const nodes = [...snapshots.keys()].filter((node) => digested.get(node)?.selfCheck !== undefined);
    const members = nodes.map((node) => ({
      name: this.#nameOf(node),
      votes: voters.includes(node),
      isCopy: digested.get(node)!.isCopy === true,
      leads: node === this.#node.self,
    }));
    const participants = new Participants(members, {
      mark: (announce) => (replica.isReady ? replica.mark(announce) : announce(null)),
      ask: (steps, timeout, done) =>
        this.#gather(
          nodes,
          (node) => ({ type: "step", snapshot: snapshots.get(node)!, step: steps[nodes.indexOf(node)]! }),
          timeout,
          (answers) => done(nodes.map((node) => answers.get(node))),
        ),
    });
    return {
      participants,
      checks: nodes.map((node) => digested.get(node)!.selfCheck!),
      digestsDiffer: new Set(nodes.map((node) => digested.get(node)!.digest)).size > 1,
      absent: this.#neededOf(replica)
        .filter((node) => !nodes.includes(node))
        .map((node) => this.#nameOf(node)),
    };
  }

  /** A view leaves out the replicas that are down, but their votes count here. */
  #neededOf({ group, configuration }: OrderedReplica): readonly NodeId[] {
    const replicas = this.#node.table().group(group)?.replicas ?? [];
    return [...new Set([this.#node.self, ...configuration.voters, ...replicas])];
  }

  #compareDigests(
    group: GroupId,
    voters: readonly NodeId[],
    answers: ReadonlyMap<NodeId, Answer | undefined>,
    unsound: readonly string[],
  ): Verification {
    const witnesses = voters.filter(
      (node) => answers.get(node)?.isCopy !== true && !unsound.includes(this.#nameOf(node)),
    );
    const count = (digest: string | undefined): number =>
      witnesses.filter((node) => digest !== undefined && answers.get(node)?.digest === digest).length;
    const digests = new Set(voters.flatMap((node) => answers.get(node)?.digest ?? []));
    const right = [...digests].find((digest) => digests.size === 1 || count(digest) * 2 > voters.length);
    const verdictOf = (digest: string | undefined): Verdict => {
      if (digest === undefined || digests.size === 0) return "unknown";
      if (digest === right) return "equal";
      // A single voter proves nothing against a reader.
      return count(right) > 1 ? "wrong" : "differs";
    };
    const replicas = [...answers].map(([node, answer]) => {
      const { digest, records = null } = answer ?? {};
      const state = verdictOf(digest);
      const detail = digest === undefined ? (this.#problemOf(answer) ?? "it did not answer") : null;
      return { node: this.#nameOf(node), state, records, detail };
    });
    return { group, equal: replicas.every(({ state }) => state === "equal"), replicas };
  }

  #compareLeaderless(replica: Leaderless, share: number, done: (result: Verification) => void): void {
    const { group } = replica;
    const { holders } = replica.members;
    const take = (): Question => ({ type: "take", group, index: null });
    const snapshots = this.#gather(holders, take, TAKE_MS, (taken) => {
      const ready = holders.filter((node) => this.#problemOf(taken.get(node)) === null);
      this.#digestAll(ready, snapshots, share, (checked) => {
        for (const node of ready) this.#end(node, snapshots, "unknown");
        const sound = ready.filter((node) => this.#problemOf(checked.get(node)) === null);
        const own = checked.get(this.#node.self);
        this.#converge(replica, sound, (verdict) => {
          const replicas = holders.map((node) => {
            const answer = checked.get(node) ?? taken.get(node);
            const detail = this.#problemOf(answer) ?? (verdict === "unknown" ? NOT_ALL_PRESENT : null);
            const isWrong = answer?.again === false;
            const state: Verdict = isWrong ? "wrong" : detail !== null ? "unknown" : verdict;
            return { node: this.#nameOf(node), state, records: answer?.records ?? null, detail };
          });
          done({ group, equal: replicas.every(({ state }) => state === "equal"), replicas });
          if (own?.again === false) this.#onWrong(replica, new DiskError("corrupt", "state", own.problem!));
        });
      });
    });
  }

  #converge(replica: Leaderless, sound: readonly NodeId[], done: (verdict: Verdict) => void): void {
    if (replica.kind === "merging")
      this.#compareRoots(replica.group, sound, 1, (roots) =>
        done(new Set(sound.map((node) => roots.get(node)?.digest)).size <= 1 ? "equal" : "differs"),
      );
    else if (sound.length < replica.members.holders.length) done("unknown");
    else replica.level((ok) => done(ok ? "equal" : "unknown"));
  }

  #compareRoots(
    group: GroupId,
    holders: readonly NodeId[],
    attempt: number,
    done: (roots: Answers) => void,
  ): void {
    this.#gather(
      holders,
      () => ({ type: "root", group }),
      ROOT_MS,
      (roots) => {
        const different = new Set(holders.map((node) => roots.get(node)?.digest)).size > 1;
        if (!different || attempt >= ROOT_ATTEMPTS) done(roots);
        else this.#later(1, () => this.#compareRoots(group, holders, attempt + 1, done));
      },
    );
  }

  #later(attempt: number, again: () => void): void {
    this.#node.clock.setTimer(ATTEMPT_MS * attempt, () => {
      if (!this.#closed) again();
    });
  }

  /** Returns null if the answer is comparable with the local replica. */
  #problemOf(answer: Answer | undefined): string | null {
    if (answer === undefined) return "it did not answer";
    if (answer.problem !== undefined) return answer.problem;
    const { version } = answer;
    // Another version of Kvorum may store the same data in another way.
    return version === undefined || version === this.#node.options.version
      ? null
      : `it runs version ${version}, which is not compared`;
  }

  #unknown(group: GroupId, nodes: readonly NodeId[], detail: string): Verification {
    const replicas = nodes.map((node) => ({
      node: this.#nameOf(node),
      state: "unknown" as const,
      records: null,
      detail,
    }));
    return { group, equal: false, replicas };
  }

  #digestAll(
    nodes: readonly NodeId[],
    snapshots: Snapshots,
    share: number,
    done: (answers: Answers) => void,
  ): void {
    const question = (node: NodeId): Question => ({ type: "digest", snapshot: snapshots.get(node)!, share });
    this.#gather(nodes, question, Infinity, done);
  }

  #end(node: NodeId, snapshots: Snapshots, verdict: Verdict, group?: GroupId, equalAt?: LogIndex): void {
    this.#ask(
      node,
      { type: "end", snapshot: snapshots.get(node)!, verdict, group, equalAt },
      TELL_MS,
      () => undefined,
    );
  }

  /**
   * Sends the question to each node, including this one, before returning. `done` is called later, without
   * the nodes that are down or answer late. Returns the questions' ids.
   */
  #gather(
    nodes: readonly NodeId[],
    questionTo: (node: NodeId) => Question,
    timeout: Millis,
    done: (answers: Answers) => void,
  ): Snapshots {
    const ids = new Map<NodeId, string>();
    askEach<NodeId, Answer>(
      nodes,
      (node, answer) => ids.set(node, this.#ask(node, questionTo(node), timeout, answer)),
      (answers) =>
        this.#node.clock.defer(() => {
          if (!this.#closed) done(answers);
        }),
    );
    return ids;
  }

  /** Returns the question's id. */
  #ask(to: NodeId, question: Question, timeout: Millis, answer: (answer: Answer | null) => void): string {
    const { epoch, self } = this.#node;
    const number = this.#questions.add({ to, answer }, timeout);
    const id = `${epoch}-${number}`;
    if (to === self) this.#onQuestion(self, id, question, (own) => this.#onAnswer(id, own));
    else if (!this.#node.send(to, encodeJsonFrame("comparison", { id, question })))
      this.#questions.take(number)?.answer(null);
    return id;
  }

  #onAnswer(id: string, answer: Answer): void {
    const [epoch, number] = id.split("-").map(Number);
    this.#questions.answered(epoch!, number!)?.answer(answer);
  }

  // Answering -----------------------------------------------------------------------------------------------

  #onQuestion(asker: NodeId, id: string, question: Question, reply: (answer: Answer) => void): void {
    switch (question.type) {
      case "take":
        this.#snapshots.take(asker, id, question, reply);
        return;
      case "step":
        this.#snapshots.step(question.snapshot, question.step, reply);
        return;
      case "digest":
        this.#snapshots.digest(asker, question.snapshot, question.share, reply);
        return;
      case "root": {
        const replica = this.#node.replicas.get(question.group);
        if (replica?.kind !== "merging") reply({ problem: "it has no replica" });
        else reply({ digest: stateOf(replica) });
        return;
      }
      case "verify":
        this.verify(
          question.group,
          this.#node.self,
          question.onlyAsks === true ? { onlyAsks: true } : { repair: question.repair ?? null },
          (verification) => reply({ verification }),
        );
        return;
      case "forgotten":
        // It could not heal, since the others need it.
        if (this.#isOldCopy) this.#ask(asker, { type: "loss-accepted" }, TELL_MS, () => undefined);
        else this.#forgot(question.group, question.index);
        reply({});
        return;
      case "loss-accepted":
        reply({});
        this.#findings.onLossAccepted();
        return;
      case "repaired":
        for (const group of question.groups)
          if (this.#node.replicas.get(group) !== undefined) this.#urgent.add(group);
        reply({});
        return;
      case "end":
        if (question.equalAt !== undefined) this.#snapshots.onAllEqual(question.group!, question.equalAt);
        this.#conclude(question.snapshot, question.verdict, question.group);
        reply({});
        return;
    }
  }

  #forgot(group: GroupId, index: LogIndex): void {
    const replica = this.#node.replicas.get(group);
    if (replica === undefined || replica.failure !== null) return;
    const detail = `${this.#node.table().titleOf(group)}: entry ${index} is missing, though this node had stored it: the data directory is an older copy, or its disk loses what it has confirmed`;
    this.#onWrong(replica, new DiskError("corrupt", "log", detail));
  }

  /** Releases the snapshot, and acts on the leader's verdict. */
  #conclude(snapshot: string, verdict: Verdict, named: GroupId | undefined): void {
    const held = this.#snapshots.release(snapshot);
    const group = held ?? named;
    if (group === undefined) return;
    const replica = this.#node.replicas.get(group);
    const title = this.#node.table().titleOf(group);
    if (verdict !== "unknown") this.#urgent.delete(group);
    if (verdict === "wrong" && replica !== undefined) {
      const detail = `${title}: the replica here holds something else than the others, which agree`;
      const problem = new DiskError("corrupt", "state", detail);
      // No vote on records repairs the catalog, or a replica whose log has diverged and which so took no snapshot.
      if (group === SYSTEM_GROUP || held === undefined) this.#onWrong(replica, problem);
      else this.#healUnlessNeeded(replica, problem);
    } else if (verdict === "differs") {
      // The leader may fail before it has closed the keys.
      if (replica?.kind === "ordered" && !replica.isLeader) this.#urgent.add(group);
      this.#findings.onDoubt(
        group,
        `${title}: its replicas differ, and there is no majority to say which is right. ` +
          "Run `kvorum verify --repair`, which decides record by record.",
      );
    } else if (verdict === "equal") this.#findings.onDoubt(group, null);
  }

  /** Where the others disagree, healing would copy one of them, and so give its errors a majority. */
  #healUnlessNeeded(wrong: Replica, problem: DiskError): void {
    this.#findings.onDoubt(wrong.group, `${problem.message}. Run \`kvorum verify --repair\`.`);
    if (this.#isAboutToHeal) return;
    this.#isAboutToHeal = true;
    const { replicas, self } = this.#node;
    const others = [...replicas.all()].filter(
      (each) => each !== wrong && each.kind === "ordered" && each.group !== SYSTEM_GROUP,
    );
    // The wrong one comes last, since it may be repaired meanwhile.
    const compare = (replica = others.pop() ?? wrong): void =>
      this.verify(replica.group, self, { onlyAsks: true }, ({ equal, replicas: found }) => {
        if (this.#closed) return;
        const isNeeded = found.some(
          ({ node, state }) => node !== this.#nameOf(self) && (state === "wrong" || state === "differs"),
        );
        if (replica !== wrong && !isNeeded) return this.#node.clock.defer(compare);
        this.#isAboutToHeal = false;
        if (replica !== wrong) return;
        const isWrong = found.some(({ node, state }) => node === this.#nameOf(self) && state === "wrong");
        if (equal || isWrong) this.#findings.onDoubt(wrong.group, null);
        if (isWrong) this.#onWrong(wrong, problem);
      });
    compare();
  }

  /** The replica here must not serve any longer. */
  #onWrong(replica: Replica, problem: DiskError): void {
    replica.fail(problem);
    this.#findings.foundWrong(problem);
  }

  #nameOf(id: NodeId): string {
    return this.#node.table().catalog.nodes.find((node) => node.id === id)?.name ?? `node ${id}`;
  }
}
