/** Publishers that go from node to node, with the Redis protocol or the typed client. */
import type { Database } from "../../../client/connect.ts";
import { KvorumError } from "../../../core/errors.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { below, pick, sleep } from "../objects/journal.ts";
import type { RedisLine } from "./endpoints.ts";
import {
  channelOf,
  type ChannelScene,
  type Declared,
  KINDS,
  LOGS,
  messageOf,
  NOTIFICATIONS,
  NOTIFYING,
  NOTIFYING_LOG,
  TOPICS,
  valueOf,
} from "./scene.ts";

/** The cluster's limit on values, which is low so that messages on both sides of it cost little. */
export const MAX_VALUE_BYTES = 1_200_000;
const LARGE_BYTES = MAX_VALUE_BYTES - 1000;
const TOO_LARGE_BYTES = MAX_VALUE_BYTES + 1000;
/** More messages than a window or a batch has. */
const BURST_MESSAGES = 1200;
const MAX_PIPELINE = 6;
const MAX_PAUSE_MS = 120;

/** It makes its message itself, since an argument that is too large would keep it from running at all. */
const SCRIPT = `redis.call('rpush', KEYS[1], ARGV[1])
return redis.call('publish', ARGV[2], '"' .. ARGV[1] .. string.rep(' ', ARGV[3] - #ARGV[1] - 2) .. '"')`;

/** For each way to publish: its commands. */
const WAYS = {
  PUBLISH: (_, channel, message) => [["PUBLISH", channel, message]],
  EVAL: (id, channel, message) => [["EVAL", SCRIPT, "1", pick(LOGS), id, channel, String(message.length)]],
  MULTI: (id, channel, message) => [
    ["MULTI"],
    ["RPUSH", pick(LOGS), id],
    ["PUBLISH", channel, message],
    ["EXEC"],
  ],
  SET: (id) => [["MULTI"], ["RPUSH", NOTIFYING_LOG, id], ["SET", NOTIFYING + id, "1"], ["EXEC"]],
} satisfies Record<string, (id: string, channel: string, message: string) => string[][]>;

type Way = keyof typeof WAYS;

const DRAWN_WAYS: readonly Way[] = ["PUBLISH", "PUBLISH", "PUBLISH", "EVAL", "MULTI", "SET"];

/** The sizes of the messages that are sent without waiting for a reply. */
function drawSizes(): readonly number[] {
  const kind = below(200);
  if (kind === 0) return Array.from({ length: BURST_MESSAGES }, () => 0);
  if (kind < 3) return [0, kind === 1 ? LARGE_BYTES : TOO_LARGE_BYTES, 0];
  return Array.from({ length: kind < 120 ? 1 : 2 + below(MAX_PIPELINE - 1) }, () => 0);
}

/** Half of the time the next message follows its acknowledged predecessor at once, which tests their order most. */
const pause = (): Promise<void> | undefined => (below(2) === 0 ? sleep(below(MAX_PAUSE_MS)) : undefined);

function throwIfFailed(reply: Reply): void {
  if (reply instanceof Failure) throw new KvorumError(reply.code ?? "unknown", reply.message);
  // The transaction has committed.
  const inner = Array.isArray(reply) ? reply.find((each) => each instanceof Failure) : undefined;
  if (inner instanceof Failure) throw new KvorumError("unknown", inner.message);
}

export function publishOn(
  { record }: ChannelScene,
  line: RedisLine,
  connection: string,
  way: Way,
  name: string,
  bytes = 0,
): Promise<boolean> {
  const channel = way === "SET" ? NOTIFICATIONS : name;
  const isTooLarge = way !== "SET" && bytes > MAX_VALUE_BYTES;
  return record.publish({ channel, connection, isTooLarge, label: way }, (id) =>
    line.send(...WAYS[way](String(id), channel, messageOf(id, bytes))).then(throwIfFailed),
  );
}

export async function publishWithRedis(scene: ChannelScene, process: string): Promise<void> {
  const lines = new Map<string, { readonly line: RedisLine; readonly name: string }>();
  for (let opened = 0; !scene.isHealed(); await pause()) {
    const host = pick(scene.cluster.hosts);
    if (lines.get(host.name)?.line.isOpen !== true) {
      const name = `${process}'s connection ${++opened} to ${host.name}`;
      lines.set(host.name, { line: scene.endpoints.connect(host), name });
    }
    const { line, name } = lines.get(host.name)!;
    const sizes = drawSizes();
    const sent = sizes.map((bytes) => {
      const way = sizes.length === BURST_MESSAGES && below(100) > 0 ? "PUBLISH" : pick(DRAWN_WAYS);
      return publishOn(scene, line, name, way, channelOf(pick(KINDS), pick(TOPICS)), bytes);
    });
    if ((await Promise.all(sent)).includes(false)) await sleep(MAX_PAUSE_MS);
  }
  for (const { line } of lines.values()) line.close();
}

export async function publishTyped(
  { record, isHealed }: ChannelScene,
  process: string,
  db: Database<Declared>,
): Promise<void> {
  for (; !isHealed(); await pause()) {
    // A client keeps the order of its calls among the channels of one guarantee.
    const kind = pick(KINDS);
    const sent = drawSizes().map((bytes) => {
      const topic = db[kind].topic(pick(TOPICS));
      const isTooLarge = bytes > MAX_VALUE_BYTES;
      const planned = { channel: topic.name, connection: process, isTooLarge, label: "publish()" };
      return record.publish(planned, (id) => topic.publish(valueOf(id, bytes)));
    });
    if ((await Promise.all(sent)).includes(false)) await sleep(MAX_PAUSE_MS);
  }
}
