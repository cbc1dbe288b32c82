/**
 * Implements backup access. Kept apart from its interface, whose published declaration must not import the
 * node's internals.
 */
import type { GroupId, NodeId } from "../../core/ids.ts";
import { DiskError } from "../../core/world.ts";
import { causalContexts, fromBytes, toBytes } from "../../data/merging/lattices/index.ts";
import { everyHolder } from "../catalog/quorums.ts";
import { CATALOG_VERSION_TOPIC, type CatalogProgress } from "../catalog/restoring.ts";
import type { Catalog, CatalogNode } from "../catalog/state.ts";
import type { BackupAccess } from "../cluster/backup/access.ts";
import { refusesUsers } from "../cluster/safeguards.ts";
import type { NodeContext } from "../context.ts";
import { askContext, askCoverage } from "../moving/prefixes/coverage.ts";
import { askEach } from "../network/peers/questions.ts";
import { shardStateOf } from "../replicas/shard-applier.ts";
import type { Requests } from "../requests/requests.ts";
import type { Running } from "./running.ts";

const NOTICE_MS = 2000;
const POLL_MS = 10;
const CONVERGENCE_MS = 5000;
const CONVERGENCE_POLL_MS = 20;
/** A replica that tells nothing for this long counts as down, as when its disk hangs. */
const SILENCE_MS = 200;

export const backupAccess = (requests: Requests, running: Running, catalog: Catalog): BackupAccess => ({
  catalog,
  get refusesUsers() {
    return refusesUsers(running.context.options.safeguards, catalog.nodes);
  },
  room: running.copies,
  pause: requests.pause,
  snapshot(group, done) {
    if (running.replicas.get(group)?.failure === null) running.storage.state.exportSnapshot(group, done);
    else done(new DiskError("missing", "state", "it has no working replica"));
  },
  records: (group) =>
    running.replicas.get(group)?.failure === null ? running.storage.state.openGroup(group) : null,
  partners: (group) => shardStateOf(running.replicas.get(group))?.transactions.partners ?? null,
  ask: (group, call, done) => requests.askShard(group, call, {}, done),
  setClosed: (keys, isClosed, done) =>
    running.context.change({ type: isClosed ? "restore-close" : "restore-open", keys }, done),
  reportNumber: (group, reached, done) =>
    running.context.change({ type: "group-counted", group, reached }, done),
  recordBackup: (command, done) => running.context.change(command, done),
  untilKnown: (version, done) => untilKnown(running.context, version, done),
  untilConverged: (group, done) => untilConverged(running.context, group, done),
  firstCaughtUp: (group, among, done) => firstCaughtUp(running.context, group, among, done),
  confirmCatalog: (done) => running.administration.readCatalog(done),
});

function untilKnown(node: NodeContext, version: number, done: (lagging: readonly string[]) => void): void {
  const deadline = node.clock.now() + NOTICE_MS;
  const ask = (nodes: readonly CatalogNode[]): void =>
    askEach<CatalogNode, CatalogProgress>(
      nodes,
      ({ id }, answer) => node.inquiries.ask(id, CATALOG_VERSION_TOPIC, null, answer),
      (answers) => {
        const lagging = nodes.filter((each) => {
          const progress = answers.get(each) ?? 0;
          return node.isUp(each.id) && progress !== "withdrawn" && progress < version;
        });
        if (lagging.length === 0 || node.clock.now() >= deadline) done(lagging.map(({ name }) => name));
        else node.clock.setTimer(POLL_MS, () => ask(lagging));
      },
    );
  ask(node.table().catalog.nodes);
}

type Ask = (peer: NodeId, answer: (isDone: boolean) => void) => void;

/** Asks the nodes until each has said yes. Names those that have not by the deadline. */
function poll(
  node: NodeContext,
  nodes: readonly CatalogNode[],
  ask: Ask,
  deadline: number,
  done: (left: readonly string[]) => void,
): void {
  askEach<CatalogNode, boolean>(
    nodes,
    ({ id }, answer) => ask(id, answer),
    (answers) => {
      const left = nodes.filter((each) => answers.get(each) !== true);
      if (left.length === 0 || node.clock.now() >= deadline) done(left.map(({ name }) => name));
      else node.clock.setTimer(CONVERGENCE_POLL_MS, () => poll(node, left, ask, deadline, done));
    },
  );
}

/** `collect` gathers the events that a replica has, and `confirm` asks whether it has all that were gathered. */
function eventsOf(node: NodeContext, group: GroupId): { holders: CatalogNode[]; collect: Ask; confirm: Ask } {
  const shard = node.table().group(group);
  let events = causalContexts.bottom;
  return {
    holders: node
      .table()
      .catalog.nodes.filter(({ id }) => shard !== undefined && everyHolder(shard).includes(id)),
    collect: (peer, answer) =>
      askContext(node, peer, group, (context) => {
        if (context !== null) events = causalContexts.join(events, fromBytes(causalContexts, context));
        answer(context !== null);
      }),
    confirm: (peer, answer) => askCoverage(node, peer, group, toBytes(causalContexts, events), answer),
  };
}

function untilConverged(node: NodeContext, group: GroupId, done: (lagging: readonly string[]) => void): void {
  const deadline = node.clock.now() + CONVERGENCE_MS;
  const { holders, collect, confirm } = eventsOf(node, group);
  poll(node, holders, collect, deadline, (silent) =>
    silent.length > 0 ? done(silent) : poll(node, holders, confirm, deadline, done),
  );
}

function firstCaughtUp(
  node: NodeContext,
  group: GroupId,
  among: readonly NodeId[],
  done: (node: NodeId | null) => void,
): void {
  const start = node.clock.now();
  const { holders, collect, confirm } = eventsOf(node, group);
  const ask = (): void =>
    askEach<NodeId, boolean>(among, confirm, (answers) => {
      const first = among.find((id) => answers.get(id) === true);
      if (first !== undefined || node.clock.now() >= start + CONVERGENCE_MS) done(first ?? null);
      else node.clock.setTimer(CONVERGENCE_POLL_MS, ask);
    });
  const running = holders.filter(({ id }) => node.isUp(id));
  poll(node, running, collect, start + SILENCE_MS, ask);
}
