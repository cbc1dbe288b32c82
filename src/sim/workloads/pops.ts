/**
 * Unique elements are pushed to lists or sorted sets, and popped. In a simulation others wait for them, at
 * any node and over several shards.
 */
import * as listCalls from "../../api/types/list/calls.ts";
import * as sortedSetCalls from "../../api/types/sorted-set/calls.ts";
import type { Reply } from "../../core/reply.ts";
import { GRACE_MS } from "../../data/commands/pops/line.ts";
import type { Actor, ActorContext } from "../operations/actor.ts";
import { checkPops } from "../checkers/features/pops.ts";
import { blockingClient } from "./blocking-client.ts";
import {
  byEitherClient,
  commandCall,
  commandOf,
  type MakeWorkload,
  numberedKeys,
  pick,
  pickSeveral,
  textOf,
  operationOf,
} from "../operations/workload.ts";

const KINDS = {
  "list-pops": { order: "arrival", pop: "lpop", read: "lrange" },
  "sorted-set-pops": { order: "score", pop: "zpopmin", read: "zrange" },
} as const;

/** Padded, so that a few of them fill a page of the tree. */
const elementText = (element: number): string => String(element).padEnd(100);

function elementIn(reply: Reply | undefined, at: number): number | null {
  const text = textOf(Array.isArray(reply) ? (reply as readonly Reply[])[at] : reply);
  return text === null ? null : Number(text);
}

const waiter = (context: ActorContext, command: string, keys: readonly string[]): Actor =>
  blockingClient(context, () => {
    const { random } = context;
    const wanted = pickSeveral(random, keys, random.chance(0.3) ? 2 : 1);
    if (random.chance(0.15)) {
      const call = commandCall(".pop-pipeline", wanted[0]!, command, "0");
      const output = (replies: Reply): number | null =>
        elementIn((replies as readonly Reply[])[0] ?? null, 1);
      return { f: "wait", key: wanted[0]!, value: [wanted[0]!], call, output };
    }
    const call = commandCall(command, ...wanted, random.between(0.01, 3).toFixed(3));
    return { f: "wait", key: wanted[0]!, value: wanted, call, output: (reply) => elementIn(reply, 1) };
  });

export const pops =
  (name: keyof typeof KINDS): MakeWorkload =>
  (prefix) => {
    const { order, pop, read } = KINDS[name];
    const keys = numberedKeys(prefix, 3);
    // Nobody waits for the first key, so that it grows.
    const awaited = keys.slice(1);
    return {
      name,
      model: null,
      keys,
      pause: 60,
      comparesReplicas: true,
      // An element on offer to a waiter that has failed is out of its key until the offer expires.
      settle: 2 * GRACE_MS,
      plan(random, unique) {
        const key = pick(random, keys);
        if (random.next() < (awaited.includes(key) ? 0.1 : 0.45)) {
          const popping = operationOf("pop", key, [key], commandCall(pop, key), (reply) =>
            elementIn(reply, 0),
          );
          return byEitherClient(random, popping, key);
        }
        const value = Math.floor(random.next() * 100) * 1e9 + unique;
        const call =
          order === "score"
            ? sortedSetCalls.add([{ member: elementText(value), score: value }])
            : listCalls.push("tail", [elementText(value)]);
        return byEitherClient(random, operationOf("push", key, value, commandOf(key, call)), key);
      },
      actor: (context) => waiter(context, `b${pop}`, awaited),
      lastRead: (key) =>
        operationOf("read", key, null, commandCall(read, String(key), "0", "-1"), (reply) =>
          (reply as readonly Reply[]).map((element) => elementIn(element, 0)),
        ),
      verdicts: (operations) => [checkPops(operations, order)],
    };
  };
