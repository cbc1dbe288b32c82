/** Holders append their tokens to a list in `default` by fenced writes, some after they have let the lock go. */
import * as lockCalls from "../../../api/types/lock/calls.ts";
import { list } from "../../../client/lists/declare.ts";
import { lock } from "../../../client/locks/declare.ts";
import type { Lock } from "../../../client/locks/lock.ts";
import { succeeded } from "../../checkers/features/resets.ts";
import { refusedFor } from "../../checkers/verdict.ts";
import { below } from "../../workloads/objects/journal.ts";
import { commandOf } from "../../operations/workload.ts";
import { send } from "../raw-client.ts";
import { RAW } from "../scene.ts";
import type { Feature } from "../team.ts";

const TTL_MS = 2000;

export const locks: Feature = (team, scene) => {
  /** The token of each fenced write, by its id. */
  const tokens = new Map<number, number>();
  for (let i = 0; i < scene.options.clients; i++)
    team.work({ a: lock(), b: lock(), default: list<number>() }, async (db, name) => {
      const guarded = `guarded-${name}`;
      let fence!: Lock;
      const token = await team.call("number", `${name}:lock`, async () => {
        fence = await db[name].acquire("lock", { ttl: TTL_MS, timeout: 5 * TTL_MS });
        return fence.token;
      });
      if (token === null) return;
      const write = (): Promise<unknown> =>
        team.call("append", `${guarded} ${name}:lock`, (id) => {
          tokens.set(id, token);
          return db.transaction((tx) => tx.default.push(guarded, id), { fence });
        });
      await write();
      await fence.release();
      await team.call("audit", guarded, () => db.default.range(guarded));
      if (below(3) === 0 && !scene.isCalm) await write();
    });
  team.workRaw(async () => {
    const key = `${RAW}lock`;
    // Shared, so that a grant whose reply was lost is in nobody's way.
    await team.call("number", key, async (id) => {
      const acquire = lockCalls.acquire(`owner ${id}`, TTL_MS, { shared: true });
      return (await send(scene, commandOf(key, acquire))) as number;
    });
  });
  return (operations) =>
    succeeded(operations, "audit").flatMap((audit) => {
      const landed = (audit.output as readonly number[]).map((id) => tokens.get(id)!);
      const stale = landed.find((token, at) => token < (landed[at - 1] ?? 0));
      return stale === undefined ? [] : refusedFor(`token ${stale} wrote after a higher one`, [audit]);
    });
};
