import { expect, test } from "vitest";
import { nodeId } from "../../../core/ids.ts";
import { Story } from "../../../sim/stories.testkit.ts";
import { Loads } from "./loads.ts";

const n2 = nodeId(2);

test("a node is busy after three lag reports in a row, until the reports stop", () => {
  const loads = new Loads(() => 2);
  for (const now of [0, 1000]) loads.onReport(now, n2, 150);
  expect(loads.isBusy(1000, n2)).toBe(false);
  loads.onReport(2000, n2, 150);
  expect(loads.isBusy(2000, n2)).toBe(true);
  expect(loads.isBusy(5000, n2)).toBe(false);
  loads.onReport(5000, n2, 150);
  expect(loads.isBusy(5000, n2)).toBe(false);
});

test("a lagging peer does not count as busy if this node lags too", () => {
  const loads = new Loads(() => 60);
  for (const now of [0, 1000, 2000]) loads.onReport(now, n2, 150);
  expect(loads.isBusy(2000, n2)).toBe(false);
});

test("a node reports its event-loop lag only when it is high", () => {
  expect(new Loads(() => 40).report()).toBe(null);
  expect(new Loads(() => 250.4).report()).toBe(250);
});

test("a single stall is capped, however long; continuous lag counts in full", () => {
  let lag = 30_000;
  const stopped = new Loads(() => lag);
  const other = new Loads(() => 0);
  other.onReport(0, n2, stopped.report()!);
  expect([stopped.lateness(0), other.lateness(0)]).toEqual([250, 250]);
  expect([stopped.lastingLag(0, () => true), other.lastingLag(0, () => true)]).toEqual([0, 0]);
  lag = 0;
  expect(stopped.report()).toBe(null);
  expect([stopped.lateness(3000), other.lateness(3000)]).toEqual([0, 0]);

  lag = 700;
  for (const now of [4000, 5000, 6000]) other.onReport(now, n2, stopped.report()!);
  expect([stopped.lateness(6000), other.lateness(6000)]).toEqual([700, 700]);
  expect([
    stopped.lastingLag(6000, () => true),
    other.lastingLag(6000, () => true),
    other.lastingLag(9000, () => true),
  ]).toEqual([700, 700, 0]);
});

test("the reports of a full disk do not count as a lasting lag", () => {
  const [full, other] = [new Loads(() => 0), new Loads(() => 0)];
  for (const now of [0, 1000, 2000]) other.onReport(now, n2, full.report(true)!);
  expect([other.isBusy(2000, n2), other.lastingLag(2000, () => true)]).toEqual([true, 0]);
});

test("a lagging node does not delay the detection of a dead leader process", () => {
  const story = new Story();
  const leader = story.leaderOf("k");
  const [late, other] = story.cluster.hosts.filter((host) => host !== leader);
  late!.loopLag = 200;
  story.pass(1500);
  story.do(other!.name, "set k 1");
  leader.crash("process");
  story.pass(700);
  expect([late!.name, other!.name]).toContain(story.findLeader("k")?.name);
});

test.each([1, 2])(
  "a leader is elected though syncs outlast the election timeout at %i of the two voters left",
  (slow) => {
    const story = new Story({ defaultShards: 1, requestTimeout: 25_000 });
    const leader = story.leaderOf("k");
    const others = story.cluster.hosts.filter((host) => host !== leader);
    for (const { disk } of others.slice(0, slow)) disk.setFaults({ syncLatency: { min: 700, max: 900 } });
    leader.crash("process");
    story.pass(100);
    expect(story.do(others[0]!.name, "set k 1")).toBe("OK");
  },
);

test("one stall among smaller lags is no lasting lag, nor is that of a node which does not count", () => {
  const loads = new Loads(() => 0);
  for (const [second, lag] of [150, 150, 800].entries()) loads.onReport(second * 1000, n2, lag);
  expect([loads.lastingLag(2000, () => true), loads.lastingLag(2000, (node) => node !== n2)]).toEqual([
    150, 0,
  ]);
});
