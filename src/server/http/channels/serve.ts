/** Publish/subscribe over HTTP: docs/guides/channels.md. */
import type { IncomingMessage } from "node:http";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { z } from "zod";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { MAX_OPERATION_BYTES } from "../../../core/sizes.ts";
import { isShardChannel } from "../../../data/commands/shard-channels.ts";
import { refuseGlobs } from "../../../data/engine/arguments/glob.ts";
import type { KvorumNode, NodeListeners, PublishOutcome } from "../../../node/api.ts";
import { mayHear, visibleListeners } from "../../security/channels.ts";
import type { Authentication } from "../access/authentication.ts";
import { parseJson, readBody } from "../body.ts";
import { malformed, problemOf } from "../data/calls.ts";
import { bytesOut, COMMON, cursorOut, decimal, jsonOf, PAGING } from "../data/inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { cursorOf, fromCursor } from "../data/pages.ts";
import { check, decodeName, type RouteInfo } from "../data/route.ts";
import { beginStream, EVENT_STREAM } from "../event-stream.ts";
import { problem } from "../problems.ts";
import { Listening, messageEvent } from "./listening.ts";

// The channels and patterns that somebody listens to, over all nodes.

const subscriptionsQuery = z.strictObject({
  ...PAGING,
  prefix: z.string().default("").describe("Only names with this prefix."),
});

const subscriptionsPage = z.strictObject({
  subscriptions: z.array(
    z.strictObject({
      name: bytesOut,
      subscribers: z.int().describe("Of the channel with this name."),
      pattern: z.boolean().describe("Somebody listens to it as a pattern."),
    }),
  ),
  cursor: cursorOut,
});

/** One pass that keeps a page of names in order: sorting all of them would hold up the node. */
function pageOfSubscriptions(
  nodes: readonly NodeListeners[],
  { prefix, cursor, limit }: z.infer<typeof subscriptionsQuery>,
): z.infer<typeof subscriptionsPage> {
  const [begin, from] = [binaryString(Buffer.from(prefix)), binaryString(fromCursor(cursor))];
  const patterns = new Set(nodes.flatMap((node) => [...node.patterns]));
  const firstOf = (some: readonly string[]): string[] => [...new Set(some)].sort().slice(0, limit + 1);
  let names: string[] = [];
  let last: string | undefined;
  for (const source of [patterns, ...nodes.map(({ channels }) => channels)]) {
    for (const name of source) {
      if (name < from || (last !== undefined && name > last)) continue;
      if (!name.startsWith(begin) || isShardChannel(name) || names.push(name) < 4 * limit) continue;
      names = firstOf(names);
      last = names[limit];
    }
  }
  names = firstOf(names);
  return {
    subscriptions: names.slice(0, limit).map((name) => ({
      name: jsonOf(binaryBytes(name)),
      subscribers: nodes.reduce((sum, node) => sum + node.listenersOf(name), 0),
      pattern: patterns.has(name),
    })),
    cursor: cursorOf(names.length > limit ? binaryBytes(names[limit]!) : null),
  };
}

const MAX_STREAMS = 256;
/** The largest message fits in base64. */
const MESSAGE_BODY = { bytes: Math.ceil((MAX_OPERATION_BYTES * 4) / 3), of: "a message" };

const group = "Channels";

const list = {
  group,
  method: "GET",
  path: "/v1/channels/subscriptions",
  id: "listSubscriptions",
  summary: "List the channels and patterns that somebody listens to",
  description: "By name, over all nodes that answer within 250 ms. Shard channels are left out.",
  query: subscriptionsQuery,
  answers: { 200: { description: "A page of them.", schema: subscriptionsPage } },
} satisfies RouteInfo;

const publish = {
  group,
  method: "POST",
  path: "/v1/channels/publish",
  id: "publish",
  summary: "Publish a message",
  body: z.strictObject({ channel: bytes, message: bytes }),
  answers: { 200: { description: "It is on its way.", schema: z.strictObject({ receivers: z.int() }) } },
} satisfies RouteInfo;

