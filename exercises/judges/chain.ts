import type { Call, Cluster, Exercise } from "../runner/cluster.ts";
import { LATENCY_MS } from "../runner/network.ts";
import { ANSWER_MS, LIST_REQUESTS, Views } from "./views.ts";

/** The first chain is n1, n2, n3, n4. */
type Scenario = (cluster: Cluster, views: Views) => void;
type Lag = (node: number) => number;

function fail(cluster: Cluster, views: Views, node: number, lagOf?: Lag): void {
  cluster.host(node).crash();
  views.announce(
    views.nodes.filter((other) => other !== node),
    lagOf,
  );
}

function rejoin(cluster: Cluster, views: Views, node: number, lagOf: Lag = () => 0): void {
  views.announce([...views.nodes, node], (other) => (other === node ? 0 : lagOf(other)));
  cluster.host(node).start();
}

/** One after the other, so that each must show at least what the last has shown. */
const offerReads = (views: Views, nodes: readonly number[]): Call[] =>
  nodes.map((node) => views.offer("read", node));

function serveAll(views: Views): void {
  for (const node of views.nodes) views.serve("read", node);
  views.serve("append");
  for (const node of views.nodes) views.serve("read", node);
}

const SCENARIOS: readonly Scenario[] = [
  function onlySuccessors(cluster, views) {
    cluster.hint = ["Each node must pass an append to its successor, and the last one commits it."];
    cluster.network.cut([1], [3, 4]);
    cluster.network.cut([2], [4]);
    cluster.waitForAnswers([views.ask("append"), views.ask("append")], "each node reaches its successor");
  },
  function tailLacksValue(cluster, views) {
    const heal = cluster.network.cut([3], [4]);
    cluster.hint = [
      "A value is committed only when the tail has it. Until then, its append must not be acknowledged.",
    ];
    const append = views.offer("append");
    offerReads(views, append.answer ? [4] : []);
    cluster.hint = [
      "A dirty node has a value that the tail may lack. It must show only as many as the tail has committed.",
    ];
    views.healFor([append, ...offerReads(views, [1, 2, 3, 4])], heal);
  },
  function onlyTailKnows(cluster, views) {
    const heal = cluster.network.cut([4], [1, 2, 3]);
    const append = views.offer("append");
    cluster.hint = [
      "A dirty node cannot show its older list either, since the tail may have shown more. It must ask the tail.",
    ];
    views.healFor([append, ...offerReads(views, [4, 3, 2, 1])], heal);
  },
  function cleanReads(cluster, views) {
    cluster.hint = [
      "Tell every node what is committed, also if that message is lost. A clean node answers reads by itself.",
    ];
    const heal = cluster.network.cut([3, 4], [2]);
    views.offer("append");
    heal();
    cluster.run(4 * ANSWER_MS);
    for (const node of views.nodes) cluster.network.partition([node]);
    cluster.waitForAnswers(
      views.nodes.map((node) => views.ask("read", node)),
      "no append is under way",
    );
  },
  function lateMessages(cluster, views) {
    views.serve("append");
    cluster.hint = ["A late or repeated message must neither take a value back nor add it again."];
    // No newer message can repair the damage before the reads.
    const heal = cluster.network.cut(views.nodes, views.nodes);
    cluster.run(LATENCY_MS);
    for (const from of views.nodes)
      for (const to of views.nodes) if (from !== to) cluster.network.replayAll(from, to);
    offerReads(views, views.nodes);
    heal();
    serveAll(views);
  },
  function lateAnswerOfTail(cluster, views) {
    const heal = cluster.network.cut([3], [4]);
    views.offer("append");
    offerReads(views, [1]);
    cluster.network.cut([4], [1, 2, 3]);
    cluster.network.cut([1], [4]);
    heal();
    cluster.run(4 * ANSWER_MS);
    offerReads(views, [4, 1]);
    cluster.hint = [
      "An answer of the tail counts only for the read that has asked for it. An earlier one may be outdated.",
    ];
    cluster.network.replayAll(4, 1);
  },
  function middleFails(cluster, views) {
    const node = cluster.random.pick([2, 3]);
    cluster.network.cut([node], [node + 1]);
    views.offer("append");
    cluster.hint = [
      `n${node} has failed with a value that it had not passed on. Its predecessor must send that again.`,
    ];
    fail(cluster, views, node);
    serveAll(views);
  },
  function tailFails(cluster, views) {
    cluster.network.partition([4]);
    views.offer("append");
    cluster.hint = ["The tail has failed. Its predecessor takes its place, and so commits all that it has."];
    fail(cluster, views, 4);
    serveAll(views);
  },
  function headFails(cluster, views) {
    cluster.network.partition([1]);
    for (let count = 0; count < 3; count++) views.ask("append");
    views.offer("append");
    fail(cluster, views, 1);
    cluster.hint = ["The head has failed, and its successor takes its place."];
    serveAll(views);
    cluster.hint = ["A message of the failed head has come late. Ignore the messages of other views."];
    cluster.network.replayAll(1, 2);
    serveAll(views);
  },
  function tailReturns(cluster, views) {
    fail(cluster, views, 4);
    for (let count = cluster.random.pick([1, 30]); count > 0; count--) views.serve("append");
    cluster.hint = [
      "A node returns empty. It may act as the tail only once it has all that its predecessor had in the new view,",
      "so messages of earlier views do not count.",
    ];
    const heal = cluster.network.cut([3], [4]);
    rejoin(cluster, views, 4);
    offerReads(views, [4]);
    views.offer("append");
    offerReads(views, [1]);
    cluster.network.replayAll(3, 4);
    offerReads(views, [4]);
    heal();
    // Reads come all the time, since a solution may copy its list in parts.
    for (let delay = 0; delay < 300; delay += 10) cluster.timeline.after(delay, () => views.ask("read", 4));
    serveAll(views);
  },
  function formerTailIsAsked(cluster, views) {
    fail(cluster, views, 4);
    serveAll(views);
    // The read finds n1 dirty, and its query stays on its way until n3 has a value that the next tail lacks.
    const healOldTail = cluster.network.cut([1, 2], [3]);
    views.offer("append");
    offerReads(views, [1]);
    const healNewTail = cluster.network.cut([1, 2, 3], [4]);
    rejoin(cluster, views, 4);
    healOldTail();
    cluster.run(ANSWER_MS);
    views.offer("append");
    cluster.hint = [
      "n3 is not the tail any more, so its log may have uncommitted values. It must ignore a query from an earlier view.",
    ];
    cluster.network.replayAll(1, 3);
    cluster.run(ANSWER_MS);
    healNewTail();
    serveAll(views);
  },
];

export const chain: Exercise = {
  promise: "every read at every node was current, and the chain went on after each failure",
  runs: 1_000,
  sizes: [4],
  crashes: "none",
  hasViews: true,
  scenarios: SCENARIOS.length,
  requests: LIST_REQUESTS,
  judge(cluster) {
    const { plan, random } = cluster;
    const views = new Views(cluster, ({ heardOf }) => heardOf);
    cluster.on.route = (host, operation) =>
      operation === "read" && host.isUp ? host : cluster.host(views.nodes[0]!);
    if (plan.scenario !== undefined) {
      cluster.runPlan();
      views.serve("append");
      return SCENARIOS[plan.scenario]!(cluster, views);
    }
    views.runPlan(({ node, lags }) => {
      const lagOf: Lag = (other) => lags[other - 1]!;
      if (views.nodes.includes(node) && views.canDrop(node)) fail(cluster, views, node, lagOf);
      else if (!views.nodes.includes(node) && views.complete.length === views.nodes.length)
        rejoin(cluster, views, node, lagOf);
    });
    serveAll(views);
    const last = random.pick(views.complete);
    for (const node of views.nodes) if (node !== last) fail(cluster, views, node);
    serveAll(views);
  },
};
