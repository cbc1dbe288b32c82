/** Routes catalog changes and leadership transfers to the node that decides them: this one, or the leader. */
import type { AdminRequest, AdminResult } from "../../api/admin.ts";
import type { LeadershipInfo } from "../../api/status.ts";
import { type ErrorCode, ERRORS } from "../../core/errors.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import { keyspaceOfDatabase } from "../../core/keys/databases.ts";
import { keyOrderOf } from "../../core/placement/layout.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimeAlone } from "../../core/replication/ordered.ts";
import { isExternal } from "../../core/replication/replications.ts";
import type { Gone } from "../../core/gone.ts";
import { BELOW_FLOOR_TEXT, isAllowedBelowFloor } from "../catalog/floor.ts";
import { encodeCatalogCommand } from "../replicas/catalog-applier.ts";
import type { CatalogCommand } from "../catalog/command-types.ts";
import { withShardsOf } from "../catalog/commands.ts";
import { databaseLike } from "../catalog/databases.ts";
import { dryRun } from "../catalog/dry-run.ts";
import type { HandoverRequest } from "../catalog/handovers.ts";
import { whyCannotBegin } from "../catalog/planner/tolerance.ts";
import { isRangeCommand, refuseUnranged } from "../catalog/ranges.ts";
import { strictByDefault } from "../catalog/strict-quorums.ts";
import { type CatalogResult, noGroup, noNode } from "../catalog/refusal.ts";
import { CATALOG_VERSION_TOPIC, type CatalogProgress } from "../catalog/restoring.ts";
import { whyOverShardLimit, whyPlanOverShardLimit } from "../catalog/shard-limit.ts";
import { type Catalog, DEFAULT_KEYSPACE, isPlanned, keyspaceNamed } from "../catalog/state.ts";
import type { NodeContext } from "../context.ts";
import { requestHandover } from "../moving/prefixes/awaiting.ts";
import { refuseDrop } from "../moving/prefixes/decisions.ts";
import type { RangeKeeper } from "../moving/ranges/keeper.ts";
import type { TrafficReport } from "../moving/ranges/traffic.ts";
import { encodeAdminFrame } from "../network/peers/frames.ts";
import type { Inquiry } from "../network/peers/inquiries.ts";
import { askEach, PeerQuestions, type Silence } from "../network/peers/questions.ts";
import { SeenRequests } from "../network/peers/seen-requests.ts";
import { type ExternalEngine, NO_ETCD } from "../replicas/external.ts";
import type { OrderedReplica } from "../replicas/log/ordered-replica.ts";
import { NO_OPERATION, Request } from "../replicas/request.ts";
import type { Deadlines } from "../requests/deadlines.ts";
import { whyStopped } from "../requests/unanswered.ts";
import { settingAt } from "../settings.ts";
import { afterSplit } from "../moving/splitting/awaiting-split.ts";
import { placesShards, recordDownNodes } from "./down-nodes.ts";
import { dropExternal, type DropRequest } from "./external-drop.ts";
import type { Leaderships } from "./leaderships.ts";
import { transferAsAsked } from "./manual-transfer.ts";
import { untilFollowed } from "./setting-notices.ts";
import { whyChangeDoesNotFit } from "../moving/unfit-changes.ts";
import { missingTls, refusesUsers } from "./safeguards.ts";
import { Upgrades } from "./upgrade/upgrades.ts";

/** The requests that are sent between nodes. */
type Remote =
  | { readonly type: "change"; readonly command: CatalogCommand }
  | { readonly type: "transfer"; readonly group: GroupId; readonly to: NodeId }
  | { readonly type: "range-traffic"; readonly report: TrafficReport }
  | { readonly type: "inquiry"; readonly inquiry: Inquiry }
  /** Answered once the node's catalog has the keyspace (or has it no more). */
  | { readonly type: "await-keyspace"; readonly name: string; readonly exists: boolean }
  /** What the node knows of its leaderships among these, as JSON in the detail. */
  | { readonly type: "leaderships"; readonly groups: readonly GroupId[] }
  /** How long writes to those of these that the node leads were on its disk alone, likewise. */
  | { readonly type: "times-alone"; readonly groups: readonly GroupId[] };

/** The information that leaders report about their groups. */
interface Told {
  readonly leaderships: LeadershipInfo;
  readonly "times-alone": TimeAlone;
}

/** The requests that a group's leader decides. */
type Decided = Exclude<
  Remote,
  { readonly type: "await-keyspace" | "inquiry" | "leaderships" | "times-alone" }
