/**
 * Connects the parts that carry clients' requests and move their data. Parts refer to each other lazily: some
 * do not exist yet.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { type GroupId, SYSTEM_GROUP } from "../../core/ids.ts";
import { committedVersion } from "../catalog/state.ts";
import { Migrations } from "../migration/migrations.ts";
import { HandoverKeeper } from "../prefixes/keeper.ts";
import { Quarantine } from "../quarantine/quarantine.ts";
import { RangeKeeper } from "../ranges/keeper.ts";
import { Router } from "../requests/router.ts";
import type { Running } from "../running/running.ts";
import { ShardApplier } from "../shard-applier.ts";
import { Recovery } from "../transactions/recovery.ts";
import { createSpaceAdmission } from "./space.ts";

export function createQuarantine(running: Running): Quarantine {
  const { world, options, transport, table } = running.host;
  return new Quarantine({
    clock: world.clock,
    logger: world.log,
    transport,
    box: options.box,
    options: options.quarantine,
    self: running.identity.node,
    name: options.name,
    instance: running.identity.instance,
    life: running.epoch,
    committedVersion: committedVersion(running.identity),
    clusterVersion: () => table().clusterVersion,
    catalog: () => table().catalog,
    file: (testimony, done) => running.administration.change(testimony, ({ ok }) => done(ok)),
    replica: (group) => running.replicas.get(group),
    schedule: (replica) => running.loop.scheduleReplica(replica),
  });
}

export function createRouter(running: Running): Router {
  const { world, transport, requests, table } = running.host;
  return new Router({
    quarantine: running.quarantine,
    space: createSpaceAdmission(running),
    clock: world.clock,
    self: running.identity.node,
    epoch: running.epoch,
    replica: (group) => running.replicas.get(group),
    merges: (group) => table().merges(group),
    engine: (group) => (table().isExternal(group) ? running.external : null),
    successorOf: (group) => table().successorOf(group),
    predecessorOf: (group) => table().group(group)?.replaces,
    standIn: (group) =>
      running.host.options.addresses.mesh === "proxy" ? null : running.replicas.standIn(group),
    nearby: (request) => table().nearby(running.identity.node, request),
    holders: (group) => table().group(group)?.replicas ?? [],
    isUp: (node) => transport.isUp(node),
    canLog: () => !running.persister.full,
    send: (to, frame) => transport.send(to, frame),
    refusesWrite: (operation) => running.refusesWrite(operation),
    shortage: (group) => running.views.short.of(group),
    scheduleFlush: () => running.loop.schedule(),
    trace: (request, traceparent) => requests.trace(request, traceparent),
    takesTraces: () => table().takesTraces,
    watch: (request, timeout) => requests.deadlines.watch(request, timeout),
  });
}

export function createRecovery(running: Running): Recovery {
  return new Recovery(running.host.requests.shards, {
    isUp: (node) => running.isUp(node),
    led: (group) => {
      const replica = running.replicas.ordered(group);
      return replica?.isReady === true && replica.applier instanceof ShardApplier
        ? replica.applier.transactions
        : null;
    },
  });
}

export function createRangeKeeper(running: Running): RangeKeeper {
  const { world, requests, table } = running.host;
  return new RangeKeeper({
    clock: world.clock,
    logger: world.log,
    table,
    decides: () => running.replicas.ordered(SYSTEM_GROUP)?.isReady ?? false,
    isStopped: () => running.isStopped,
    ask: (group, call, done) => requests.askShard(group, call, {}, done),
    change: (command, done) => running.administration.change(command, done),
    reportTraffic: () => {
      for (const report of requests.ranges.traffic.take()) running.administration.reportTraffic(report);
    },
  });
}

const COVERS = "covers-context";

export function createHandoverKeeper(running: Running): HandoverKeeper {
  const { world, requests, inquiries, table } = running.host;
  type Asked = { readonly group: GroupId; readonly context: string };
  inquiries.serve<Asked>(COVERS, ({ group, context }) => {
    const replica = running.replicas.get(group);
    if (replica?.kind !== "merging" || !replica.isReady || replica.state.busy) return false;
    if (replica.state.summary.covers(binaryBytes(context))) return true;
    // Rumors get lost, and none carries a large value.
    const others =
      table()
        .group(group)
        ?.replicas.filter((node) => node !== running.identity.node && running.isUp(node)) ?? [];
    if (others.length > 0 && replica.appliedIndex === replica.machine.lastIndex)
      replica.exchangeWith(others[Math.floor(world.random.next() * others.length)]!);
    return false;
  });
  return new HandoverKeeper({
    clock: world.clock,
    logger: world.log,
    table,
    decides: () => !running.isStopped && running.replicas.ordered(SYSTEM_GROUP)?.isReady === true,
    isUp: (node) => running.isUp(node),
    ask: (group, call, done) => requests.askShard(group, call, {}, done),
    askShard: (...asked) => requests.askShard(...asked),
    change: (command, done) => running.administration.change(command, done),
    covers: (node, group, context, done) =>
      inquiries.ask(node, COVERS, { group, context: binaryString(context) }, (covers) =>
        done(covers === true),
      ),
  });
}

export function createMigrations(running: Running): Migrations {
  const { world, table } = running.host;
  return new Migrations({
    clock: world.clock,
    self: running.identity.node,
    table,
    replica: (group) => running.replicas.get(group),
    takesWrites: () => running.takesWrites,
    isUp: (node) => running.isUp(node),
    isStopped: () => running.isStopped,
    flush: (groups, done) => running.state.flush(done, groups),
    change: (command, done) => running.administration.change(command, ({ ok }) => done(ok)),
  });
}

export function startChannels(running: Running): void {
  const { channels, transport, table } = running.host;
  const self = running.identity.node;
  channels.start({
    self,
    life: running.epoch,
    others: () => table().catalog.nodes.flatMap(({ id }) => (id === self ? [] : id)),
    send: (to, frame) => running.send(to, frame),
    change: (command, done) => running.administration.change(command, done),
    decides: () => running.replicas.ordered(SYSTEM_GROUP)?.isReady ?? false,
    isUp: (node) => transport.isUp(node),
    versionOf: (node) => transport.versionOf(node),
    clusterVersion: () => table().clusterVersion,
    isDead: (node) => {
      const state = running.members?.stateOf(node) ?? null;
      return state === null ? null : state === "dead" || state === "left";
    },
  });
}
