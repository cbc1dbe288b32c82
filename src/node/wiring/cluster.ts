/** Connects the parts that manage the cluster. Parts refer to each other lazily: some do not exist yet. */
import { type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import { zoneDistance } from "../../core/placement/zone-distance.ts";
import type { OrderedReplica } from "../replication/log/ordered-replica.ts";
import { committedVersion, SHARDS_OF_DEFAULT_KEYSPACE } from "../catalog/state.ts";
import { Administration } from "../cluster/administration.ts";
import type { ClockPeers } from "../cluster/cluster-clock.ts";
import { Comparisons } from "../cluster/comparison.ts";
import { Controller } from "../cluster/controller.ts";
import { Leaderships } from "../cluster/leaderships.ts";
import { Members } from "../cluster/members.ts";
import { NO_ENGINE } from "../external.ts";
import { encodeJsonFrame } from "../peers/frames.ts";
import type { Running } from "../running/running.ts";
import { Views } from "../views/views.ts";

export function createAdministration(running: Running): Administration {
  const { world, options, transport, table } = running.host;
  return new Administration({
    clock: world.clock,
    self: running.identity.node,
    epoch: running.epoch,
    table,
    replica: (group) => running.replicas.ordered(group),
    isUp: (node) => transport.isUp(node),
    versionOf: (node) => running.versionOf(node),
    readCatalog: (done) => running.readCatalog(done),
    maxShards: options.limits.maxShards,
    hasEngine: running.external !== NO_ENGINE,
    leadership: (group) => running.leaderships.describe(group),
    answer: (inquiry) => running.host.inquiries.answer(inquiry),
    ownVersion: committedVersion(options.addresses),
    askShard: (group, call, done) => running.host.requests.askShard(group, call, {}, done),
    onTraffic: (report) => running.ranges.onTraffic(report),
    send: (to, frame) => running.send(to, frame),
  });
}

export function clockPeers(running: Running): ClockPeers {
  const { identity, host } = running;
  const members = (): NodeId[] => {
    const { nodes } = host.table().catalog;
    return (nodes.length > 0 ? nodes : identity.members).map(({ id }) => id);
  };
  return {
    self: identity.node,
    members,
    voters: () => {
      const { systemVoters } = host.table().catalog;
      return systemVoters.length > 0 ? systemVoters : members();
    },
    versionOf: (node) => running.versionOf(node),
    send: (to, message) => void running.send(to, encodeJsonFrame("clock", message)),
    logTime: () => running.latestLogTime(),
  };
}

export function createLeaderships(running: Running): Leaderships {
  const { world, options, transport, loads, table } = running.host;
  const { clock, log: logger } = world;
  const { leadersFollowWrites: follow, rules } = options.placement;
  return new Leaderships({
    clock,
    logger,
    self: running.identity.node,
    follow,
    rules,
    isUp: (node) => transport.isUp(node),
    isBusy: (node) => loads.isBusy(clock.now(), node),
    distance: zoneDistance((id) => table().catalog.nodes.find((node) => node.id === id)?.zone),
    holds: (group) => running.replicas.get(group) !== undefined,
    isCalm: () => !running.elections.isBacklogged && running.lateness() === 0,
  });
}

export function createController(running: Running): Controller {
  const { world, options, table } = running.host;
  const { node: self, founding, members } = running.identity;
  return new Controller(
    {
      clock: world.clock,
      logger: world.log,
      self,
      founders: founding ? members : null,
      catalog: () => table().catalog,
      group: (id) => table().group(id),
      replicas: () => running.replicas.all(),
      isUp: (node) => running.isUp(node),
      change: (command, done) => running.administration.change(command, (result) => done(result.ok)),
      diskFull: () => running.persister.full || running.space.isLow,
      defaultKeyspace: {
        shards: options.defaultShards ?? SHARDS_OF_DEFAULT_KEYSPACE,
        ...options.defaultKeyspace,
      },
    },
    running.leaderships,
  );
}

export function createMembers(running: Running): Members | null {
  const { world, options } = running.host;
  const { membership, name, addresses } = options;
  if (!membership.enabled) return null;
  const { clock, random, log: logger } = world;
  return new Members({
    clock,
    random,
    logger,
    self: running.identity.node,
    name,
    address: addresses.peer,
    options: membership,
    send: (to, frame) => void running.send(to, frame),
  });
}

export function createComparisons(running: Running): Comparisons {
  const { world, options, table, foundWrong, onDoubt } = running.host;
  return new Comparisons({
    clock: world.clock,
    self: running.identity.node,
    epoch: running.epoch,
    version: options.version,
    replica: (group) => running.replicas.get(group),
    exportSnapshot: (group, done) => running.state.exportSnapshot(group, done),
    send: (to, frame) => running.send(to, frame),
    nameOf: (id) => table().catalog.nodes.find((node) => node.id === id)?.name ?? `node ${id}`,
    titleOf: (group) => running.titleOf(group),
    onWrong: (replica, problem) => {
      replica.fail(problem);
      foundWrong(problem);
    },
    onDoubt,
  });
}

export function createViews(running: Running): Views {
  const { world, table } = running.host;
  const system = (): OrderedReplica | undefined => running.replicas.ordered(SYSTEM_GROUP);
  return new Views({
    clock: world.clock,
    logger: world.log,
    self: running.identity.node,
    catalog: () => table().catalog,
    systemLeader: () => system()?.leader ?? null,
    askLeadership: (done) => {
      const replica = system();
      if (replica?.isReady !== true) {
        done(null);
        return;
      }
      // A leader without a lease gets one by finding out that it still leads.
      replica.askLeadership((until) => (until === null ? replica.askLeadership(done) : done(until)));
    },
    failed: () =>
      [...running.replicas.all()].filter(({ failure }) => failure !== null).map(({ group }) => group),
    stalled: () =>
      [...running.replicas.all()].flatMap((replica) =>
        replica.kind === "ordered" && replica.failure === null
          ? (replica.machine.stalledMembers?.() ?? []).map((node) => ({ group: replica.group, node }))
          : [],
      ),
    isUp: (node) => running.isUp(node),
    send: (to, message) => {
      // If the leader is not there any more, the system group has to find out.
      if (message.type === "renew") system()?.wake();
      running.send(to, encodeJsonFrame("lease", message));
    },
    change: (command, done) => running.administration.change(command, (result) => done(result.ok)),
    onLease: () => {
      for (const replica of running.replicas.all()) replica.onLease();
    },
  });
}
