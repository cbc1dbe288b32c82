import type { Call, Cluster, Exercise } from "../runner/cluster.ts";
import { LimitError } from "../runner/limits.ts";
import { show, Violation } from "../runner/timeline.ts";

/** The judge's own proposals are numbered from here. */
const LATE_VALUE = 900;
/** Plans force many timeouts. After them, a right solution may have long pauses, or be many ballots behind. */
const RETRIES_MS = 120_000;
/** Attempts that start further attempts multiply, and would take long to reach the limits of cluster.ts. */
const MAX_MESSAGES = { atOnce: 20_000, perMs: 50 };

export const paxos: Exercise = {
  promise: "all replies named the same proposed value, and each majority gave one",
  runs: 2_000,
  sizes: [3, 5],
  crashes: "restart",
  hasExchanges: true,
  requests: { max: 30, draw: (_, number) => ({ operation: "propose", value: 100 + number }) },
  judge(cluster) {
    /** For each request that has reached its node, how often the node had crashed by then. */
    const received = new Map<Call, number>();
    let first: { readonly node: number; readonly value: unknown } | undefined;
    let sent = 0;
    cluster.on.send = () => {
      if (++sent > MAX_MESSAGES.atOnce + MAX_MESSAGES.perMs * cluster.now)
        throw new Violation("the nodes send messages without end", [], { cause: new LimitError() });
    };
    cluster.on.request = (call) => received.set(call, call.host.crashes);
    cluster.on.reply = ({ id, host }, value) => {
      if (first === undefined || value !== first.value) host.say(() => `replies ${show(value)} to ${id}`);
      if (![...received.keys()].some((call) => call.value === value))
        throw new Violation(`the reply to ${id} is ${show(value)}, which no client has proposed`);
      first ??= { node: host.node, value };
      if (value === first.value) return;
      throw new Violation(
        `two values are chosen: n${first.node} replied ${show(first.value)}, and n${host.node} replied ${show(value)}`,
        hintsFor(cluster),
      );
    };
    cluster.runPlan();

    // Two majorities in turn have to find the value, the first without the node that has replied.
    for (const index of [0, 1]) {
      const away = cluster.minority(
        ...cluster.hosts.filter(({ node }) => index === 0 && node === first?.node),
      );
      const heal = cluster.network.partition(away.map(({ node }) => node));
      const host = cluster.random.pick(cluster.hosts.filter((other) => !away.includes(other)));
      waitForAnswers(cluster, [cluster.ask(host, "propose", LATE_VALUE + index)]);
      heal();
    }
    const owed = [...received].filter(([{ host }, crashes]) => host.crashes === crashes);
    waitForAnswers(
      cluster,
      owed.map(([call]) => call),
    );
  },
};

const waitForAnswers = (cluster: Cluster, calls: readonly Call[]): void =>
  cluster.waitForAnswers(calls, "its node is up and reaches a majority", RETRIES_MS + 2 * cluster.now);

/** The judge cannot read a solution's messages, so it infers the mistake from the race that has failed. */
function hintsFor({ hosts, plan }: Cluster): string[] {
  const hints = [
    "Once a majority has accepted a value, no other may win. Find the first message that allows it.",
  ];
  if (plan.target !== undefined) hints.push(`The likely mistake: ${plan.target.mistake}.`);
  else if (hosts.some(({ crashes }) => crashes > 0))
    hints.push("Check what a crash loses: a promise, an accepted value, or the last ballot that was used.");
  return hints;
}
