/** A simulated cluster that is backed up into memory, and restored from there. */
import { expect, vi } from "vitest";
import { passing } from "../../client/cluster.testkit.ts";
import { ClientStory } from "../../client/simulated.testkit.ts";
import { PEER_VERSION } from "../../core/world.ts";
import type { Story } from "../../sim/stories.testkit.ts";
import type { Supervision } from "./attempts.ts";
import { Backups } from "./cluster/backups.ts";
import { Holder } from "./cluster/holder.ts";
import { Restores } from "./cluster/restores.ts";
import type { Manifest } from "./repository/manifest.ts";
import { type ChunkSource, Restore } from "./restore.ts";
import { takeBackup } from "./take.ts";

export const SUPERVISION: Supervision = {
  signal: new AbortController().signal,
  retryForMs: 0,
  onRetry() {},
  onProgress() {},
};
export const CLOSED = /^CONTENDED .* closed until their restore is complete.* It was not done/;

export class Scene extends ClientStory {
  readonly #chunks = new Map<string, Uint8Array>();
  #manifest: Manifest | null = null;

  constructor(nodes = 1, seed?: number) {
    super({ nodes, defaultShards: 1, peerVersion: PEER_VERSION, ...(seed !== undefined && { seed }) });
  }

  /** Gives n3 so many bytes to spare. */
  async leaveRoom(bytes: number): Promise<void> {
    const { disk } = this.host("n3");
    disk.setCapacity(2 ** 40);
    this.pass(3000);
    const disks = await passing(this.cluster, new Restores(this.host("n1").node!).disks("other", ""));
    disk.setCapacity(2 ** 40 - disks[2]!.room + bytes);
    // Until it has trimmed its log, and told the others.
    this.pass(5000);
  }

  async backUp(keyspaces: string, source: Story = this): Promise<Manifest> {
    const sink = {
      key: null,
      put: async (hash: string, chunk: Uint8Array) => this.#chunks.set(hash, chunk).size,
      commit: async () => undefined,
    };
    const backups = new Backups(new Holder(source.host("n1").node!));
    this.#manifest = (
      await passing(source.cluster, takeBackup(backups, keyspaces.split(","), sink, SUPERVISION))
    ).manifest;
    return this.#manifest;
  }

  /** `diesAt`: the call at which the restoring program is killed. */
  restore(
    {
      prefix = "",
      match = "",
      command = "",
      leastToken = 0,
      merges = false,
      closesAll = false,
      replaces = false,
      afterCheck = (_restore: Restore): void => undefined,
    },
    diesAt?: "create" | "clear" | "keys" | "open",
    target: Story = this,
  ): Promise<unknown> {
    const [manifest, chunks] = [this.#manifest!, this.#chunks];
    const source: ChunkSource = {
      get: async (hash) => Buffer.from(chunks.get(hash)!),
      async *getAll(hashes) {
        for (const hash of hashes) yield await this.get(hash);
      },
      verify: async () => undefined,
    };
    const endpoint = new Restores(target.host("n1").node!);
    if (diesAt !== undefined) vi.spyOn(endpoint, diesAt).mockRejectedValue(new Error("killed"));
    const transfers = manifest.keyspaces.map((saved) => ({
      saved,
      prefix,
      into: saved.spec,
      ...(match !== "" && { match: [match] }),
    }));
    const plan = {
      manifest,
      transfers,
      code: false,
      users: false,
      command,
      merges,
      closesAll,
      replaces,
      floor: 1e10,
      leastToken,
    };
    const restore = new Restore(endpoint, source, plan, SUPERVISION);
    return passing(
      target.cluster,
      restore
        .check()
        .then(() => afterCheck(restore))
        .then(() => restore.run()),
    );
  }

  drop(): void {
    expect(this.admin("n1", { type: "keyspace-drop", name: "p" }).ok).toBe(true);
  }
}
