/**
 * Workers commit each job together with an entry in a list of `default`. A second queue has one job, whose data
 * is replaced all the time, and whose attempts often fail.
 */
import { list } from "../../../client/lists/declare.ts";
import { queue } from "../../../client/queues/declare.ts";
import { mayBeLost, type Reset, succeeded } from "../../checkers/features/resets.ts";
import { refusedFor, type Verdict } from "../../checkers/verdict.ts";
import type { Operation } from "../../history/event.ts";
import { below } from "../../workloads/objects/journal.ts";
import { KEYSPACES, sleep } from "../scene.ts";
import type { Feature } from "../team.ts";

const RETRIES = { attempts: 1000, backoff: 300, maxBackoff: 300 } as const;
/** The calls that fail are recorded. */
const CONSUMING = { lease: 1500, onError: () => undefined } as const;

export const queues: Feature = (team, scene) => {
  const keyspaces = { a: queue<number>(), b: queue<number>(), default: list<number>() };
  /** The job of each commit, by their ids. */
  const jobs = new Map<number, number>();
  /** The data of the attempts in the second queue, in order. */
  const attempts = { a: [] as number[], b: [] as number[] };

  team.work(keyspaces, async (db, name) => {
    const isLast = scene.isCalm;
    await team.call("enqueue", `${name}:default`, async (id) => void (await db[name].enqueue(id, RETRIES)));
    await team.call("replace", `${name}:latest`, async (id) => {
      await db[name].named("latest").enqueue(id, { ...RETRIES, id: "only", replace: true });
    });
    if (!isLast) return;
    for (let open = 1; open > 0; await sleep(200)) {
      const { waiting, delayed, active } = await db[name].stats();
      open = waiting + delayed + active;
    }
    await team.call("audit", `effects-${name}`, () => db.default.range(`effects-${name}`));
  });

  team.spawn(keyspaces, async (db) => {
    for (const name of KEYSPACES) {
      const commitJobs = async (): Promise<void> => {
        for await (const job of db[name].consume(CONSUMING))
          await team.call("append", `effects-${name} ${name}:default`, (id) => {
            jobs.set(id, job.data);
            return job.commit((tx) => tx.default.push(`effects-${name}`, id));
          });
      };
      const tryLatest = async (): Promise<void> => {
        for await (const job of db[name].named("latest").consume(CONSUMING))
          await job.run(async (data) => {
            attempts[name].push(data);
            await sleep(below(300));
            // The queue stores the stack, whose paths would make a replay differ.
            if (below(3) === 0) throw Object.assign(new Error("on purpose"), { stack: "" });
          });
      };
      for (const consume of [commitJobs, tryLatest])
        void team.repeat(() => team.call("consume", `${name}:`, consume));
    }
  });

  return (operations) =>
    KEYSPACES.flatMap((name) => {
      const own = operations.filter(({ key }) => String(key).startsWith(`${name}:`));
      const audit = succeeded(operations, "audit").findLast(({ key }) => key === `effects-${name}`);
      const effects = (audit?.output as readonly number[] | undefined)?.map((id) => jobs.get(id)!);
      return [
        // A run without the audit has failed already, for not coming to an end.
        ...(effects === undefined ? [] : checkEffects(own, effects, scene.resetsOf(name))),
        ...checkReplaced(own, attempts[name], scene.resetsOf(name)),
      ];
    });
};

function checkEffects(
  operations: readonly Operation[],
  effects: readonly number[],
  resets: readonly Reset[],
): Verdict[] {
  return operations
    .filter(({ f }) => f === "enqueue")
    .flatMap((job) => {
      const count = effects.filter((id) => id === job.input).length;
      const later = resets.filter(({ until }) => job.invoked <= until);
      // A job runs again if its queue goes back. A recovery may also keep its end, and lose its effect.
      const most = job.outcome === "fail" ? 0 : 1 + later.filter(({ cause }) => cause !== "drop").length;
      const isDue =
        job.outcome === "ok" && !mayBeLost(resets, job) && later.every(({ cause }) => cause !== "recover");
      return count <= most && count >= Number(isDue) ? [] : refusedFor(`a job had ${count} effects`, [job]);
    });
}

function checkReplaced(
  operations: readonly Operation[],
  attempts: readonly number[],
  resets: readonly Reset[],
): Verdict[] {
  const writes = new Map(succeeded(operations, "replace").map((write) => [write.input, write]));
  const ran = attempts.flatMap((id) => writes.get(id) ?? []);
  const rollbacks = resets.filter(({ cause }) => cause !== "drop");
  return ran.flatMap((old, at) => {
    const newer = ran[at - 1];
    if (newer === undefined || newer.invoked <= old.invoked || mayBeLost(rollbacks, newer)) return [];
    return refusedFor("a replaced job ran after its replacement", [old, newer]);
  });
}