const listen = {
  group,
  method: "GET",
  path: "/v1/channels/listen",
  id: "listen",
  summary: "Listen to a channel or a pattern",
  description:
    "Server-sent events. `start`: later messages are heard. `message`: one of them. `gap`: messages may be missing " +
    "here, for the `reason` `interrupted` or `overflow`. `dropped`, before an `overflow`: `count` messages exceeded " +
    "`rate`, or came while 8 MiB were unread. `end`: why the stream ends. Nothing is replayed after a reconnection: " +
    "with `Last-Event-ID`, a `gap` follows `start`.",
  headers: ["last-event-id"],
  query: z.strictObject({
    channel: z.string().min(1).optional().describe("The name of a channel."),
    pattern: z.string().min(1).optional().describe("Or a pattern, such as `news:*`."),
    rate: decimal.pipe(z.int().min(1)).optional().describe("The most messages a second. Default: all."),
    keyEncoding: COMMON.keyEncoding.describe("Of `channel` and `pattern`."),
  }),
  answers: {
    200: {
      description: "The stream; the data of its `message` events.",
      schema: messageEvent,
      type: EVENT_STREAM,
    },
  },
} satisfies RouteInfo;

export const channelRoutes: readonly RouteInfo[] = [list, publish, listen];

export function serveChannels(app: FastifyInstance, node: KvorumNode, authentication: Authentication): void {
  app.get(list.path, async (request) => {
    const query = check(list.query, request.query, "the query");
    const access = authentication.accessOf(request);
    return new Promise((done) =>
      node.channels.listeners((nodes) =>
        done(pageOfSubscriptions(visibleListeners(node, access, nodes), query)),
      ),
    );
  });
  void app.register(async (inner) => {
    inner.removeAllContentTypeParsers();
    inner.addContentTypeParser("*", async (request: FastifyRequest, payload: IncomingMessage) => {
      const body = await readBody(payload, request, MESSAGE_BODY);
      return body instanceof Buffer ? parseJson(body, request) : body;
    });
    inner.post(publish.path, async (request) => {
      const { channel, message } = check(publish.body, request.body, "the body");
      authentication.demandChannel(request, channel, "publish");
      const outcome = await new Promise<PublishOutcome>((done) =>
        node.channels.publish(channel, message, done),
      );
      if (outcome instanceof Failure) throw problemOf(outcome);
      return { receivers: outcome };
    });
  });
  serveListening(app, node, authentication);
}

function serveListening(app: FastifyInstance, node: KvorumNode, authentication: Authentication): void {
  const open = new Set<Listening>();
  app.addHook("preClose", async () => {
    for (const listening of open) listening.end("closing");
  });
  app.get(listen.path, { exposeHeadRoute: false }, async (request, reply) => {
    const {
      channel,
      pattern,
      keyEncoding,
      rate = Infinity,
    } = check(listen.query, request.query, "the query");
    const isPattern = pattern !== undefined;
    if (isPattern === (channel !== undefined))
      throw malformed("the query", "expected either channel or pattern");
    const name = decodeName(channel ?? pattern!, "the name", keyEncoding);
    authentication.demandChannel(request, name, "subscribe");
    const tooLong = isPattern ? refuseGlobs([name]) : null;
    if (tooLong !== null) throw problemOf(tooLong);
    const failure = await new Promise<Failure | null>((done) => node.channels.join(name, done));
    if (failure !== null) throw problemOf(failure);
    if (open.size >= MAX_STREAMS)
      throw problem("overloaded", `At most ${MAX_STREAMS} can listen to a node's channels over HTTP.`);
    const stream = beginStream(reply);
    if (stream.destroyed) return;
    const admits = (from: Uint8Array, message: Uint8Array): boolean => {
      const access = authentication.accessNow(request);
      if (access?.onChannel(name, "subscribe") === true) return mayHear(node, access, from, message);
      listening.end(access === null ? "unauthenticated" : "forbidden");
      return false;
    };
    const isResumed = request.headers["last-event-id"] !== undefined;
    const listening = new Listening(node.channels, { name, isPattern, isResumed, rate, admits }, stream);
    open.add(listening);
    stream.on("close", () => open.delete(listening));
    authentication.whenRevoked(request, (code) => listening.end(code));
  });
}
