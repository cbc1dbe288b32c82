/**
 * Diagnoses a cluster's problems and gives advice. Uses only the statuses of the nodes that answer, so it
 * needs no majority.
 */
import type { IncompleteLists } from "../../api/objects/lists.ts";
import type { WaitingSummary } from "../../api/objects/waiting.ts";
import type { NodeStatus } from "../../api/status.ts";
import { SYSTEM_GROUP } from "../../core/ids.ts";
import { isExternal } from "../../core/replication/replications.ts";
import { plural } from "../../core/text/plural.ts";
import { formatAge } from "../../core/text/quantities.ts";
import { MAX_LEAD_MS } from "../../data/engine/state/rewinds.ts";
import { MAX_SKEW_MS } from "../options.ts";
import { ROOM_ADVICE } from "../catalog/planner/fit.ts";
import { type Outage, outagesOf, presentNodes, worksAt } from "./availability.ts";
import { judgeBackups } from "./backups.ts";
import { type ClusterView, needsLeader } from "./cluster-view.ts";
import { cutOffSideOf } from "./cut-off.ts";
import { type Finding, noCurrentAdvice, reducedViews, tooFewAdvice } from "./in-sync.ts";
import { Reachability } from "./links.ts";
import { alike, listOf, sentence, shardsIn, shardsOf } from "./phrases.ts";
import type { ProblemCode } from "./problem-codes.ts";
import { processNotes } from "./processes.ts";
import { isSingleNode, redundancyFindings, unexplainedShortages } from "./redundancy.ts";
import { runningOut } from "./running-out.ts";
import { adviseOnShards } from "./shard-advice.ts";
import { Stoppages, whereToSendClients } from "./stoppages.ts";

export interface Problem {
  /** A `ProblemCode`. A node of a later release may report others. */
  readonly code: string;
  /** `critical`: something cannot be read or written. */
  readonly severity: "critical" | "warning";
  readonly text: string;
  /** Commands are in backticks. */
  readonly advice: string;
}

export type Note = Omit<Problem, "severity">;

export interface Diagnosis {
  readonly health: "healthy" | "degraded" | "unavailable";
  readonly summary: string;
  /** Outages first. */
  readonly problems: readonly Problem[];
  /** What an operator should know, but may have chosen. They do not count for the health. */
  readonly notes: readonly Note[];
}

/** A busy follower is a few entries behind all the time. */
export const LAGGING_ENTRIES = 1000;
const SLOW_LOOP_MS = 250;

export const critical = (code: ProblemCode, text: string, advice: string): Problem => ({
  code,
  severity: "critical",
  text: sentence(text),
  advice,
});
export const warning = (...words: Parameters<typeof critical>): Problem => ({
  ...critical(...words),
  severity: "warning",
});

interface DiagnosisOptions {
  /** The codes of findings to omit. */
  readonly ignored?: readonly string[];
  /** Problems that the caller found by other means. */
  readonly further?: readonly Problem[];
}

