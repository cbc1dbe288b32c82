/**
 * Unique entries are added to streams and delivered to a group. In a simulation others wait for them, follow
 * along and acknowledge.
 */
import * as streamCalls from "../../api/types/stream/calls.ts";
import { NestedMap, type Reply } from "../../core/reply.ts";
import type { DatabaseCall } from "../../data/engine/database-call.ts";
import type { Actor, ActorContext } from "../operations/actor.ts";
import { checkStreams } from "../checkers/features/streams.ts";
import { blockingClient, type BlockingStep } from "./blocking-client.ts";
import {
  byEitherClient,
  commandCall,
  commandOf,
  type MakeWorkload,
  numberedKeys,
  pick,
  textOf,
  operationOf,
} from "../operations/workload.ts";

/** The entry shares the millisecond of the last one, which `*` seldom does at this pace. */
const CREATE_AND_ADD = `
  redis.pcall('xgroup', 'create', KEYS[1], 'g', '0', 'mkstream')
  local last = redis.call('xrevrange', KEYS[1], '+', '-', 'count', 1)[1]
  return redis.call('xadd', KEYS[1], last and last[1]:match('%d+') .. '-*' or '*', 'n', ARGV[1])`;

const READ_ALL = `
  local consumers, all = {}, {}
  for _, pending in ipairs(redis.pcall('xpending', KEYS[1], 'g', '-', '+', 1e6)) do consumers[pending[1]] = tonumber(pending[2]) end
  for i, entry in ipairs(redis.call('xrange', KEYS[1], '-', '+')) do all[i] = {tonumber(entry[2][2]), consumers[entry[1]] or false} end
  return all`;

interface Entry {
  readonly key: string;
  readonly id: string;
  readonly value: number;
}

function entriesIn(reply: Reply): Entry[] {
  if (!(reply instanceof NestedMap)) return [];
  const [key, entries] = reply.pairs[0]!;
  return (entries as readonly (readonly [Reply, readonly Reply[]])[]).map(([id, fields]) => ({
    key: textOf(key)!,
    id: textOf(id)!,
    value: Number(textOf(fields[1])),
  }));
}

const valuesIn = (reply: Reply): number[] => entriesIn(reply).map(({ value }) => value);

const take = (key: string, consumer: number, wait?: string): DatabaseCall =>
  commandOf(key, streamCalls.take(key, { group: "g", consumer }, 3, wait));

function reader(context: ActorContext, keys: readonly string[]): Actor {
  const { random } = context;
  const seen = new Map<string, Entry>();
  let toAck: Entry | undefined;
  return blockingClient(context, (): BlockingStep => {
    if (toAck !== undefined) {
      const { key, id, value } = toAck;
      toAck = undefined;
      return { f: "ack", key, value, call: commandOf(key, streamCalls.ack("g", [id])), output: () => null };
    }
    const key = random.pick(keys);
    const wait = random.between(10, 3000).toFixed(0);
    if (random.chance(0.3))
      return {
        f: "follow",
        key,
        value: seen.get(key)?.value ?? null,
        call: commandOf(key, streamCalls.follow(key, seen.get(key)?.id ?? "0", 20, wait)),
        output(reply) {
          for (const entry of entriesIn(reply)) seen.set(key, entry);
          return valuesIn(reply);
        },
      };
    const consumer = context.unique();
    return {
      f: "take",
      key,
      value: consumer,
      call: take(key, consumer, wait),
      output(reply) {
        if (random.chance(0.5)) toAck = entriesIn(reply)[0];
        return valuesIn(reply);
      },
    };
  });
}

export const streams: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "streams",
    model: null,
    keys,
    pause: 100,
    comparesReplicas: true,
    plan(random, value) {
      const key = pick(random, keys);
      const choice = random.next();
      if (choice < 0.15)
        return byEitherClient(random, operationOf("take", key, value, take(key, value), valuesIn), key);
      const add = (call: DatabaseCall) => operationOf("add", key, value, call);
      // Padded, so that a few of them fill a page of the tree.
      const text = String(value).padEnd(100);
      if (choice < 0.3) return add(commandCall("eval", CREATE_AND_ADD, "1", key, text));
      return byEitherClient(random, add(commandOf(key, streamCalls.append([["n", text]]))), key);
    },
    actor: (context) => reader(context, keys),
    lastRead: (key) =>
      operationOf(
        "read",
        key,
        null,
        commandCall("eval", READ_ALL, "1", String(key)),
        (reply) => reply as readonly (readonly (number | null)[])[],
      ),
    verdicts: (operations) => [checkStreams(operations)],
  };
};
