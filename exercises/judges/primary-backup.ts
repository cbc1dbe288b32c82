import type { Cluster, Exercise } from "../runner/cluster.ts";
import { LIST_REQUESTS, Views } from "./views.ts";

/** n1 is the first primary, and `a` and `b` are its backups. */
type Scenario = (cluster: Cluster, views: Views, a: number, b: number) => void;

const allButPrimary = (node: number): number => (node === 1 ? Infinity : 0);

/** n1 is cut off with appends that nobody else has, and the others go on with fewer. */
const diverge: Scenario = ({ network }, views, a, b) => {
  const heal = network.partition([1]);
  for (let count = 0; count < 5; count++) views.ask("append");
  views.offer("append");
  views.announce([a, b]);
  views.serve("append");
  heal();
};

const SCENARIOS: readonly Scenario[] = [
  function cutOffBackup(cluster, views, a) {
    const heal = cluster.network.partition([a]);
    cluster.hint = [
      "Reply to an append only when every backup has confirmed it, however late. Count each backup once.",
    ];
    const appends = [views.offer("append"), views.ask("append")];
    cluster.hint = [
      "A failover can undo a value that a backup lacks, so neither a read nor a reply may reveal it yet.",
    ];
    views.healFor([...appends, views.offer("read")], heal);
  },
  function lateMessages(cluster, views, a, b) {
    views.serve("append");
    const heal = cluster.network.partition([a]);
    cluster.hint = [
      "Confirmations are duplicated and late. Count each backup once, and only for what it has confirmed.",
    ];
    const append = views.offer("append");
    for (const backup of [a, b]) cluster.network.replayAll(backup, 1);
    cluster.hint = [...cluster.hint, "Reply only when every backup has confirmed, however long that takes."];
    views.healFor([append], heal);
    cluster.hint = [
      "A late or repeated message must neither shorten a backup's log nor add a value to it again.",
    ];
    cluster.network.replayAll(1, a);
    views.announce([a]);
    views.serve("read");
  },
  function backupIsAsked(cluster, views, a) {
    cluster.hint = ["Only the primary decides the order. A backup must not take a request itself."];
    const heal = cluster.network.partition([a]);
    views.offer("append", a);
    views.healFor([views.offer("append")], heal);
    views.announce([a]);
    views.serve("read");
  },
  function crashes(cluster, views, a) {
    cluster.hint = ["A crash leaves only what is on disk. Persist the log before you send or confirm it."];
    for (const node of [a, 1]) {
      cluster.host(node).crashBeforeLateWrite(node === a ? 2_000 : 0);
      views.serve("append");
      views.serve("append");
    }
    for (const host of cluster.hosts) host.crash(0);
    cluster.hint = [
      ...cluster.hint,
      "A primary that restarts must find out again what is committed before it answers a read.",
    ];
    views.serve("read");
    views.announce([a]);
    views.serve("read");
  },
  function primaryThatIsBehind(cluster, views, a, b) {
    views.announce([a]);
    views.serve("append");
    cluster.hint = [
      "A new primary may lack values. Before it serves, it must hear all backups, and adopt the most recent log.",
    ];
    const heal = cluster.network.partition([a]);
    views.announce([b, ...cluster.random.shuffle([1, a])]);
    views.offer(cluster.random.pick(["read", "append"]));
    heal();
    views.serve("read");
  },
  function deposedPrimaryWrites(cluster, views, a, b) {
    views.announce([a, b], allButPrimary);
    views.serve("append");
    cluster.hint = [
      "n1 does not know that it was replaced. A backup must refuse the primary of an older view.",
    ];
    views.offer("append", 1);
    views.serve("read");
  },
  function deposedPrimaryReads(cluster, views, a, b) {
    views.serve("read");
    const heal = cluster.network.partition([1]);
    views.announce([a, b], allButPrimary);
    views.serve("append");
    cluster.hint = [
      "n1 does not know that it was replaced. After each read has come, its backups must confirm its view anew.",
    ];
    views.offer("read", 1);
    for (const backup of [a, b]) cluster.network.replayAll(backup, 1);
    heal();
    views.offer("read", 1);
  },
  function longerOldLog(cluster, views, a, b) {
    diverge(cluster, views, a, b);
    cluster.hint = [
      "n1 has a longer log, but from an older view. The most recent log is that of the latest view, and length only",
      "breaks a tie. Each node must replace its own log by the adopted one, even where the two conflict.",
    ];
    views.announce(cluster.random.shuffle([1, a]));
    views.serve("read");
    views.serve("append");
    views.announce([1]);
    views.serve("read");
  },
  function oldConfirmations(cluster, views, a, b) {
    // The lost appends reach one backup, which confirms a longer log than the next views have.
    const heal = cluster.network.partition([b]);
    for (let count = 0; count < 5; count++) views.ask("append");
    views.offer("append");
    views.announce([b]);
    heal();
    views.serve("append");
    views.announce([1, b, a]);
    views.serve("append");
    cluster.hint = ["What a backup has confirmed in an earlier view says nothing about its log in this one."];
    const reconnect = cluster.network.partition([a]);
    const append = views.offer("append");
    cluster.network.replayAll(a, 1);
    views.healFor([append], reconnect);
  },
];

export const primaryBackup: Exercise = {
  promise: "no failover lost an acknowledged value, and every read was current",
  runs: 1_000,
  sizes: [3],
  crashes: "restart",
  hasViews: true,
  scenarios: SCENARIOS.length,
  requests: LIST_REQUESTS,
  judge(cluster) {
    const { plan, random } = cluster;
    const views = new Views(cluster, ({ mayHaveStored }) => mayHaveStored);
    cluster.on.route = (host) => cluster.host(views.viewOf(host).nodes[0]!);
    if (plan.scenario !== undefined) {
      cluster.runPlan();
      views.serve("append");
      views.serve("read");
      const [a, b] = random.shuffle([2, 3]);
      return SCENARIOS[plan.scenario]!(cluster, views, a!, b!);
    }
    views.runPlan(({ node, order, lags }) => {
      if (!views.canDrop(node)) return;
      const nodes = order.filter((other) => views.nodes.includes(other) !== (other === node));
      views.announce(nodes, (other) => lags[other - 1]!);
    });
    views.serve("read");
    views.serve("append");
    views.announce([random.pick(views.complete)]);
    views.serve("read");
  },
};
