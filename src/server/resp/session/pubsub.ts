/** Publish/subscribe. What each channel promises, by its name: docs/CHANNELS.md. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { Args } from "../../../data/contract.ts";
import { compileGlob } from "../../../data/glob.ts";
import type { NodeListeners } from "../../../node/api.ts";
import { clusterView } from "../cluster/view.ts";
import type { Output } from "../writer.ts";
import type { OrderedCommand, Session, SessionCommand } from "../session.ts";
import { container, later } from "../values.ts";

const facts = { group: "pubsub", since: "2.0.0", flags: ["pubsub", "noscript", "loading", "stale"] } as const;

const PUBSUB_FACTS = {
  name: "pubsub",
  group: "pubsub",
  since: "2.8.0",
  summary: "Counts channels and subscribers",
} as const;

export const PUBSUB_COMMANDS: readonly SessionCommand[] = [
  {
    ...facts,
    kind: "ordered",
    name: "publish",
    arity: 3,
    flags: ["pubsub", "loading", "stale", "fast"],
    summary: "Sends a message to a channel's subscribers at all nodes",
    everywhere: "write",
    run: ({ server }: Session, [channel, message]: Args, done: (reply: Reply) => void): void =>
      server.node.channels.publish(channel!, message!, done),
  },
  {
    ...facts,
    kind: "subscription",
    name: "subscribe",
    arity: -2,
    summary: "Joins channels by name",
    run: (session, args, done) => listen(session, args, done, () => session.subscriber.subscribe(args, done)),
  },
  {
    ...facts,
    kind: "subscription",
    name: "psubscribe",
    arity: -2,
    summary: "Joins channels by pattern",
    run: (session, args, done) =>
      listen(session, args, done, () => session.subscriber.subscribePatterns(args, done)),
  },
  {
    ...facts,
    kind: "subscription",
    name: "unsubscribe",
    arity: -1,
    summary: "Takes back a SUBSCRIBE",
    run: (session, args, done) => session.subscriber.unsubscribe(args, done),
  },
  {
    ...facts,
    kind: "subscription",
    name: "punsubscribe",
    arity: -1,
    summary: "Takes back a PSUBSCRIBE",
    run: (session, args, done) => session.subscriber.unsubscribePatterns(args, done),
  },
  container(PUBSUB_FACTS, {
    channels: later(-2, ["CHANNELS [<pattern>]", "Return the channels with subscribers at any node."]),
    numsub: later(-2, [
      "NUMSUB [<channel> ...]",
      "Return the number of subscribers of each channel at all nodes, without patterns.",
    ]),
    numpat: later(2, ["NUMPAT", "Return the number of patterns with subscribers at any node."]),
  }),
];

/** Listens once this node takes part in all these channels: then nothing that is published from now on is missed. */
function listen(session: Session, names: Args, done: (reply: Output) => void, begin: () => void): void {
  const { maxSubscriptions } = session.server.options;
  if (session.subscriber.count + names.length > maxSubscriptions) {
    done(new Failure(`ERR a client can have ${maxSubscriptions} subscriptions at most`));
    return;
  }
  let failure: Failure | null = null;
  let missing = names.length;
  const joined = (refusal: Failure | null): void => {
    failure ??= refusal;
    if (--missing > 0 || session.subscriber.closed) return;
    if (failure === null) begin();
    else done(failure);
  };
  for (const name of names) session.server.node.channels.join(name, joined, names.length);
}

/** They ask the other nodes. Names of channels are for those who may listen. */
export const PUBSUB_LATER: readonly OrderedCommand[] = [
  told("channels", -1, (nodes, [pattern]) => {
    const matches = pattern === undefined ? () => true : compileGlob(binaryString(pattern));
    const names = new Set<string>();
    for (const { channels } of nodes) for (const name of channels) if (matches(name)) names.add(name);
    return Array.from(names, binaryBytes);
  }),
  told("numsub", -1, (nodes, channels) =>
    channels.flatMap((channel): Reply[] => {
      const name = binaryString(channel);
      return [channel, nodes.reduce((sum, { listenersOf }) => sum + listenersOf(name), 0)];
    }),
  ),
  told("numpat", 1, (nodes) => new Set(nodes.flatMap(({ patterns }) => [...patterns])).size),
];

function told(
  subcommand: string,
  arity: number,
  tell: (nodes: readonly NodeListeners[], args: Args) => Reply,
): OrderedCommand {
  return {
    ...PUBSUB_FACTS,
    kind: "ordered",
    name: `pubsub|${subcommand}`,
    arity,
    flags: ["pubsub", "loading", "stale"],
    everywhere: "read",
    run: (session, args, done) =>
      session.server.node.channels.listeners((nodes) => done(tell(countedBy(session, nodes), args))),
  };
}

/**
 * Clients that know Redis Cluster ask every node that is listed, and add up: each tells of its own clients, and the first one also of those at nodes
 * that are not listed, as they have no slots. To all others any node tells of the whole cluster.
 */
function countedBy(session: Session, nodes: readonly NodeListeners[]): readonly NodeListeners[] {
  const view = clusterView(session);
  if (view instanceof Failure) return nodes;
  const listed = new Set(view.ranges.map(({ node }) => node.id));
  const isFirst = view.ranges[0]?.node.self === true;
  return nodes.filter(({ node }, i) => i === 0 || (isFirst && node !== null && !listed.has(node)));
}
