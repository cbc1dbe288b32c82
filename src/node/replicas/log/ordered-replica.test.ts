import { expect, test } from "vitest";
import { groupId, nodeId, type WriteId } from "../../../core/ids.ts";
import { OK, type Reply } from "../../../core/reply.ts";
import type { Clock } from "../../../core/world.ts";
import { call } from "../../../data/data.testkit.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { decodeBatch } from "../../../data/shard/batch-codec.ts";
import { configuration } from "../../../protocols/raft/configuration.ts";
import { hosted } from "../../../protocols/raft/hosted.ts";
import { DEFAULT_RAFT_OPTIONS } from "../../../protocols/raft/options.ts";
import { Raft } from "../../../protocols/raft/raft.ts";
import { bootstrap, recover } from "../../../protocols/raft/recovery.ts";
import { ActiveGroupCounter } from "../hosting/active-groups.ts";
import type { Applier } from "../hosting/applier.ts";
import type { PersistSink } from "../hosting/persister.ts";
import { sharedPulses } from "../hosting/pulse.ts";
import { Request } from "../request.ts";
import { OrderedReplica } from "./ordered-replica.ts";

const ONE = nodeId(1);
const nextTurn: (() => void)[] = [];
const clock: Clock = {
  now: () => 1000,
  wall: () => 1e12,
  setTimer: () => ({ cancel: () => undefined }),
  defer: (task) => void nextTurn.push(task),
};

/** A group of one, whose disk answers when it is told to. */
function alone(
  applied: (command: Uint8Array, known: readonly Operation[] | null) => void,
  stored: Reply = OK,
) {
  const writes: [PersistSink, WriteId][] = [];
  const applier: Applier = {
    logTime: 0,
    apply: (_index, command, known) => {
      applied(command, known);
      return { next: () => ({ type: "done", replies: [OK, OK] }) };
    },
    read: () => ({ next: () => ({ type: "done", replies: [stored] }) }),
    prepared: new Map(),
    blockersOf: () => [],
    meta: () => new Uint8Array(0),
    restore: () => undefined,
    close: () => undefined,
  };
  const machine = new Raft(
    { ...DEFAULT_RAFT_OPTIONS, id: ONE },
    { ...recover(bootstrap(configuration([ONE]))), applied: 0 },
  );
  const host = {
    clock,
    random: { next: () => 0, bytes: (length: number) => new Uint8Array(length) },
    pulses: sharedPulses(clock),
    activeGroups: new ActiveGroupCounter(clock, DEFAULT_RAFT_OPTIONS.sleepAfter),
    persister: { add: (sink: PersistSink, id: WriteId) => writes.push([sink, id]) },
    schedule: () => undefined,
    lateness: () => 0,
    frameStart: () => new Uint8Array(0),
    leaseUntil: () => 0,
    onLeaderChange: () => undefined,
    onForgotten: () => undefined,
    reachesAllNodes: () => true,
    wallOf: () => null,
    proposalTime: () => 1e12,
    maxValueBytes: () => 1000,
    clusterVersion: () => 5,
    slowSyncTime: () => 0,
    resumedAt: () => 0,
  };
  const records = { appliedIndex: 0, installing: false, begin: () => undefined, applied: () => undefined };
  const replica = new OrderedReplica(
    groupId(1),
    host as never,
    hosted(machine),
    applier,
    records as never,
    {} as never,
  );
  const persist = (): void => {
    for (const [sink, id] of writes.splice(0)) sink.onPersisted(id);
  };
  replica.start();
  persist();
  persist();
  return { replica, persist };
}

const write = (key: string): Request => {
  const operation: Operation = { kind: "command", ...call("set", key, "x") };
  return new Request({ group: groupId(1), operation, write: true, deadline: 2000 }, null, () => undefined);
};

test("a write that times out but still commits is applied alike by leader and followers", () => {
  const seen: { readonly read: readonly Operation[]; readonly known: readonly Operation[] | null }[] = [];
  const { replica, persist } = alone((command, known) =>
    seen.push({ read: decodeBatch(command).operations, known }),
  );
  expect(replica.isReady).toBe(true);
  const [late, other] = [write("late"), write("other")];
  replica.propose(late);
  replica.propose(other);
  late.giveUp("timeout");
  replica.flushTurn();
  persist();
  expect(seen).toHaveLength(1);
  expect(seen[0]!.read).toHaveLength(2);
  expect(seen[0]!.known).toEqual(seen[0]!.read);
});

test("the reads that follow 8 MiB of replies wait for the next turn", () => {
  const { replica } = alone(() => undefined, new Uint8Array(3 * 2 ** 20));
  const operation: Operation = { kind: "command", ...call("get", "large") };
  const given = { group: groupId(1), operation, write: false, deadline: 2000 } as const;
  let answered = 0;
  for (let i = 0; i < 7; i++) replica.read(new Request(given, null, () => answered++));
  nextTurn.length = 0;
  replica.flushTurn();
  expect(answered).toBe(3);
  for (const task of nextTurn.splice(0)) task();
  expect(answered).toBe(6);
  for (const task of nextTurn.splice(0)) task();
  expect(answered).toBe(7);
});
