/** Decides, before a node's replicas run, whether its data directory has gone back in time (rollback/SPEC.md). */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { type Address, DiskError, isSameAddress } from "../../core/world.ts";
import type { Catalog } from "../catalog/state.ts";
import { type Formation, type KnownMembers, othersOf } from "../cluster/formation.ts";
import { whyDataIsNeeded } from "../cluster/holdings.ts";
import type { EstablishedIdentity } from "../cluster/identity.ts";
import type { StartupContext } from "../cluster/startup-context.ts";
import type { NodeOptions } from "../options.ts";
import type { Marks, MemberReport } from "../replicas/rollback/marks.ts";
import { listOf } from "../report/phrases.ts";

interface CheckedDirectory {
  readonly identity: EstablishedIdentity;
  readonly catalog: Catalog;
  readonly marks: Marks;
  /** A peer has told this process so already. */
  readonly isRolledBack: boolean;
}

interface Outcomes {
  run(): void;
  /** `others`: where the other members are. */
  heal(damage: DiskError, others: readonly Address[]): void;
  /** Another process runs as this node, at that address. */
  end(original: Address): void;
}

/** A silent member delays a start by no more than this. It can still object when it connects. */
const SILENCE_MS = 300;
const ASK_INTERVAL_MS = 300;
/** For how long the others must have been unable to do without this node: as a minority, or for some shard. */
const NO_MAJORITY_MS = 2000;
const NEEDED_MS = 10_000;
/** Lets the others elect leaders, make views and catch each other up without this node. */
const SETTLE_MS = 5000;

const PROBLEM = "the data directory is an older copy";

export class RollbackCheck {
  readonly #context: StartupContext;
  readonly #formation: Formation;
  readonly #options: NodeOptions;
  readonly #directory: CheckedDirectory;
  readonly #outcomes: Outcomes;
  /** By the newest catalog that any member has. */
  #known: Pick<KnownMembers, "version" | "members"> & Pick<MemberReport, "voters">;
  #isRolledBack: boolean;
  #isOver = false;
  #leaderSince: Millis | null = null;
  /** Since when the same number of members have run, and could not do without this node. */
  #needed: { readonly by: number; readonly since: Millis } | null = null;

  constructor(
    context: StartupContext,
    formation: Formation,
    options: NodeOptions,
    directory: CheckedDirectory,
    outcomes: Outcomes,
  ) {
    this.#context = context;
    this.#formation = formation;
    this.#options = options;
    this.#directory = directory;
    this.#outcomes = outcomes;
    this.#isRolledBack = directory.isRolledBack;
    const { version, nodes, systemVoters } = directory.catalog;
    const members = version > 0 ? nodes : directory.identity.members;
    this.#known = { version, members, voters: version > 0 ? systemVoters : members.map(({ id }) => id) };
  }

