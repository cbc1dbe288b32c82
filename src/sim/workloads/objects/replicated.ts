/**
 * Replicated objects whose copies are killed, paused and cut off, with snapshots so frequent that copies fall
 * behind the trimmed log. Half-way, processes with a new version of the class arrive.
 */
import type { Database } from "../../../client/connect.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Copy } from "../../../objects/replicated/copy.ts";
import { replicated, type ReplicatedOf } from "../../../objects/replicated/declare.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import type { SimulationOptions } from "../../simulate.ts";
import type { Simulation } from "../../testing/types.ts";
import { below, Journal } from "./journal.ts";
import type { ObjectWorkload, Recorder } from "./recorder.ts";

type Keyspaces = { readonly sim: ReplicatedOf<Journal> };

const NAMES = ["a", "b"];
const SNAPSHOT_EVERY = 12;

/** Its checksums differ unless all copies migrate at the same place, once. */
class NextJournal extends Journal {
  migratedAt = 0;

  override append(id: number): number {
    this.checksum ^= this.migratedAt;
    return super.append(id);
  }
}

const migrate = (old: Journal & { migratedAt?: number }): Partial<NextJournal> => ({
  ...old,
  migratedAt: (old.migratedAt ?? 0) + old.ids.length + 1,
});

/** The workload reads `error` instead. */
const QUIET = { onError: () => undefined };

const isOutdated = (error: unknown): boolean => error instanceof KvorumError && error.code === "outdated";

export function replicatedObjects(options: SimulationOptions): ObjectWorkload<Keyspaces> {
  const common = {
    ...(checkedChoice(options) as { readonly replication: "raft" }),
    snapshotEvery: SNAPSHOT_EVERY,
  };
  const first: Keyspaces = { sim: replicated(Journal, common) };
  const next = {
    sim: replicated(NextJournal, { ...common, version: 2, migrations: { 2: migrate }, previous: first.sim }),
  } as unknown as Keyspaces;
  return {
    client: { keyspaces: next },
    promises: { keepsOrder: true },
    async test(simulation, recorder, isHealed) {
      const { db, run, spawn, sleep, until } = simulation;
      const holders = (version: number, keyspaces: Keyspaces): Promise<unknown>[] =>
        Array.from({ length: options.clients }, (_, i) => {
          const name = `holder ${i + 1} of version ${version}`;
          const hold = (own: Database<Keyspaces>, incarnation: number): Promise<unknown> =>
            Promise.all(
              NAMES.map((key) =>
                new Holder(simulation, recorder, key, version).work(own, `${name}.${incarnation}`, isHealed),
              ),
            );
          return run(name, hold, { keyspaces });
        });
      const old = holders(1, first);
      await sleep(options.duration / 2);
      // It never calls or syncs, so only what is pushed to it keeps it current.
      const watcher = spawn("watcher", (own) => Promise.all(NAMES.map((key) => own.sim.open(key, QUIET))));
      await Promise.all([...old, ...holders(2, next)]);
      for (const [index, key] of NAMES.entries()) {
        await recorder.demandAppend(key, async (id) => (await db.sim.open(key)).call.append(id));
        const { state } = await db.sim.open(key);
        recorder.see({ session: "test", f: "final", key }, [...state.ids]);
        recorder.see({ session: "test", f: "peek", key }, [state.ids.length, state.checksum]);
        const isCurrent = (): boolean => watcher.value?.[index]!.state.checksum === state.checksum;
        await until(`the watcher's copy of ${key} is current`, isCurrent);
      }
    },
  };
}

/** Opens one object again and again, and uses each copy for a while. */
class Holder {
  readonly #simulation: Simulation<Keyspaces>;
  readonly #recorder: Recorder;
  readonly #key: string;
  readonly #version: number;

  constructor(simulation: Simulation<Keyspaces>, recorder: Recorder, key: string, version: number) {
    this.#simulation = simulation;
    this.#recorder = recorder;
    this.#key = key;
    this.#version = version;
  }

  async work({ sim }: Database<Keyspaces>, name: string, isHealed: () => boolean): Promise<void> {
    const key = this.#key;
    for (let number = 1; !isHealed(); number++) {
      const session = `${name}.${number}`;
      const stoppedBy = await sim.open(key, QUIET).then(
        (copy) => this.#use(copy, session, isHealed),
        (error: unknown) => error,
      );
      if (stoppedBy === null) continue;
      if (this.#version > 1 || !isOutdated(stoppedBy))
        this.#recorder.see({ session, f: "stopped", key }, String(stoppedBy));
      return;
    }
  }

  /** Resolves to the error that has stopped the copy, or null. */
  async #use(copy: Copy<Journal>, session: string, isHealed: () => boolean): Promise<unknown> {
    const recorder = this.#recorder;
    const key = this.#key;
    const seen = (): number[] => [copy.state.ids.length, copy.state.checksum];
    const isOptimistic = below(4) === 0;
    /** While any is open, the state is a guess, of which nothing is promised. */
    let predictions = 0;
    const peek = (): void => {
      if (predictions === 0) recorder.see({ session, f: "peek", key }, seen());
    };
    const once = async (): Promise<void> => {
      const choice = below(10);
      if (choice < 2 && !isOptimistic)
        return recorder.call({ session, f: "read", key }, () => copy.sync().then(seen));
      const id = recorder.nextId();
      const method = (isOptimistic ? copy.optimistic : copy.call)[choice === 2 ? "appendAndThrow" : "append"];
      if (isOptimistic) predictions++;
      await recorder.call({ session, f: "append", key, value: id }, () => method(id));
      if (isOptimistic) predictions--;
      peek();
    };
    copy.subscribe(peek);
    const calls: Promise<void>[] = [];
    for (let rounds = below(40); rounds > 0 && !isHealed() && copy.error === null; rounds--) {
      calls.push(...Array.from({ length: 1 + below(3) }, once));
      await this.#simulation.sleep(below(4) === 0 ? below(5) : below(300));
    }
    await Promise.all(calls);
    const { error } = copy;
    await copy.close();
    return error;
  }
}
