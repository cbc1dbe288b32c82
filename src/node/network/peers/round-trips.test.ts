import { expect, test } from "vitest";
import { type NodeId, nodeId } from "../../../core/ids.ts";
import { PeerRoundTrips } from "./round-trips.ts";

const [n2, n3] = [nodeId(2), nodeId(3)];

function meter() {
  const state = { now: 0, ownLag: 0, peerLag: 0, pinged: [] as NodeId[] };
  const roundTrips = new PeerRoundTrips({
    clock: { now: () => state.now },
    isEnabled: true,
    loopLag: () => state.ownLag,
    send: (to) => void state.pinged.push(to),
    onChange: () => undefined,
  });
  /** One answer after the other; returns what times allow for after each. */
  const answer = (node: NodeId, ...times: number[]): number[] =>
    times.map((time) => {
      state.now += time;
      roundTrips.onMessage(node, { type: "pong", sent: state.now - time, lag: state.peerLag });
      return roundTrips.to([node]);
    });
  return { state, roundTrips, answer };
}

test("a near node counts as 0, also when two answers are late, and is not probed while others sample it", () => {
  const { state, roundTrips, answer } = meter();
  expect(answer(n2, 2, 1)).toEqual([0, 0]);
  roundTrips.tick([n2], [n2], [n2]);
  expect(state.pinged).toEqual([]);
  expect(answer(n2, 900, 400, 3)).toEqual([0, 0, 0]);
  expect(roundTrips.measured(n2)).toBe(3);
});

test("a slower network counts after three answers, each of which is checked at once; a faster one after one", () => {
  const { state, answer } = meter();
  answer(n2, 1, 1, 1);
  expect(answer(n2, 298, 295, 299)).toEqual([0, 0, 300]);
  expect(state.pinged).toEqual([n2, n2]);
  expect(answer(n2, 270, 310, 80, 1)).toEqual([300, 300, 80, 0]);
});

test.each(["ownLag", "peerLag"] as const)(
  "a busy event loop (%s) does not pass for distance, nor hide it",
  (lag) => {
    const { state, roundTrips, answer } = meter();
    state[lag] = 60;
    expect(answer(n2, 110, 90, 120, 100)).toEqual([0, 0, 0, 0]);
    expect(answer(n3, 360)).toEqual([360]);
    state.now += 1000;
    state.pinged = [];
    roundTrips.tick([n2], [n2], [n2]);
    expect(state.pinged).toEqual([n2]);
    state[lag] = 0;
    expect(answer(n2, 80)).toEqual([80]);
    state[lag] = 60;
    expect(answer(n2, 85)).toEqual([80]);
  },
);

test("a slow first answer counts only once a ping has confirmed it", () => {
  const { state, roundTrips, answer } = meter();
  state.now = 1500;
  roundTrips.onAnswer(n2, 0);
  expect([roundTrips.farthest, state.pinged]).toEqual([0, [n2]]);
  expect(answer(n2, 1)).toEqual([0]);
});

test("pings delayed by the same stall count as one sample", () => {
  const { state, roundTrips, answer } = meter();
  answer(n2, 1, 1, 1);
  state.now = 5000;
  for (const sent of [1000, 2000, 3000, 4000]) roundTrips.onAnswer(n2, sent);
  expect(roundTrips.farthest).toBe(0);
});

test("a node that is down keeps its round trip until it is removed, and no round trip counts above 2 s", () => {
  const { roundTrips, answer } = meter();
  answer(n2, 80);
  answer(n3, 9000);
  roundTrips.tick([n2, n3], [], []);
  expect([roundTrips.farthest, roundTrips.to([n2])]).toEqual([2000, 80]);
  roundTrips.tick([n2], [], []);
  expect(roundTrips.farthest).toBe(80);
});

test("a large cluster is probed a few nodes at a time, each in its turn", () => {
  const { state, roundTrips } = meter();
  const nodes = Array.from({ length: 12 }, (_, i) => nodeId(i + 2));
  for (; state.now < 3000; state.now += 1000) roundTrips.tick(nodes, nodes, []);
  expect(state.pinged).toEqual(nodes);
});