export function diagnose(
  view: ClusterView,
  { ignored = [], further = [] }: DiagnosisOptions = {},
): Diagnosis {
  const statuses = view.nodes.flatMap(({ status }) => status ?? []);
  // A removed node's catalog is out of date, so all else that follows from it would mislead.
  const { removed } = view;
  if (removed !== undefined)
    return {
      health: "unavailable",
      summary: "This node is not a member.",
      problems: [removedNode(removed)],
      notes: [],
    };
  const pending = pendingUpgrades(statuses);
  const found = [
    ...pending,
    ...unservedShards(view),
    ...cutOffShards(view),
    ...etcdProblems(view, statuses),
    ...nobodyReady(statuses),
    ...otherClusters(statuses),
    ...heldWrites(view),
    ...closedKeys(view),
    ...lastingHandovers(statuses),
    ...unfinishedRestores(statuses),
    ...stoppedCopies(statuses, true).map(({ code, text, advice }) => warning(code, text, advice)),
    // A pending upgrade names the missing members itself, and knows which of them are only too old.
    ...(pending.length > 0 ? [] : missingNodes(view)),
    ...Array.from(new Stoppages(view).warnings(outagesOf(view)), (words) => warning(...words)),
    ...brokenLinks(view),
    ...[...reducedViews(view, outagesOf(view)), ...redundancyFindings(view)].map(({ code, text, advice }) =>
      warning(code, text, advice),
    ),
    ...statuses.flatMap((status) => [...nodeProblems(status, statuses), ...storageProblems(status)]),
    ...statuses.flatMap((status) => [...diagnoseClock(status)]),
    ...stoppedReplicas(statuses),
    ...laggingReplicas(view),
    ...laggingReaders(view),
    ...quarantinedRequests(view),
    ...mixedVersions(statuses),
  ];
  if (found.length === 0)
    found.push(...unexplainedShortages(view).map(({ code, text, advice }) => warning(code, text, advice)));
  const backups = judgeBackups(statuses.filter(({ ready }) => ready));
  found.push(
    ...[...backups.warnings, ...runningOut(statuses)].map(({ code, text, advice }) =>
      warning(code, text, advice),
    ),
  );
  found.push(...statuses.flatMap(({ waitingWork = [] }) => waitingWork.map(waitingProblem)));
  found.push(...statuses.flatMap(({ incompleteLists = [] }) => incompleteLists.map(listProblem)));
  const isShown = ({ code }: Note): boolean => !ignored.includes(code);
  const problems = [...found, ...further].filter(isShown);
  const notes = [
    ...statuses.flatMap(givingWay),
    ...statuses.flatMap(processNotes),
    ...stoppedCopies(statuses, false),
    ...backups.notes,
    ...adviseOnShards(statuses),
    // An outage already says that keyspaces cannot be read.
    ...(found.some(({ severity }) => severity === "critical") ? [] : statuses.flatMap(unknownWaitingWork)),
  ].filter(isShown);
  if (problems.some(({ severity }) => severity === "critical"))
    return { health: "unavailable", summary: "Not all requests can be served.", problems, notes };
  if (problems.length > 0)
    return {
      health: "degraded",
      summary: "All data can be read and written, but the cluster needs attention.",
      problems,
      notes,
    };
  return {
    health: "healthy",
    summary: isSingleNode(view)
      ? "Healthy: all data can be read and written. One node stores it, so it has a single copy."
      : "Healthy: all nodes are up, and all data can be read and written.",
    problems,
    notes,
  };
}

/** A disk that is over a limit has a warning of its own. */
function givingWay({ name, slow, storage }: NodeStatus): Note[] {
  if (slow === undefined || storage.slow !== undefined) return [];
  const [reason, check] =
    slow.cause === "disk"
      ? ["its disk is much slower than theirs", "its disk"]
      : [
          "its process keeps standing still",
          "its limit on CPU, its memory, and what else runs on its machine",
        ];
  const text = `${name} leaves its work to faster nodes, because ${reason}.`;
  return [
    {
      code: "node-gives-way",
      text,
      advice: `Check ${check}. It still gets every write, and returns by itself.`,
    },
  ];
}

function unknownWaitingWork({ waitingWorkUnknown = [] }: NodeStatus): Note[] {
  if (waitingWorkUnknown.length === 0) return [];
  const text = `Whether work of objects waits in ${waitingWorkUnknown.join(", ")} could not be read in time, or behind many closed objects.`;
  return [{ code: "waiting-work-unknown", text, advice: "See `kvorum object waiting --summary`." }];
}

function waitingProblem({ keyspace, objects, oldest }: WaitingSummary): Problem {
  const { object, what, ageMilliseconds, reason, remedy } = oldest;
  return warning(
    "work-waits",
    `Work waits in ${plural(objects, "object")} of ${keyspace}, ` +
      `in ${JSON.stringify(object)} for ${formatAge(ageMilliseconds)}. ${what}: ${reason}`,
    `${remedy} See \`kvorum object waiting ${keyspace}\`.`,
  );
}

