/**
 * Rolling deploys of a replicated class. Three releases differ in a method, an initial value, a field and an
 * added method, and keep their version. The fourth raises it, and lacks the old class.
 */
import type { Database } from "../../../client/connect.ts";
import { context } from "../../../objects/classes/context.ts";
import type { Copy } from "../../../objects/replicated/copy.ts";
import { replicated, type ReplicatedOf } from "../../../objects/replicated/declare.ts";
import { codeOf } from "../../../objects/replicated/errors.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import type { SimulationOptions } from "../../simulate.ts";
import { below } from "./journal.ts";
import type { ObjectWorkload, Recorder } from "./recorder.ts";

type Place = [length: number, checksum: number];

class First {
  seed = 1;
  ids: number[] = [];
  /** After each call. That of an acknowledged call must never change. */
  checksums: number[] = [];

  append(id: number): Place {
    return this._push(id, 1);
  }

  _push(id: number, salt: number): Place {
    const checksum = Math.imul(this.checksums.at(-1) ?? this.seed, 31) ^ Math.imul(id, salt);
    this.checksums.push(checksum);
    return [this.ids.push(id), checksum];
  }
}

class Second extends First {
  override seed = 2;
  counts = { calls: 2 };

  override append(id: number): Place {
    return this._push(id, ++this.counts.calls);
  }
}

class Third extends Second {
  appendTimed(id: number): Place {
    return this._push(id, context().now % 1000);
  }
}

type Keyspaces = { readonly sim: ReplicatedOf<Third> };

const KEY = "a";
/** Copies report that they differ, and the workload reads `error` for the rest. */
const QUIET = { onError: () => undefined, onDiverged: () => undefined };

export function replicatedDeploys(options: SimulationOptions): ObjectWorkload<Keyspaces> {
  const common = { ...(checkedChoice(options) as { readonly replication: "raft" }), snapshotEvery: 20 };
  const releases = [
    ...[First, Second, Third].map((Class) => replicated(Class, common)),
    replicated(Third, { ...common, version: 2, migrations: { 2: null } }),
  ].map((sim) => ({ sim }) as unknown as Keyspaces);
  return {
    client: { keyspaces: releases.at(-1)! },
    promises: { keepsOrder: true },
    async test({ db, run, sleep }, recorder, isHealed) {
      const hold = async ({ sim }: Database<Keyspaces>, name: string): Promise<void> => {
        for (let number = 1; !isHealed(); number++) {
          const copy = await sim.open(KEY, QUIET);
          for (let rounds = below(20); rounds > 0 && !isHealed(); rounds--) {
            await Promise.all([0, 1].map(() => append(copy, recorder, `${name}.${number}`)));
            if (copy.error !== null) throw copy.error;
            await sleep(below(3) === 0 ? 0 : below(300));
          }
          await copy.close();
        }
      };
      const holders: Promise<void>[] = [];
      for (const [index, keyspaces] of releases.entries()) {
        for (let i = 1; i <= Math.ceil(options.clients / 2); i++) {
          const session = `holder ${i} of release ${index + 1}`;
          const work = (own: Database<Keyspaces>, incarnation: number): Promise<void> =>
            hold(own, `${session}.${incarnation}`).catch((error: unknown) => {
              const isUpgraded =
                codeOf(error) === "outdated" && holders.length > 3 * Math.ceil(options.clients / 2);
              if (!isUpgraded || keyspaces === releases.at(-1))
                recorder.see({ session, f: "stopped", key: KEY }, String(error));
            });
          holders.push(run(session, work, { keyspaces }));
        }
        await sleep((options.duration * (index === 2 ? 4 : 1)) / 8);
      }
      await Promise.all(holders);
      const [failure] = (await db.sim.upgrade()).failed;
      if (failure !== undefined) throw failure.error;
      const copy = await db.sim.open(KEY, QUIET);
      await recorder.demandAppend(KEY, async (id) => (await copy.call.append(id))[0]);
      recorder.see({ session: "test", f: "final", key: KEY }, [...copy.state.ids]);
      for (const [at, checksum] of copy.state.checksums.entries())
        recorder.see({ session: "audit", f: "peek", key: KEY }, [at + 1, checksum]);
    },
  };
}

/** Some calls have an idempotency key, and are made twice. */
function append(copy: Copy<Third>, recorder: Recorder, session: string): Promise<void> {
  const id = recorder.nextId();
  const isKeyed = below(4) === 0;
  const calls = (isKeyed ? copy.with({ idempotencyKey: `${id}` }) : copy)[
    below(4) === 0 ? "optimistic" : "call"
  ];
  const method = calls["appendTimed" in calls && below(2) === 0 ? "appendTimed" : "append"];
  return recorder.call({ session, f: "append", key: KEY, value: id }, async () => {
    const [place] = await Promise.all([method(id), isKeyed && method(id)]);
    recorder.see({ session: `call ${id}`, f: "peek", key: KEY }, place);
    return place[0];
  });
}
