/** Sets: elements are added, removed, looked for, and read as a whole. */
import { SetReply } from "../../core/reply.ts";
import * as setCalls from "../../api/types/set/calls.ts";
import type { HistoryKey } from "../history/event.ts";
import {
  commandOf,
  numberedKeys,
  pick,
  textOf,
  type MakeWorkload,
  type PlannedOperation,
  operationOf,
} from "../operations/workload.ts";

/** Few enough that elements come and go often. */
const REMOVABLE = ["a", "b", "c"];

export const readSet = (key: HistoryKey): PlannedOperation =>
  operationOf("read", key, null, commandOf(String(key), setCalls.all()), (reply) =>
    reply instanceof SetReply ? reply.members.map(textOf) : [],
  );

const CALLS = {
  add: (element: string) => setCalls.add([element]),
  remove: (element: string) => setCalls.remove([element]),
  contains: setCalls.has,
};

export const onElement = (f: keyof typeof CALLS, key: string, element: string): PlannedOperation =>
  operationOf(f, key, element, commandOf(key, CALLS[f](element)), (reply) => reply === 1);

export const sets: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "sets",
    model: "set",
    keys,
    pause: 20,
    plan(random, unique) {
      const key = pick(random, keys);
      const chance = random.next();
      if (chance < 0.2) return onElement("add", key, `e${unique}`);
      if (chance < 0.4) return onElement("add", key, pick(random, REMOVABLE));
      if (chance < 0.6) return onElement("remove", key, pick(random, REMOVABLE));
      if (chance < 0.85) return onElement("contains", key, pick(random, REMOVABLE));
      return readSet(key);
    },
    lastRead: readSet,
  };
};