>;

interface Asked {
  readonly to: NodeId;
  readonly done: (result: CatalogResult) => void;
}

const TIMEOUT_MS = 5000;
const RETRY_MS = 50;
/** How long the change of a keyspace waits for the nodes that are up to hear of it. */
const NOTICE_MS = 2000;
const NOTICE_POLL_MS = 5;
/** The timeout for leader placement queries, so that stopped nodes do not hold them up. */
const LEADERSHIPS_MS = 1000;
const INQUIRY_MS = 1500;

export interface AdministrationParts {
  readonly deadlines: Pick<Deadlines, "watch" | "answered">;
  readonly external: Pick<ExternalEngine, "erase">;
  readonly leaderships: Pick<Leaderships, "describe" | "onManualTransfer">;

  readonly ranges: Pick<RangeKeeper, "onTraffic">;
}

export class Administration {
  readonly upgrades: Upgrades;
  readonly #node: NodeContext;
  readonly #parts: AdministrationParts;
  readonly #questions: PeerQuestions<Asked>;
  readonly #seen = new SeenRequests();
  /** Selects the node to ask when the leader is unknown. */
  #turn = 0;
  #closed = false;

  constructor(node: NodeContext, parts: AdministrationParts) {
    this.#node = node;
    this.#parts = parts;
    node.inquiries.serve(CATALOG_VERSION_TOPIC, (): CatalogProgress =>
      node.replicas.get(SYSTEM_GROUP)?.isWithdrawn === true ? "withdrawn" : node.table().catalog.version,
    );
    this.upgrades = new Upgrades(node, {
      change: (command, done) => this.change(command, done),
      withCurrent: (fail, use) => this.#withCurrentCatalog(fail, use),
    });
    this.#questions = new PeerQuestions<Asked>(node.clock, node.epoch, ({ done }, why) =>
      done(UNANSWERED[why]),
    );
  }

  execute(
    request: Exclude<AdminRequest, { readonly type: "verify" | "transaction-settle" }>,
    done: (result: AdminResult) => void,
  ): void {
    if (
      request.type === "keyspace-create" &&
      isExternal(request.spec.replication ?? "raft") &&
      this.#node.options.openExternal === undefined
    ) {
      done({ ok: false, code: "contradiction", message: NO_ETCD });
      return;
    }
    const { safeguards } = this.#node.options;
    if (request.type === "user-set" && refusesUsers(safeguards, this.#node.table().catalog.nodes)) {
      done({ ok: false, code: "contradiction", message: `No user was added: ${missingTls().text}` });
      return;
    }
    if (request.type === "upgrade-hold" || request.type === "upgrade-finish") {
      this.upgrades.execute(request, done);
      return;
    }
    if (request.type === "database-open") {
      this.#openDatabase(request.database, request.creates, done);
      return;
    }
    if (request.type === "setting-change" || request.type === "node-maintenance") {
      this.change(request, (result) =>
        result.ok ? untilFollowed(this.#node, result.catalogVersion!, () => done(result)) : done(result),
      );
      return;
    }
    if ("dryRun" in request && request.dryRun === true) {
      this.#dryRun(
        request.type === "node-remove" ? { type: "node-remove", name: request.node } : request,
        done,
      );
      return;
    }
    if (request.type === "keyspace-create") {
      this.#handOver(request, request.spec.name, done);
      return;
    }
    if (request.type === "keyspace-drop") {
      this.#drop(request, done);
      return;
    }
    if (request.type === "keyspace-take-over" || request.type === "migration-start") {
      const attempt = (answer: (result: AdminResult) => void): void =>
        request.type === "keyspace-take-over"
          ? this.#handOver(request, request.name, answer)
          : this.#ifItFits(request, answer, () => this.change(request, answer));
      afterSplit({ ...this.#node, readCatalog: (read) => this.readCatalog(read) }, request, attempt, done);
      return;
    }
    const needsRanges =
      isRangeCommand(request) ||
      (request.type === "keyspace-alter" &&
        (request.limits.maxRangeBytes ?? request.limits.maxRangeLoad) !== undefined);
    if (needsRanges && keyOrderOf(this.#node.table().keyspace(request.name)) === undefined) {
      done({ ok: false, ...refuseUnranged(this.#node.table().keyspace(request.name), request.name) });
      return;
    }
    if (request.type !== "transfer-leader") {
      const command = request.type === "node-remove" ? { type: request.type, name: request.node } : request;
      this.#ifItFits(command, done, () => this.change(command, done));
      return;
    }
    const table = this.#node.table();
    const { group } = request;
    const to = table.catalog.nodes.find((node) => node.name === request.to);
    if (to === undefined) done({ ok: false, ...noNode(request.to) });
    else if (group !== SYSTEM_GROUP && table.group(group) === undefined)
      done({ ok: false, ...noGroup(group) });
    else this.#route(group, { type: "transfer", group, to: to.id }, done);
  }

  /**
   * Never leaves this node, so no other can mistake it for the request itself. It waits for a leader as long
   * as the request would.
   */
  #dryRun(command: CatalogCommand, done: (result: AdminResult) => void): void {
    this.#withCurrentCatalog(done, (catalog) => {
      if (!isPlanned(catalog)) done(failed("upgrade-pending", BELOW_FLOOR_TEXT));
      else
        this.#ifItFits(command, done, () =>
          done(this.#whyNotPropose(command) ?? dryRun(catalog, strictByDefault(catalog, command))),
        );
    });
  }

  #ifItFits(command: CatalogCommand, fail: (result: AdminResult) => void, proceed: () => void): void {
    whyChangeDoesNotFit(this.#node, command, (reason) =>
      reason === null ? proceed() : fail(failed("disk-full", reason)),
    );
  }

  #openDatabase(database: number, creates: boolean, done: (result: AdminResult) => void): void {
    const name = keyspaceOfDatabase(database);
    const opened = { ok: true, detail: `database ${database}` } as const;
    this.#withCurrentCatalog(done, (catalog) => {
      const home = keyspaceNamed(catalog, DEFAULT_KEYSPACE);
      if (!creates || keyspaceNamed(catalog, name) !== undefined) return done(opened);
      if (home === undefined) return done(failed("no-leader", "The cluster is still starting."));
      return this.change({ type: "keyspace-create", spec: databaseLike(home, database) }, (result) =>
        this.#withCurrentCatalog(done, (after) => {
          if (result.ok || keyspaceNamed(after, name) !== undefined) return done(opened);
          // Whatever became of the database, the command that needs it has not been sent.
          const code = ERRORS[result.code].definite ? result.code : "no-leader";
          return done(failed(code, `Database ${database} was not created: ${result.message}`));
        }),
      );
    });
  }

  #withCurrentCatalog(fail: (result: AdminResult) => void, use: (catalog: Catalog) => void): void {
    const { clock, replicas, table } = this.#node;
    const deadline = clock.now() + TIMEOUT_MS;
    const answer = (isCurrent: boolean): void => {
      if (isCurrent) use(table().catalog);
      else if (clock.now() < deadline) clock.setTimer(RETRY_MS, attempt);
      else fail(failed("no-leader", "The catalog could not be read: is a majority of the nodes up?"));
    };
    const attempt = (): void => {
      if (this.#closed) {
        fail(UNANSWERED.closing);
        return;
      }
      replicas.ordered(SYSTEM_GROUP)?.wake();
      this.readCatalog(answer);
    };
    attempt();
  }

  #drop(request: DropRequest, done: (result: AdminResult) => void): void {
    const { name, force } = request;
    const drop = (answer: (result: AdminResult) => void): void => this.#handOver(request, name, answer);
    const isInEtcd = (catalog: Catalog): boolean =>
      isExternal(keyspaceNamed(catalog, name)?.replication ?? "raft");
    if (isInEtcd(this.#node.table().catalog))
      // Without a majority the drop would fail, and so nothing may be erased.
      this.#withCurrentCatalog(done, (catalog) =>
        isInEtcd(catalog)
          ? dropExternal(this.#parts.external, this.#node.table, request, drop, done)
          : this.#drop(request, done),
      );
    else if (force === true) drop(done);
    else
      refuseDrop(this.#node, name, (refusal) =>
        refusal === null ? drop(done) : done({ ok: false, ...refusal }),
      );
  }

  #handOver(request: HandoverRequest, name: string, done: (result: AdminResult) => void): void {
    requestHandover({ ...this.#node, readCatalog: (read) => this.readCatalog(read) }, request, (result) => {
      if (!result.ok) done(failed(result.code, result.message));
      else if (request.type === "keyspace-take-over") done(result);
      else this.#untilKnown(name, request.type === "keyspace-create", () => done(result));
    });
  }

  /** Waits until all live nodes know the keyspace, so that it is usable everywhere once its creation is acknowledged. */
  #untilKnown(name: string, exists: boolean, done: () => void): void {
    const { catalog } = this.#node.table();
    const others = catalog.nodes.filter(({ id }) => id !== this.#node.self && this.#node.transport.isUp(id));
    askEach<NodeId, CatalogResult>(
      [this.#node.self, ...others.map(({ id }) => id)],
      (node, answer) => {
        if (node === this.#node.self) this.#awaitKeyspace(name, exists, () => answer(null));
        else this.#ask(node, { type: "await-keyspace", name, exists }, NOTICE_MS, answer);
      },
      done,
    );
  }

  #awaitKeyspace(name: string, exists: boolean, done: () => void): void {
    const deadline = this.#node.clock.now() + NOTICE_MS;
    const look = (): void => {
      const known = this.#node.table().catalog.keyspaces.some((keyspace) => keyspace.name === name);
      if (known === exists || this.#closed || this.#node.clock.now() >= deadline) done();
      else this.#node.clock.setTimer(NOTICE_POLL_MS, look);
    };
    look();
  }

  /** Asks every node that holds one of the groups about those it leads. Late answers are omitted. */
  leaderships(groups: readonly GroupId[], done: (leaderships: readonly LeadershipInfo[]) => void): void {
    this.#collect("leaderships", groups, (all) => done([...all].sort((a, b) => a.group - b.group)));
  }

  /** Like `leaderships`, for how long writes were only on the disk of their leader. */
  timesAlone(groups: readonly GroupId[], done: (times: readonly TimeAlone[]) => void): void {
    this.#collect("times-alone", groups, done);
  }

  #collect<T extends keyof Told>(
    type: T,
    groups: readonly GroupId[],
    done: (told: readonly Told[T][]) => void,
  ): void {
    const own = this.#tell(type, groups);
    const holders = new Set(groups.flatMap((group) => this.#node.table().group(group)?.replicas ?? []));
    askEach<NodeId, CatalogResult>(
      [...holders].filter((node) => node !== this.#node.self && this.#node.transport.isUp(node)),
      (node, answer) => this.#ask(node, { type, groups }, LEADERSHIPS_MS, answer),
      (answers) => {
        const told = [...answers.values()].flatMap((result) =>
          result.ok ? (JSON.parse(result.detail) as Told[T][]) : [],
        );
        done([...own, ...told]);
      },
    );
  }

  #tell<T extends keyof Told>(type: T, groups: readonly GroupId[]): readonly Told[T][] {
    const tell: { readonly [K in keyof Told]: (group: GroupId) => Told[K] | null } = {
      leaderships: (group) => this.#parts.leaderships.describe(group),
      "times-alone": (group) => this.#node.replicas.ordered(group)?.machine.timeAlone?.() ?? null,
    };
    return groups.flatMap((group) => tell[type](group) ?? []);
  }

  /** Sends an inquiry to a peer. `done(null)`: it did not answer. */
  inquire(to: NodeId, inquiry: Inquiry, done: (answer: unknown) => void): void {
    if (this.#closed || !this.#node.isUp(to)) done(null);
    else
      this.#ask(to, { type: "inquiry", inquiry }, INQUIRY_MS, (result) =>
        done(result.ok ? JSON.parse(result.detail) : null),
      );
  }

  /**
   * A linearizable read of the system group: once it is served, this node's catalog holds everything from
   * before it.
   */
  readCatalog(done: (isCurrent: boolean) => void): void {
    const { clock, options, replicas } = this.#node;
    const deadline = clock.now() + options.requestTimeout;
    const request: Request = new Request(
      { group: SYSTEM_GROUP, operation: NO_OPERATION, write: false, deadline },
      null,
      (_reply, failure) => {
        if (failure === null) this.#parts.deadlines.answered(request);
        done(failure === null);
      },
    );
    this.#parts.deadlines.watch(request, options.requestTimeout);
    const system = replicas.ordered(SYSTEM_GROUP)!;
    if (system.leader === null) request.fail("no-leader");
    else system.read(request);
  }

  /** One command of the catalog, through the system group's leader. */
  change(command: CatalogCommand, done: (result: CatalogResult) => void): void {
    if (this.#node.isBelowFloor() && !isAllowedBelowFloor(command))
      return done(failed("no-leader", BELOW_FLOOR_TEXT));
    const remote = { type: "change", command: strictByDefault(this.#node.table().catalog, command) } as const;
    if (command.type === "views-next") this.#decideInThisTerm(remote, done);
    else this.#route(SYSTEM_GROUP, remote, done);
  }

  /**
   * A view leaves out nodes that have no lease from this leader. A later leader may have given them one, so the
   * proposal is neither forwarded nor repeated.
   */
  #decideInThisTerm(remote: Decided, done: (result: CatalogResult) => void): void {
    const system = this.#node.replicas.ordered(SYSTEM_GROUP);
    if (this.#closed) done(UNANSWERED.closing);
    else if (system?.isLeader === true) this.#decide(system, remote, done);
    else done(failed("not-leader", "This node does not lead the system group."));
  }

  /** A report that is lost makes a load seem lower for some seconds. */
  reportTraffic(report: TrafficReport): void {
    // Do not wake the system group: a follower that woke beside a quiesced leader would start an election.
    const leader = this.#node.replicas.ordered(SYSTEM_GROUP)?.leader ?? null;
    if (leader === this.#node.self) this.#parts.ranges.onTraffic(report);
    else if (leader !== null && !this.#closed)
      this.#ask(leader, { type: "range-traffic", report }, TIMEOUT_MS, () => undefined);
  }

  /**
   * Finds the group's leader until the deadline. After a request has left, its loss is reported, not
   * repeated.
   */
  #route(group: GroupId, remote: Decided, done: (result: CatalogResult) => void): void {
    const deadline = this.#node.clock.now() + TIMEOUT_MS;
    const attempt = (): void => {
      if (this.#closed) {
        done(UNANSWERED.closing);
        return;
      }
      const replica = this.#node.replicas.ordered(group);
      if (replica?.isLeader === true) {
        this.#decide(replica, remote, (result) => (isMisplaced(result) ? again() : done(result)));
        return;
      }
      replica?.wake();
      const leader = replica?.leader ?? this.#anyHolder(group, replica);
      if (leader === null) again();
      else this.#ask(leader, remote, TIMEOUT_MS, (result) => (isMisplaced(result) ? again() : done(result)));
    };
    const again = (): void => {
      if (this.#node.clock.now() >= deadline) {
        done(
          failed(
            "no-leader",
            whyStopped(this.#node, group) ??
              `Group ${group} had no leader for ${TIMEOUT_MS / 1000} s: is a majority of its nodes up?`,
          ),
        );
      } else {
        this.#node.clock.setTimer(RETRY_MS, attempt);
      }
    };
    attempt();
  }

  /** A node without a replica of the group tries its holders in turn. */
  #anyHolder(group: GroupId, replica: OrderedReplica | undefined): NodeId | null {
    if (replica !== undefined) return null;
    const { table, transport } = this.#node;
    const holders = (table().group(group)?.replicas ?? []).filter((node) => transport.isUp(node));
    return holders[this.#turn++ % Math.max(1, holders.length)] ?? null;
  }

  #ask(to: NodeId, remote: Remote, timeout: Millis, done: (result: CatalogResult) => void): void {
    const id = this.#questions.add({ to, done }, timeout);
    if (this.#node.send(to, encodeAdminFrame("admin", this.#node.epoch, id, remote))) return;
    this.#questions.take(id);
    done(failed("not-leader", "The node could not be asked."));
  }

  #decide(replica: OrderedReplica, remote: Decided, done: (result: CatalogResult) => void): void {
    if (remote.type === "transfer") {
      const moved = (result: CatalogResult): void => {
        if (result.ok) this.#parts.leaderships.onManualTransfer(remote.group, remote.to);
        done(result);
      };
      if (remote.to === this.#node.self) moved({ ok: true, detail: "it leads already" });
      else transferAsAsked(replica, remote.to, (node) => this.#node.transport.isUp(node), moved);
      return;
    }
    if (remote.type === "range-traffic") {
      this.#parts.ranges.onTraffic(remote.report);
      done({ ok: true, detail: "" });
      return;
    }
    const { command } = remote;
    if (!placesShards(command)) return this.#propose(replica, command, done);
    recordDownNodes(this.#node, (isRecorded) => {
      if (this.#closed) done(UNANSWERED.closing);
      else if (isRecorded && replica.isLeader) this.#propose(replica, command, done);
      else done(failed("not-leader", "This node does not lead the system group."));
    });
  }

  #propose(replica: OrderedReplica, command: CatalogCommand, done: (result: CatalogResult) => void): void {
    const refusal = this.#whyNotPropose(command);
    if (refusal !== null) {
      done(refusal);
      return;
    }
    const deadline = this.#node.clock.now() + TIMEOUT_MS;
    const request: Request = new Request(
      { group: SYSTEM_GROUP, operation: NO_OPERATION, write: true, deadline },
      null,
      (reply, failure) => {
        timer.cancel();
        if (failure === null) this.#parts.deadlines.answered(request);
        if (failure !== null) done(failed(failure.error, failure.detail || "The change was not confirmed."));
        else done(JSON.parse(new TextDecoder().decode(reply as Uint8Array)) as CatalogResult);
      },
    );
    const timer = this.#node.clock.setTimer(TIMEOUT_MS, () =>
      request.giveUp("timeout", "The change was not confirmed in time."),
    );
    // So that health learns of a system group that commits nothing.
    this.#parts.deadlines.watch(request, TIMEOUT_MS);
    replica.proposeRaw(encodeCatalogCommand(command), request);
  }

  /** Checks that depend on this node's options or connections, and so cannot be made when applying. */
  #whyNotPropose(command: CatalogCommand): CatalogResult | null {
    const { table, isUp } = this.#node;
    const maxShards = settingAt(this.#node, "limits.maxShards");
    const { catalog } = table();
    // A hand-over gives up by itself, whereas a refused step would be repeated with its prefix closed.
    if (
      placesShards(command) &&
      command.type !== "handover-step" &&
      !catalog.nodes.every(({ id }) => isUp(id))
    ) {
      const problem = whyCannotBegin(catalog, withShardsOf(catalog, command), isUp);
      if (problem !== null) return failed("no-leader", problem);
    }
    const overLimit = (): string | null => whyOverShardLimit(catalog, command, maxShards);
    if (command.type === "migration-start") {
      const problem = overLimit();
      return problem === null
        ? null
        : failed("contradiction", `The migration needs a copy of each shard. ${problem}`);
    }
    if (command.type === "keyspace-alter") {
      const problem = overLimit() ?? whyPlanOverShardLimit(catalog, command, maxShards);
      if (problem !== null) return failed("contradiction", problem);
    }
    if (command.type !== "keyspace-create" || command.spec.name === DEFAULT_KEYSPACE) return null;
    const problem = overLimit();
    return problem === null ? null : failed("contradiction", problem);
  }

  onRequest(from: NodeId, epoch: number, id: number, body: unknown): void {
    if (!this.#seen.isNew(from, epoch, id)) return;
    const answer = (result: CatalogResult): void => {
      this.#node.send(from, encodeAdminFrame("admin-result", epoch, id, result));
    };
    const remote = body as Remote;
    if (remote.type === "inquiry") {
      answer({ ok: true, detail: JSON.stringify(this.#node.inquiries.answer(remote.inquiry)) });
      return;
    }
    if (remote.type === "await-keyspace") {
      this.#awaitKeyspace(remote.name, remote.exists, () => answer({ ok: true, detail: "" }));
      return;
    }
    if (remote.type === "leaderships" || remote.type === "times-alone") {
      answer({ ok: true, detail: JSON.stringify(this.#tell(remote.type, remote.groups)) });
      return;
    }
    const replica = this.#node.replicas.ordered(remote.type === "transfer" ? remote.group : SYSTEM_GROUP);
    if (replica?.isLeader === true) this.#decide(replica, remote, answer);
    else answer(failed("not-leader", "This node does not lead the group."));
  }

  onResult(epoch: number, id: number, body: unknown): void {
    this.#questions.answered(epoch, id)?.done(body as CatalogResult);
  }

  forget(gone: Gone): void {
    this.#seen.forget(gone);
  }

  onPeerDown(peer: NodeId): void {
    this.#questions.onPeerDown(peer);
  }

  close(): void {
    this.#closed = true;
    this.#questions.close();
  }
}

const failed = (code: ErrorCode, message: string): CatalogResult => ({ ok: false, code, message });

const UNANSWERED: Readonly<Record<Silence, CatalogResult>> = {
  lost: failed("unknown", "The leader's node was lost; the change may have been made."),
  late: failed("timeout", "The leader did not answer in time; the change may have been made."),
  closing: failed("closing", "The node is shutting down."),
};

/** Definite, and another attempt at the right place may succeed. */
const isMisplaced = (result: CatalogResult): boolean =>
  !result.ok && (result.code === "not-leader" || result.code === "overwritten");
