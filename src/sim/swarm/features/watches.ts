/** Registers that are written, watched, and asked for their versions. */
import { register } from "../../../client/keyspaces/declare.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { overlaps, type Reset, succeeded } from "../../checkers/features/resets.ts";
import { ACCEPTED, refused, refusedFor, type Verdict } from "../../checkers/verdict.ts";
import type { Operation } from "../../history/event.ts";
import { below } from "../../workloads/objects/journal.ts";
import { setCommand, versionCommand } from "../../operations/workload.ts";
import { send } from "../raw-client.ts";
import { KEYSPACES, RAW, sleep, until } from "../scene.ts";
import type { Feature } from "../team.ts";

const PREFIX = "watched/";
const KEYS = 6;
/** Without faults, a change arrives within this time. */
const DELIVERY_MS = 2000;

interface Stream {
  readonly keyspace: string;
  readonly startedAt: Millis;
  /** The ids of the writes that it has delivered. */
  readonly told: number[];
  /** It must have delivered what was acknowledged before this time. */
  completeUntil: Millis;
}

export const watches: Feature = (team, scene) => {
  const keyspaces = { a: register<number>(), b: register<number>() };
  const streams: Stream[] = [];
  team.work(keyspaces, async (db, name) => {
    const key = `${PREFIX}${below(KEYS)}`;
    await team.call("number", `${name}:${key}`, async () => {
      const id = await team.call("write", `${name}:${key}`, (value) =>
        db[name].set(key, value).then(() => value),
      );
      const entry = await db[name].getEntry(key);
      return entry?.value === id ? entry.version : null;
    });
  });
  team.workRaw(() => {
    const key = `${RAW}register`;
    return team.call("number", key, async (id) =>
      Number(await send(scene, setCommand(key, String(id)), versionCommand(key))),
    );
  });
  team.spawn(keyspaces, async (db) => {
    const open = new Set<Stream>();
    for (const keyspace of KEYSPACES)
      void team.repeat(() =>
        team.call("watch", `${keyspace}:${PREFIX}`, async () => {
          const watch = db[keyspace].watch({ prefix: PREFIX });
          await watch.started();
          const stream: Stream = { keyspace, startedAt: scene.now, told: [], completeUntil: 0 };
          streams.push(stream);
          open.add(stream);
          try {
            for await (const change of watch) {
              // Only a restore deletes these keys, and it then writes earlier values again.
              if (change.kind === "delete") break;
              if (change.kind === "set") stream.told.push(change.value!);
            }
          } finally {
            open.delete(stream);
          }
        }),
      );
    await team.repeat(() => sleep(DELIVERY_MS));
    // Watches that never start would miss nothing.
    await until(() => open.size === KEYSPACES.length);
    for (const stream of open) stream.completeUntil = scene.now - DELIVERY_MS;
  });
  return (operations) => streams.map((each) => checkStream(each, operations, scene.resetsOf(each.keyspace)));
};

function checkStream(stream: Stream, operations: readonly Operation[], resets: readonly Reset[]): Verdict {
  const { keyspace, startedAt, told, completeUntil } = stream;
  const subject = `the watch that began at ${Math.round(startedAt)} ms`;
  const writes = new Map(operations.filter(({ f }) => f === "write").map((write) => [write.input, write]));
  const latest = new Map<Operation["key"], Operation>();
  for (const [at, id] of told.entries()) {
    const write = writes.get(id);
    if (write === undefined || write.outcome === "fail")
      return refused(`${subject} delivered ${id}, which was not written`);
    if (told.indexOf(id) < at) return refusedFor(`${subject} delivered a change twice`, [write]);
    const before = latest.get(write.key);
    if (before !== undefined && write.completed < before.invoked)
      return refusedFor(`${subject} delivered changes out of order`, [write, before]);
    latest.set(write.key, write);
  }
  const missed = succeeded(operations, "write").find(
    (write) =>
      String(write.key).startsWith(`${keyspace}:`) &&
      write.invoked > startedAt &&
      write.completed < Math.max(completeUntil, latest.get(write.key)?.invoked ?? 0) &&
      !told.includes(write.input as number) &&
      !overlaps(resets, write),
  );
  return missed === undefined ? ACCEPTED : refusedFor(`${subject} missed a change`, [missed]);
}