function listProblem({ keyspace, lists, state, reason }: IncompleteLists): Problem {
  const advice = {
    "under-way": "It ends by itself. For 100,000 objects that takes minutes.",
    stuck: `The servers try again. See \`kvorum object waiting ${keyspace}\`.`,
    "no-server": "Start a program that serves the class. It then mends them.",
  }[state];
  return warning(
    "list-incomplete",
    `The rows of ${keyspace} in ${lists.join(", ")} may be incomplete. ${reason}`,
    advice,
  );
}

const CAUSES: Readonly<Record<Exclude<Outage, "held-write" | "no-etcd">, string>> = {
  "no-replica": "no replica is available",
  "no-majority": "no majority of the replicas is available",
  "no-quorum": "fewer replicas are available than R or W asks for",
  partitioned: "enough replicas are running, but broken links keep them from working together",
  "no-current-replica": "the replicas that have the latest acknowledged writes are not available",
  "too-few-in-sync": "fewer replicas are in sync than the keyspace's minimum",
  "no-lease": "the system group, which grants the leases, has no leader",
  "late-lease": "their nodes get no leases in time from the leader of the system group",
  "no-leader": "there is no leader",
  "no-room": "replicas that every write needs are on full disks",
  stalled: "enough replicas are running, but have served no reads or no writes for seconds",
};

function unservedShards(view: ClusterView): Problem[] {
  const outages = outagesOf(view);
  const present = presentNodes(view);
  const links = new Reachability(view, present);
  const unserved = view.shards
    .filter(({ group }) => outages.has(group))
    .sort((a, b) => Number(a.group === SYSTEM_GROUP) - Number(b.group === SYSTEM_GROUP));
  return alike(unserved, ({ group, keyspace }) => `${outages.get(group)!} ${keyspace}`).flatMap((shards) => {
    const [{ group, keyspace, merging }] = shards;
    const outage = outages.get(group)!;
    if (outage === "held-write" || outage === "no-etcd") return [];
    const holders = new Set(shards.flatMap(({ replicas }) => replicas.map(({ node }) => node)));
    const missing = [...holders].filter((node) => !present.has(node));
    const unable =
      outage === "too-few-in-sync" || outage === "no-room" ? "cannot be written" : "cannot be served";
    const effect = group === SYSTEM_GROUP ? "cannot change keyspaces, users or members" : unable;
    const lastResort =
      outage === "no-majority" || outage === "no-replica"
        ? " If that is impossible, see `kvorum recover --help` and docs/operating/recovery.md."
        : "";
    const remedy =
      missing.length > 0
        ? `Bring back ${listOf(missing)}.${lastResort}`
        : "Check the nodes' logs and the network between them.";
    const special: Partial<Record<Outage, () => string>> = {
      "no-replica": () =>
        merging && view.placement !== undefined
          ? "Bring back the nodes that are down. If their data is gone, remove them; " +
            `\`kvorum keyspace promote ${keyspace}\` then says what is lost, and with --yes goes on without it.`
          : remedy,
      "no-leader": () => `A failover should end this within seconds. ${remedy}`,
      "no-room": () => "Enlarge the volumes that are reported as full, or delete data.",
      stalled: () =>
        `Check the disks and logs of ${listOf([...holders])}, and look for long commands with \`SLOWLOG GET\`.`,
      "late-lease": () =>
        "The nodes answer each other too slowly: check their load, and the round trips in `kvorum status`.",
      "too-few-in-sync": () =>
        tooFewAdvice(
          shards,
          missing.filter((node) => view.nodes.some(({ info }) => info.name === node)),
        ),
      "no-current-replica": () =>
        noCurrentAdvice(view, shards, (shard, node) => worksAt(shard, links.presentFor(shard), node)),
    };
    return critical(
      outage,
      `${shardsIn(shards)} ${effect}: ${CAUSES[outage]}`,
      special[outage]?.() ?? remedy,
    );
  });
}

function cutOffShards(view: ClusterView): Problem[] {
  const side = cutOffSideOf(view);
  return alike(side.shards, ({ keyspace }) => keyspace).map((shards) => {
    const holders = listOf(
      side.nodes.filter((name) => shards.some(({ replicas }) => replicas.some(({ node }) => node === name))),
    );
    return critical(
      "cut-off",
      `${shardsIn(shards)} can be served only through ${holders}, cut off from the majority`,
      `Repair the network. Until then, send the clients of this data to ${holders}, and all others elsewhere.`,
    );
  });
}

