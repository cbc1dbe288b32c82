/** A simulated cluster with one shard, whose stores can take records back to an earlier state. */
import { expect } from "vitest";
import type { AdminResult, RepairOrder, Verification } from "../../../api/admin.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Replication } from "../../../core/replication/replications.ts";
import { PEER_VERSION, type StoreOperation } from "../../../core/world.ts";
import { idOf, spaceOf } from "../../../io/storage/state/keys.ts";
import { Story } from "../../../sim/stories.testkit.ts";

/** Chooses records by the first letter of their space, and their id. */
export type Choice = (letter: string, id: string) => boolean;

export const header =
  (key: string): Choice =>
  (letter, id) =>
    letter === "k" && id === key;
export const element =
  (name: string): Choice =>
  (letter, id) =>
    letter === "e" && id === name;

/** A command that creates a hash with a record for each field, however small it is. */
export const unpackedHash = (key: string, pairs: string): string =>
  `hsetex ${key} fields ${pairs.split(" ").length / 2} ${pairs}`;

export const statesOf = ({ damage }: Verification): Record<string, string> =>
  Object.fromEntries(damage?.keys.map(({ key, state }) => [key, state]) ?? []);

export class Harm extends Story {
  /** The shard that the methods act on. */
  group: GroupId;
  readonly names = this.cluster.hosts.map(({ name }) => name);
  #earlier = new Map<string, ReadonlyMap<string, string>>();

  constructor(
    nodes = 3,
    replication: Replication = "raft",
    seed = 1,
    compareEvery = 0,
    peerVersion = PEER_VERSION,
  ) {
    super({ nodes, seed, defaultShards: 1, peerVersion, integrity: { compareEvery } });
    this.createKeyspace({ name: "u", replication, replicas: nodes, shards: 1 });
    this.pass(2000);
    this.group = this.host("n1")
      .node!.shards()
      .find(({ keyspace }) => keyspace === "u")!.group;
  }

  run(...commands: readonly string[]): void {
    for (const command of commands) expect(JSON.stringify(this.do("n1", command))).not.toMatch(/^"[A-Z]+ /);
  }

  /** Notes the state that `revert` goes back to. */
  remember(): void {
    this.pass(3000);
    this.#earlier = new Map(this.names.map((name) => [name, this.#stored(name)]));
  }

  revert(name: string, ...choices: readonly Choice[]): void {
    this.pass(3000);
    const host = this.host(name);
    host.crash("process");
    const [earlier, now] = [this.#earlier.get(name)!, this.#stored(name)];
    const operations = [...new Set([...earlier.keys(), ...now.keys()])].flatMap((id): StoreOperation[] => {
      const [key, value] = [binaryBytes(id), earlier.get(id)];
      if (value === now.get(id) || !choices.some((chooses) => chooses(spaceOf(key)[0]!, idOf(key))))
        return [];
      return [
        value === undefined ? { type: "delete", key } : { type: "put", key, value: binaryBytes(value) },
      ];
    });
    expect(operations.length).toBeGreaterThanOrEqual(choices.length);
    const errors: unknown[] = [];
    host.store.open((_, store) =>
      store!.write(operations, (error) => store!.close(() => errors.push(error))),
    );
    this.until("the store", () => errors.length > 0);
    expect(errors).toEqual([null]);
    host.start();
    this.ready();
    this.pass(3000);
  }

  /** Calls `meanwhile` every few milliseconds. */
  verify(repair?: RepairOrder, meanwhile?: () => void): Verification {
    const results: AdminResult[] = [];
    this.host("n1").node!.admin({ type: "verify", group: this.group, repair }, (result) =>
      results.push(result),
    );
    for (let waited = 0; results.length === 0 && waited < 60_000; waited += 5) {
      meanwhile?.();
      this.pass(5);
    }
    expect(results).toMatchObject([{ ok: true }]);
    return (results[0] as { verification: Verification }).verification;
  }

  expectClean(): void {
    const { equal, damage } = this.verify();
    expect({ equal, damage }).toEqual({ equal: true });
    this.pass(100);
    // A node that has healed has a new id.
    for (const [at, name] of this.names.entries())
      expect(this.statusOf(name)).toMatchObject({ id: at + 1, storage: { problem: null } });
  }

  #stored(name: string): ReadonlyMap<string, string> {
    const stored = new Map<string, string>();
    this.host(name).store.garble(this.group, (value, key) => {
      stored.set(binaryString(key), value);
      return value;
    });
    return stored;
  }
}
