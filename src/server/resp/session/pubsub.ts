/** Publish/subscribe. What each channel promises, by its name: docs/guides/channels.md. */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { isShardChannel, shardChannel, shardChannelName } from "../../../data/commands/shard-channels.ts";
import { compileGlob, refuseGlobs } from "../../../data/engine/arguments/glob.ts";
import type { Args } from "../../../data/engine/contract.ts";
import type { NodeListeners } from "../../../node/api.ts";
import { NO_ACCESS } from "../../security/access.ts";
import { visibleListeners } from "../../security/channels.ts";
import { mayListen } from "../authorise.ts";
import { clusterView } from "../cluster/view.ts";
import type { OrderedCommand, Session, SessionCommand } from "../session.ts";
import { container } from "../subcommands.ts";
import type { Output } from "../writer.ts";

const facts = { group: "pubsub", since: "2.0.0", flags: ["pubsub", "noscript", "loading", "stale"] } as const;

const PUBSUB_FACTS = {
  name: "pubsub",
  group: "pubsub",
  since: "2.8.0",
  summary: "Counts channels and subscribers",
} as const;

const PUBLISH: OrderedCommand = {
  ...facts,
  kind: "ordered",
  name: "publish",
  syntax: "channel message",
  arity: 3,
  flags: ["pubsub", "loading", "stale", "fast"],
  summary: "Sends a message to a channel's subscribers at all nodes",
  everywhere: "write",
  afterCommit: true,
  asMessage: ([channel, message]) => [channel!, message!],
  run: ({ server }: Session, [channel, message]: Args, done: (reply: Reply) => void): void =>
    server.node.channels.publish(channel!, message!, done),
};

export const PUBSUB_COMMANDS: readonly SessionCommand[] = [
  PUBLISH,
  {
    ...PUBLISH,
    name: "spublish",
    since: "7.0.0",
    summary: "Sends a message to a shard channel's subscribers at all nodes",
    asMessage: ([channel, message]: Args) => [shardChannel(channel!), message!] as const,
    run: (session: Session, [channel, message]: Args, done: (reply: Reply) => void): void =>
      PUBLISH.run(session, [shardChannel(channel!), message!], done, 0),
  },
  {
    ...facts,
    kind: "subscription",
    name: "subscribe",
    arity: -2,
    summary: "Joins channels by name",
    run: (session, args, done) =>
      listen(session, args, done, () => session.subscriber.subscribe("channel", args, done)),
  },
  {
    ...facts,
    kind: "subscription",
    name: "psubscribe",
    arity: -2,
    summary: "Joins channels by pattern",
    run(session, args, done) {
      const refusal = refuseGlobs(args);
      if (refusal !== null) done(refusal);
      else listen(session, args, done, () => session.subscriber.subscribe("pattern", args, done));
    },
  },
  {
    ...facts,
    kind: "subscription",
    name: "unsubscribe",
    arity: -1,
    summary: "Takes back a SUBSCRIBE",
    run: (session, args, done) => session.subscriber.unsubscribe("channel", args, done),
  },
  {
    ...facts,
    kind: "subscription",
    name: "punsubscribe",
    arity: -1,
    summary: "Takes back a PSUBSCRIBE",
    run: (session, args, done) => session.subscriber.unsubscribe("pattern", args, done),
  },
  {
    ...facts,
    kind: "subscription",
    name: "ssubscribe",
    since: "7.0.0",
    arity: -2,
    summary: "Joins shard channels",
    run: (session, args, done) =>
      listen(session, args, done, () => session.subscriber.subscribe("shard", args, done)),
  },
  {
    ...facts,
    kind: "subscription",
    name: "sunsubscribe",
    since: "7.0.0",
    arity: -1,
    summary: "Takes back an SSUBSCRIBE",
    run: (session, args, done) => session.subscriber.unsubscribe("shard", args, done),
  },
  container(PUBSUB_FACTS, {
    channels: {
      arity: -2,
      help: ["CHANNELS [<pattern>]", "Answers the channels with subscribers at any node."],
      ...fromListeners(activeChannels),
    },
    numsub: {
      arity: -2,
      help: [
        "NUMSUB [<channel> ...]",
        "Counts the subscribers of each channel at all nodes, without patterns.",
      ],
      ...fromListeners(subscriberCounts),
    },
    shardchannels: {
      arity: -2,
      help: ["SHARDCHANNELS [<pattern>]", "CHANNELS for shard channels."],
      ...fromListeners((nodes, args) => activeChannels(nodes, args, true)),
    },
    shardnumsub: {
      arity: -2,
      help: ["SHARDNUMSUB [<channel> ...]", "NUMSUB for shard channels."],
      ...fromListeners((nodes, args) => subscriberCounts(nodes, args, true)),
    },
    numpat: {
      arity: 2,
      help: ["NUMPAT", "Counts the patterns with subscribers at any node."],
      ...fromListeners((nodes) => new Set(nodes.flatMap(({ patterns }) => [...patterns])).size),
    },
  }),
];

/** Subscribes once this node has joined all the channels, so that nothing published afterwards is missed. */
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

function activeChannels(nodes: readonly NodeListeners[], [pattern]: Args, sharded = false): Reply {
  const refusal = refuseGlobs(pattern === undefined ? [] : [pattern]);
  if (refusal !== null) return refusal;
  const matches = pattern === undefined ? () => true : compileGlob(binaryString(pattern));
  return [...new Set(nodes.flatMap(({ channels }) => [...channels]))]
    .filter((channel) => isShardChannel(channel) === sharded)
    .map((channel) => (sharded ? binaryString(shardChannelName(binaryBytes(channel))) : channel))
    .filter((name) => matches(name))
    .map((name) => binaryBytes(name));
}

function subscriberCounts(nodes: readonly NodeListeners[], channels: Args, sharded = false): Reply {
  return channels.flatMap((channel): Reply[] => {
    const name = binaryString(sharded ? shardChannel(channel) : channel);
    return [channel, nodes.reduce((sum, { listenersOf }) => sum + listenersOf(name), 0)];
  });
}

/** A subcommand that asks all nodes for their subscribers. Only users who may subscribe see channel names. */
function fromListeners(describe: (nodes: readonly NodeListeners[], args: Args) => Reply) {
  const start: OrderedCommand["run"] = (session, args, done) =>
    session.server.node.channels.listeners((nodes) =>
      done(describe(visibleTo(session, countedBy(session, nodes)), args)),
    );
  return { everywhere: "read", start } as const;
}

function visibleTo(
  { access, server: { node } }: Session,
  nodes: readonly NodeListeners[],
): readonly NodeListeners[] {
  return access !== null && mayListen(node, access)
    ? nodes
    : visibleListeners(node, access ?? NO_ACCESS, nodes);
}

/**
 * Cluster-aware clients query every listed node and sum the results, so each node reports its own clients,
 * and the first also those of unlisted nodes, which have no slots. For other clients, any node reports the
 * whole cluster.
 */
function countedBy(session: Session, nodes: readonly NodeListeners[]): readonly NodeListeners[] {
  const view = clusterView(session);
  if (view instanceof Failure) return nodes;
  const listed = new Set(view.ranges.map(({ node }) => node.id));
  const isFirst = view.ranges[0]?.node.self === true;
  return nodes.filter(({ node }, i) => i === 0 || (isFirst && node !== null && !listed.has(node)));
}