/** Critical also at a single node, which passes no request on to the others. */
function* etcdProblems({ shards }: ClusterView, statuses: readonly NodeStatus[]): Iterable<Problem> {
  const keyspaces = shards
    .filter(({ replication }) => isExternal(replication))
    .map(({ keyspace }) => keyspace);
  if (keyspaces.length === 0) return;
  const nodesBy = (field: "problem" | "store") =>
    alike(
      statuses.filter(({ external }) => typeof external?.[field] === "string"),
      ({ external }) => external![field]!,
    ).map((same) => ({ what: same[0].external![field]!, nodes: listOf(same.map(({ name }) => name)) }));
  for (const { what, nodes } of nodesBy("problem"))
    yield critical(
      "no-etcd",
      `${nodes} cannot use etcd, which stores ${listOf(keyspaces)}: ${what}`,
      "Check `etcdctl endpoint status` and the nodes' etcd options. Other keyspaces are not affected.",
    );
  const stores = nodesBy("store").map(({ what, nodes }) => `${what} at ${nodes}`);
  if (stores.length > 1)
    yield critical(
      "etcd-differs",
      `The nodes see different data in etcd: ${stores.join("; ")}`,
      "Give all nodes the same etcd.endpoints and etcd.prefix.",
    );
}

/** Only a warning where the shard has no common log, since its other replicas go on serving. */
const heldWrites = ({ quarantine, shards }: ClusterView): Problem[] =>
  quarantine.held.map(({ group, keyspace, shard, fingerprint, index, awaited }) =>
    (shards.some((each) => each.group === group && needsLeader(each)) ? critical : warning)(
      "held-write",
      `${shardsOf(keyspace, [shard])} has stopped before the quarantined write ${fingerprint} in log entry ${index}`,
      awaited.length > 0
        ? `Bring back ${listOf(awaited)}: all replicas must agree to skip it.`
        : "It may have been acknowledged, so choose `kvorum quarantine skip` or `kvorum quarantine release`.",
    ),
  );

const closedKeys = ({ shards }: ClusterView): Problem[] =>
  shards.flatMap(({ keyspace, shard, closed }) => {
    if (closed === undefined) return [];
    const { count, names } = closed;
    const what = count === "all" ? "all its keys" : plural(count, "key");
    const isNamed = count !== "all" && names.length > 0;
    const which = isNamed ? `: ${names.join(", ")}${count > names.length ? " and more" : ""}` : "";
    return critical(
      "keys-closed",
      `${shardsOf(keyspace, [shard])} has closed ${what} as damaged${which}`,
      "Requests for closed keys fail until you run `kvorum verify --repair`. See docs/operating/disks.md.",
    );
  });

function unfinishedRestores(statuses: readonly NodeStatus[]): Problem[] {
  const all = statuses.flatMap(({ restoringPatterns = [] }) => restoringPatterns);
  const matching = (name: string): string => {
    const patterns = new Set(
      all.flatMap(({ keyspace, pattern }) => (keyspace === name ? `'${pattern}'` : [])),
    );
    return patterns.size === 0 ? "" : ` that match ${[...patterns].join(" or ")}`;
  };
  return [...new Set(statuses.flatMap(({ restoring = [] }) => restoring))].map((name) => {
    const isDeletion = all.some((each) => each.keyspace === name && each.isDeletion);
    return warning(
      "restoring",
      `${isDeletion ? "Objects" : "Keys"} of ${name}${matching(name)} are closed until their ${isDeletion ? "deletion" : "restore"} is complete`,
      `If it was interrupted, repeat its command. To give it up and use what ${isDeletion ? "is left" : "has arrived"}: kvorum keyspace reopen ${name}`,
    );
  });
}

