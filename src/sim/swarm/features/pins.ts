/** Transactions write and read marked values of a pinned keyspace, together with keys that are not pinned. */
import { register } from "../../../client/keyspaces/declare.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { refused } from "../../checkers/verdict.ts";
import { below } from "../../workloads/objects/journal.ts";
import { commandCall, getCommand } from "../../operations/workload.ts";
import { sendWith } from "../raw-client.ts";
import { HOME_REGION, RAW, siteOf } from "../scene.ts";
import type { Feature } from "../team.ts";

const MARK = "confidential";

export const pins: Feature = (team, scene) => {
  const { cluster } = scene;
  const leaks = new Map<string, number>();
  let isSeenAtHome = false;
  const inspect = (host: string, part: string, bytes: Uint8Array): void => {
    const place = `${part} of ${host}`;
    if (siteOf(host).region === HOME_REGION) isSeenAtHome ||= binaryString(bytes).includes(MARK);
    else if (!leaks.has(place) && binaryString(bytes).includes(MARK)) leaks.set(place, scene.now);
  };
  cluster.onDurable = (host, bytes) => inspect(host, "log", bytes);

  team.spawn({ a: register<string>(), b: register<string>() }, (db) =>
    team.repeat(async () => {
      const key = `record${below(4)}`;
      await team.call("write", `a:${key} b:${key}`, (id) =>
        db.transaction(async (tx) => {
          await tx.a.get(key);
          tx.b.set(key, `public ${id}`);
          tx.a.set(key, `${MARK} ${id}`);
        }),
      );
      const counter = below(2) === 0 ? `${RAW}visits` : "visits";
      await team.call("read", `a:${key} ${counter}`, async (id) => {
        const envelope = { kind: "idempotency", key: binaryBytes(`read ${id}`), lifetime: 60_000 } as const;
        await sendWith(scene, below(2) === 0 ? { envelope } : {}, [
          getCommand(`a:${key}`),
          commandCall("incr", counter),
        ]);
      });
    }),
  );
  return () => {
    if (team.hasEnded && !isSeenAtHome) return [refused("no log shows a pinned value, so none shows a leak")];
    for (const { name, store, disk } of [...cluster.hosts, ...cluster.retired]) {
      for (const value of store.values()) inspect(name, "state store", value);
      for (const path of disk.paths())
        if (path.endsWith(".slots")) inspect(name, "value files", disk.peek(path));
    }
    return [...leaks].map(([place, at]) =>
      refused(`a pinned value is in the ${place} at ${Math.round(at)} ms`),
    );
  };
};