  start(): void {
    this.#formation.tellMembers = () => this.#tell();
    this.#context.clock.setTimer(SILENCE_MS, () => {
      if (!this.#isRolledBack && !this.#isUnprovenCopy) this.#run();
    });
    this.#ask();
  }

  cancel(): void {
    this.#isOver = true;
  }

  get #isUnprovenCopy(): boolean {
    return this.#directory.marks.isCopy && !this.#options.integrity.trustCopy;
  }

  get #others(): readonly Address[] {
    const { initial, join, addresses } = this.#options;
    // Copies may all have new addresses. An original does not ask there: a clone's marks could condemn it.
    const callers = this.#isRolledBack || this.#isUnprovenCopy ? this.#formation.callers : [];
    const elsewhere = callers.filter((caller) => !isSameAddress(caller, addresses.peer));
    return othersOf(
      { ...this.#directory.identity, members: this.#known.members },
      { initial, join: [...join, ...elsewhere] },
    );
  }

  #tell(): KnownMembers {
    const { identity, marks } = this.#directory;
    const { version, members, voters } = this.#known;
    const rolledBackTo = this.#isRolledBack ? marks.storedAt : null;
    const report = {
      node: identity.node,
      marks: marks.peers,
      voters,
      connected: [],
      hasLeader: false,
      isCopy: marks.isCopy,
      rolledBackTo,
    };
    return { cluster: identity.cluster, version, members, report };
  }

  #ask(): void {
    if (this.#isOver) return;
    const { identity, marks } = this.#directory;
    const reports = new Map<NodeId, MemberReport>();
    const hear = ({ cluster, version, members, report }: KnownMembers): void => {
      if (cluster !== identity.cluster || report.node === identity.node) return;
      reports.set(report.node, report);
      if (version > this.#known.version) this.#known = { version, members, voters: report.voters };
      // The marks may be those of an original that still runs.
      if (!report.connected.includes(identity.node) && report.marks.some((mark) => marks.lacks(mark)))
        this.#isRolledBack = true;
    };
    this.#formation.askMembers(this.#others, hear, () => this.#seekOriginal([...reports.values()]));
  }

  /**
   * A copy of a running node must end, or it would rejoin in that node's place. The handshake cannot see to
   * that: it takes several connections, and the marks stop a copy at the first.
   */
  #seekOriginal(reports: readonly MemberReport[]): void {
    if (this.#isOver) return;
    const { identity, marks } = this.#directory;
    const listed = this.#known.members.find(({ id }) => id === identity.node)?.peer;
    const isBehind = reports.some((report) => report.marks.some((mark) => marks.lacks(mark)));
    if (listed === undefined || !(isBehind || this.#isRolledBack || marks.isCopy))
      return this.#decide(reports);
    if (isSameAddress(listed, this.#options.addresses.peer) && !this.#isConnected(reports))
      return this.#decide(reports);
    const hear = ({ cluster, report }: KnownMembers): void => {
      if (this.#isOver || cluster !== identity.cluster || report.node !== identity.node) return;
      // This process may have answered itself, but only a running node counts itself as connected.
      if (!this.#isConnected([report])) return;
      this.#isOver = true;
      this.#outcomes.end(listed);
    };
    this.#formation.askMembers([listed], hear, () => this.#decide(reports));
  }

  /** Whether a member talks to some process as this node, or has not noticed its end yet. */
  #isConnected(reports: readonly MemberReport[]): boolean {
    return reports.some(({ connected }) => connected.includes(this.#directory.identity.node));
  }

  #decide(reports: readonly MemberReport[]): void {
    if (this.#isOver) return;
    const absent = this.#known.members
      .filter(({ id }) => id !== this.#directory.identity.node && !reports.some(({ node }) => node === id))
      .map(({ name }) => name);
    if ((this.#isRolledBack || this.#isUnprovenCopy) && this.#isConnected(reports))
      this.#wait("the end of another process that runs as this node: this data directory is a copy");
    else if (this.#isRolledBack) this.#seekRepair(reports, absent);
    else if (!this.#isUnprovenCopy || this.#isCopyHarmless(reports, absent)) this.#run();
    else
      this.#wait(
        `${listOf(absent) || "the other nodes"} to confirm that this copy of the data directory is the latest (if you know that it is, set integrity.trustCopy)`,
      );
  }

  /** A crash may have cost the others their latest marks, so a majority of them goes first if there is one. */
  #isCopyHarmless(reports: readonly MemberReport[], absent: readonly string[]): boolean {
    const now = this.#context.clock.now();
    this.#leaderSince = reports.some(({ hasLeader }) => hasLeader) ? (this.#leaderSince ?? now) : null;
    if (this.#leaderSince !== null && now - this.#leaderSince >= SETTLE_MS) return true;
    const originals = reports.filter(({ isCopy, rolledBackTo }) => !isCopy && rolledBackTo === null);
    return absent.length === 0 && !this.#areMajority(originals);
  }

  #areMajority(reports: readonly MemberReport[]): boolean {
    const { voters } = this.#known;
    return 2 * reports.filter(({ node }) => voters.includes(node)).length > voters.length;
  }

  #seekRepair(reports: readonly MemberReport[], absent: readonly string[]): void {
    this.#formation.askHoldings(this.#others, ({ answers, expelled }) => {
      if (this.#isOver) return;
      const missing = whyDataIsNeeded(answers);
      if (missing === null || expelled !== null) {
        this.#isOver = true;
        const detail = `${PROBLEM}: it lacks what this node had acknowledged`;
        this.#outcomes.heal(new DiskError("corrupt", "log", detail), this.#others);
      } else if (absent.length > 0) {
        this.#needed = null;
        this.#wait(`${listOf(absent)}, which may have writes that this node has lost: ${PROBLEM}`);
      } else if (this.#isNeeded(reports, new Set(answers.map(({ node }) => node)).size))
        this.#acceptLoss(reports);
      else this.#wait(`the other nodes to hold everything, since ${PROBLEM}: ${missing}`);
    });
  }

  /** Whether waiting cannot help, though all members are there. `serving`: how many have a current catalog. */
  #isNeeded(reports: readonly MemberReport[], serving: number): boolean {
    const { identity, marks } = this.#directory;
    const running = reports.filter(({ rolledBackTo }) => rolledBackTo === null);
    const haveMajority = this.#areMajority(running);
    const isNext = reports.every(
      ({ node, rolledBackTo }) =>
        rolledBackTo === null || (marks.storedAt - rolledBackTo || node - identity.node) > 0,
    );
    if (!isNext || (haveMajority && serving < running.length)) {
      this.#needed = null;
      return false;
    }
    const now = this.#context.clock.now();
    if (this.#needed?.by !== running.length) this.#needed = { by: running.length, since: now };
    return now - this.#needed.since >= (haveMajority ? NEEDED_MS : NO_MAJORITY_MS);
  }

  #acceptLoss(reports: readonly MemberReport[]): void {
    const { identity, marks } = this.#directory;
    this.#context.logger.error(
      { copyOf: new Date(marks.storedAt).toISOString() },
      `${PROBLEM}, and the cluster cannot do without it: later writes that no other node has are lost`,
    );
    for (const [node, , , count] of reports.flatMap((report) => report.marks))
      if (node === identity.node) marks.skipTo(count);
    const older = reports
      .filter(({ rolledBackTo }) => rolledBackTo !== null)
      .sort((a, b) => b.rolledBackTo! - a.rolledBackTo!);
    marks.outdated = [identity.node, ...older.map(({ node }) => node)];
    this.#run();
  }

  #wait(reason: string): void {
    this.#context.waitingFor(reason);
    this.#context.clock.setTimer(ASK_INTERVAL_MS, () => this.#ask());
  }

  #run(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#outcomes.run();
  }
}