/** Those that wait for disk space or replicas, or those that were given up. */
function stoppedCopies(statuses: readonly NodeStatus[], areWaiting: boolean): Finding[] {
  const all = statuses.flatMap((status) => status.stoppedCopies ?? []);
  return alike(all, ({ keyspace }) => keyspace).flatMap((reports) => {
    const { keyspace, reason, waits, lacksReplicas } = reports.find((report) => report.waits) ?? reports[0];
    if (waits !== areWaiting) return [];
    const text = `Copying data of ${keyspace} ${waits ? "waits" : "was given up"}: ${reason}.`;
    if (lacksReplicas)
      return {
        code: "no-replicas-for-copy",
        text,
        advice: `Start or remove the nodes that are down.${waits ? "" : " Then repeat the command."}`,
      };
    return {
      code: "no-room-for-copy",
      text,
      advice: `${ROOM_ADVICE} ${waits ? "Clients can write meanwhile, until the disk is full." : "Then repeat the command."}`,
    };
  });
}

function lastingHandovers(statuses: readonly NodeStatus[]): Problem[] {
  const all = statuses.flatMap(({ handovers = [] }) => handovers);
  return alike(all, ({ keyspace }) => keyspace).map((reports) => {
    const { keyspace, phase, takesWrites } = reports.find((report) => !report.takesWrites) ?? reports[0];
    return (takesWrites ? warning : critical)(
      "handover",
      `The prefix "${keyspace}:" is being handed over (${phase})${takesWrites ? "" : ", and takes no writes"}`,
      "It ends by itself once its keys are moved. That needs the system group and all shards of default.",
    );
  });
}

function* otherClusters(statuses: readonly NodeStatus[]): Iterable<Problem> {
  for (const { name, cluster, claimedBy, obstacle } of statuses)
    if (claimedBy !== undefined)
      yield (obstacle?.problem === "second-cluster" ? critical : warning)(
        "second-cluster",
        `${name} may be in a second cluster: cluster ${claimedBy.cluster} at ${claimedBy.address} counts its founder as a member`,
        `If that is the right one, save what was written here with \`kvorum export\`, and start ${name} with an empty directory and \`--cluster-id ${claimedBy.cluster}\`. If not, stop its nodes, or start ${name} with \`--cluster-id ${cluster!}\`.`,
      );
  const [old] = statuses.flatMap(({ livePredecessor }) => livePredecessor ?? []);
  if (old !== undefined)
    yield warning(
      "old-cluster-serves",
      `Cluster ${old.cluster}, from which this one was recovered, serves at ${old.address}`,
      "Unless this is a rehearsal, stop its nodes: what clients write there does not arrive here.",
    );
}

export const removedNode = (name: string): Problem =>
  critical(
    "node-removed",
    `${name} was removed from the cluster, or another node has taken its place`,
    "Stop it, and ask a member with `--url`. To let it join again, start it with an empty directory and `--join`.",
  );

function nobodyReady(statuses: readonly NodeStatus[]): Problem[] {
  if (statuses.some(({ ready }) => ready)) return [];
  return [
    critical(
      "none-ready",
      `${listOf(statuses.map(({ name }) => name))} ${statuses.length === 1 ? "is" : "are"} not ready`,
      "The warnings say why.",
    ),
  ];
}

function missingNodes(view: ClusterView): Problem[] {
  const present = presentNodes(view);
  const isMinority = 2 * present.size <= view.nodes.length;
  return view.nodes.flatMap(({ info, status, problem, certificateRefused, unresolved }) => {
    const { name, peer, http, membership, maintenance } = info;
    if (status !== null) return [];
    if (certificateRefused)
      return warning(
        "certificate-refused",
        `${name} runs at ${http}, but ${problem}`,
        `Where the cluster's authority is kept, run \`kvorum certs issue ${name}=${http.replace(/[[\]]|:\d+$/g, "")}\`, ` +
          `and copy the files to ${name}. During a change of authority, use the latest ca.crt here.`,
      );
    if (present.has(name))
      return warning(
        "node-silent",
        `${name} is connected, but gave no report`,
        unresolved
          ? `Its address ${http} does not resolve here. On a Docker host, name the published ports of all nodes in KVORUM_URL.`
          : "It may be paused or overloaded. Check its log.",
      );
    if (maintenance && !isMinority)
      return warning(
        "node-down",
        `${name} is down for maintenance, so its replicas are not replaced`,
        `Start it again. To have them replaced, run \`kvorum node maintenance ${name} off\`.`,
      );
    const otherwise = isMinority
      ? `If it is running, the network is split: ask ${name} too, as the other side may be serving.`
      : `If it is gone for good, replace it, or run \`kvorum node remove ${name}\`.`;
    return membership === "left"
      ? warning("node-down", `${name} was shut down`, `Start it again. ${otherwise}`)
      : warning(
          "node-down",
          `${name} is unreachable`,
          `Start it again, or check the network to ${peer}. ${otherwise}`,
        );
  });
}

