import { expect, test } from "vitest";
import { groupId } from "../../core/ids.ts";
import type { Reply } from "../../core/reply.ts";
import { Scheduler } from "../../sim/scheduler.ts";
import { SimulatedClock } from "../../sim/simulated-clock.ts";
import { Story } from "../../sim/stories.testkit.ts";
import { commandCall } from "../../sim/operations/workload.ts";
import type { CallOptions } from "../api.ts";
import { SeenPositions } from "./seen-positions.ts";
import { type Writer, WritePacing } from "./write-pacing.ts";

const MIB = 1024 * 1024;

/** Shards that answer each write after `answerMs`. */
function paced(answerMs: number, roundTrip = 0, maxWaitingBytes = Infinity) {
  const scheduler = new Scheduler();
  const clock = new SimulatedClock(scheduler);
  const store = { lag: 0 };
  const pacing = new WritePacing({
    clock,
    maxWaitingBytes,
    storeLag: () => store.lag,
    roundTrip: () => roundTrip,
  });
  const submittedAt: number[] = [];
  let count = 0;
  const write = (bytes: number, writer: Writer = {}, shard = 1, timeout = Infinity): void => {
    const at = count++;
    const submit = (answered: () => void): void => {
      submittedAt[at] = scheduler.now();
      clock.setTimer(answerMs, answered);
    };
    if (!pacing.concerns(groupId(shard), bytes, writer)) submittedAt[at] = scheduler.now();
    else pacing.admit(groupId(shard), { bytes, writer, timeout, submit });
  };
  const times = (): number[] => {
    scheduler.run(10_000);
    return submittedAt;
  };
  return { clock, store, write, times };
}

test.each([
  ["pass together while there are no small ones", false, 25, 0, [0, 0, 0]],
  ["pass one by one beside small ones", true, 25, 0, [0, 25, 50]],
  ["fill a long round trip", true, 100, 80, [0, 0, 0]],
  ["pass together once their shard has stalled", true, 5000, 0, [0, 1000, 1000]],
])("large writes %s", (_title, hasSmall, answerMs, roundTrip, expected) => {
  const { write, times } = paced(answerMs, roundTrip);
  if (hasSmall) write(100);
  for (let i = 0; i < 3; i++) write(MIB);
  expect(times().slice(-3)).toEqual(expected);
});

test("a waiting write holds up only its caller's later writes to its shard", () => {
  const { write, times } = paced(25);
  write(100);
  write(MIB, 1);
  write(MIB, 1);
  write(100, 1);
  write(100, 2);
  write(100);
  write(MIB, 1, 2);
  expect(times()).toEqual([0, 0, 25, 25, 0, 0, 0]);
});

test("while the store lags, shards take turns at its pace, and small writes do not wait", () => {
  const { clock, store, write, times } = paced(1);
  store.lag = 0.5;
  clock.setTimer(455, () => (store.lag = 0));
  for (const shard of [1, 1, 1, 2, 2]) write(MIB, undefined, shard);
  write(100);
  expect(times()).toEqual([0, 190, 460, 390, 460, 0]);
});

test("writes beyond the limit of memory go on at once, and do not slow the others down", () => {
  const { store, write, times } = paced(1, 0, 2 * MIB);
  store.lag = 0.5;
  for (let i = 0; i < 6; i++) write(MIB);
  expect(times()).toEqual([0, 0, 0, 0, 190, 390]);
});

test("a write leaves the line at its timeout, and uses none of the store's pace", () => {
  const { store, write, times } = paced(1);
  store.lag = 0.5;
  for (const timeout of [Infinity, Infinity, 50, Infinity]) write(MIB, 1, 1, timeout);
  expect(times()).toEqual([0, 190, 50, 390]);
});

test("in a cluster, a write that times out behind large ones is refused, and never applied", () => {
  const story = new Story({ defaultShards: 1 });
  const { name, node } = story.leaderOf("k");
  story.do(name, "set k 0");
  const replies: Reply[] = [];
  for (let i = 0; i < 4; i++)
    node!.execute(commandCall("set", "large", "x".repeat(0.5 * MIB)), {}, (reply) => replies.push(reply));
  node!.execute(commandCall("set", "k", "late"), { timeout: 5 }, (reply) => replies.push(reply));
  story.until("the answers", () => replies.length === 5);
  expect(replies.slice(0, 3)).toContainEqual(expect.objectContaining({ code: "overloaded" }));
  expect(story.do(name, "get k")).toBe("0");
});

test.each<[string, () => CallOptions]>([
  ["a RESP connection", () => ({ positions: new SeenPositions() })],
  ["an HTTP connection", () => ({ connection: {} })],
  ["callers without one", () => ({})],
])(
  "in a cluster, the writes of %s keep their order, and those of others overtake them",
  (_title, optionsOf) => {
    const story = new Story({ defaultShards: 1 });
    const leader = story.leaderOf("k");
    story.do(leader.name, "set k 0");
    const answered: string[] = [];
    const set = (name: string, value: string, options: CallOptions): void =>
      leader.node!.execute(commandCall("set", "k", value), options, () => answered.push(name));
    const uploader = optionsOf();
    for (const name of ["first", "second"]) set(name, "x".repeat(0.5 * MIB), uploader);
    set("own", "last", uploader);
    set("other", "early", { positions: new SeenPositions() });
    set("http", "early", { connection: {} });
    story.until("the answers", () => answered.length === 5);
    expect(answered).toEqual(["first", "other", "http", "second", "own"]);
    expect(story.do(leader.name, "get k")).toBe("last");
  },
);