/** Listed before the outages that it explains. */
function pendingUpgrades(statuses: readonly NodeStatus[]): Problem[] {
  return statuses.flatMap(({ name, obstacle }) =>
    obstacle?.problem === "upgrade-pending"
      ? critical("node-waiting", `${name} waits for ${obstacle.reason}`, "Until then it refuses clients.")
      : [],
  );
}

function brokenLinks(view: ClusterView): Problem[] {
  // Such a node refuses older peers, and says so itself.
  const nodes = view.nodes.filter(({ status }) => status?.obstacle?.problem !== "upgrade-pending");
  const answering = new Set(nodes.filter(({ status }) => status !== null).map(({ info }) => info.id));
  return nodes.flatMap(({ info, status }) => {
    const lost =
      status?.nodes.filter(({ id, up, via }) => (up ? via !== undefined : answering.has(id))) ?? [];
    if (lost.length === 0) return [];
    const bridges = status!.nodes
      .filter(({ id }) => lost.some(({ via }) => via === id))
      .map(({ name }) => name);
    const detour = bridges.length === 0 ? "" : `; their traffic goes through ${listOf(bridges)}`;
    return warning(
      "link-down",
      `${info.name} cannot reach ${listOf(lost.map(({ name }) => name))}, though both sides are running${detour}`,
      `Check the network and firewalls between ${info.name} and ${listOf(lost.map(({ peer }) => peer))}.`,
    );
  });
}

function* nodeProblems(
  { name, waiting, obstacle, loopLagMilliseconds: lag }: NodeStatus,
  all: readonly NodeStatus[],
): Iterable<Problem> {
  const avoid = whereToSendClients(all, [name]);
  if (waiting !== null && obstacle?.problem !== "upgrade-pending")
    yield warning(
      "node-waiting",
      `${name} waits for ${waiting.reason} (${Math.round(waiting.milliseconds / 1000)} s)`,
      avoid,
    );
  if (obstacle?.problem === "stopping") yield warning("node-stopping", `${name} is shutting down`, avoid);
  if (lag >= SLOW_LOOP_MS)
    yield warning(
      "node-slow",
      `The event loop of ${name} runs ${Math.round(lag)} ms late`,
      "Look for long commands with `SLOWLOG GET`, and check the machine's CPU and memory.",
    );
}

function* storageProblems({ name, obstacle, storage }: NodeStatus): Iterable<Problem> {
  if (obstacle?.problem === "disk-full")
    yield warning(
      "disk-full",
      `The disk of ${name} is full`,
      "Enlarge the volume or delete data. The node accepts writes again as soon as there is room.",
    );
  else if (storage.problem !== null)
    yield warning(
      "storage",
      `The storage of ${name} has a problem: ${storage.problem}`,
      "Check its disk and its log, and compare the replicas with `kvorum verify`.",
    );
  if (storage.healing !== undefined)
    yield warning(
      "healing",
      `${name} is copying its data from the other nodes, since its own was damaged: ${storage.healing}`,
      "Keep the other nodes running until it is done, and check its disk.",
    );
}

export function* diagnoseClock({ name, clock }: NodeStatus): Iterable<Problem> {
  const { skewMilliseconds: skew = 0, logAheadMilliseconds: ahead = 0 } = clock ?? {};
  const seconds = (milliseconds: number): string => `${(Math.abs(milliseconds) / 1000).toFixed(1)} s`;
  if (Math.abs(skew) > MAX_SKEW_MS)
    yield warning(
      "clock-skew",
      `The clock of ${name} is ${seconds(skew)} ${skew > 0 ? "ahead of" : "behind"} the cluster's time`,
      "Run NTP on all machines. Nodes go by the time that most clocks agree on, and follow a step within 10 s.",
    );
  if (ahead > MAX_LEAD_MS)
    yield warning(
      "log-time-ahead",
      `The log time of shards at ${name} is up to ${seconds(ahead)} ahead of the clock, so nothing expires there`,
      "It is set back within seconds once a majority of the clocks agree.",
    );
}

const stoppedReplicas = (statuses: readonly NodeStatus[]): Problem[] =>
  statuses.flatMap(({ name, replicas }) =>
    alike(
      replicas.filter(({ failed }) => failed !== null),
      ({ keyspace }) => keyspace,
    ).map((stopped) =>
      warning(
        "replica-stopped",
        `${shardsIn(stopped)} stopped at ${name}: ${stopped[0].failed!}`,
        `Read the log of ${name}, remove the cause, and restart it.`,
      ),
    ),
  );

function laggingReplicas(view: ClusterView): Problem[] {
  const behind = view.shards.flatMap(({ keyspace, shard, replicas }) =>
    replicas
      .filter(
        ({ role, lag }) =>
          role === "catching up" || (role !== "unreachable" && (lag ?? 0) >= LAGGING_ENTRIES),
      )
      .map(({ node, lag }) => ({ keyspace, shard, node, lag: lag ?? 0 })),
  );
  return alike(behind, ({ node, keyspace }) => `${node} ${keyspace}`).map((replicas) => {
    const [{ node }] = replicas;
    const most = Math.max(...replicas.map(({ lag }) => lag));
    return warning(
      "replica-behind",
      `${shardsIn(replicas)}: ${node} is ${most === 0 ? "catching up" : `up to ${plural(most, "log entry")} behind`}`,
      `That is normal after a restart or a move; stop no other node meanwhile. If it lasts, check the disk, CPU and network of ${node}.`,
    );
  });
}

/** A reader whose node is down, or that has stopped, is reported as that. */
function laggingReaders(view: ClusterView): Problem[] {
  const behind = view.shards.flatMap(({ keyspace, shard, leader, readers = [] }) =>
    readers
      .filter(({ role, lag }) => leader !== null && role === "reader" && (lag ?? Infinity) >= LAGGING_ENTRIES)
      .map(({ node, lag }) => ({ keyspace, shard, node, lag: lag ?? Infinity })),
  );
  return alike(behind, ({ node, keyspace }) => `${node} ${keyspace}`).map((readers) => {
    const [{ node }] = readers;
    const most = Math.max(...readers.map(({ lag }) => lag));
    const state =
      most === Infinity ? "gets nothing from the leader" : `is up to ${plural(most, "log entry")} behind`;
    return warning(
      "reader-behind",
      `${shardsIn(readers)}: the read replica at ${node} ${state}`,
      `Writes do not wait for it, but its sequential and stale reads are old. If it lasts, check the disk and network of ${node}.`,
    );
  });
}

function quarantinedRequests({ quarantine }: ClusterView): Problem[] {
  const count = quarantine.cases.filter(({ state }) => state === "quarantined").length;
  if (count === 0) return [];
  const text = `${count === 1 ? "A request is" : `${count} requests are`} quarantined for ending or stalling a process`;
  return [warning("quarantined", text, "See `kvorum quarantine list`, and fix the caller.")];
}

function mixedVersions(statuses: readonly NodeStatus[]): Problem[] {
  const versions = alike(statuses, ({ version }) => version).map(
    (same) => `${same[0].version} at ${listOf(same.map(({ name }) => name))}`,
  );
  if (versions.length < 2) return [];
  return [
    warning(
      "mixed-versions",
      `The nodes run different versions: ${versions.join("; ")}`,
      "Bring all nodes to one version. `kvorum upgrade status` says whether they can go back.",
    ),
  ];
}
