/** Follows a simulated cluster into memory, and restores its moments with the real files once the run is over. */
import { decodeChunk } from "../../../server/backup/chunks.ts";
import type { Log } from "../../../server/backup/copier.ts";
import type { BackupEndpoint } from "../../../server/backup/endpoint.ts";
import { ChangeFollower } from "../../../server/backup/follower.ts";
import { withPoint } from "../../../server/backup/point.ts";
import { halfRestoredNote } from "../../../server/backup/repository/flaws.ts";
import type { Manifest } from "../../../server/backup/repository/manifest.ts";
import { Repository } from "../../../server/backup/repository/repository.ts";
import { takeBackup } from "../../../server/backup/take.ts";
import type {
  FollowedBackup,
  RestoredKeyspace,
  RestoredMoment,
} from "../../../sim/swarm/features/following.ts";
import type { SwarmContext } from "../../../sim/swarm/scene.ts";
import { inMemory, simulatedEndpoints } from "./backups.ts";

const RESOLUTION_MS = 500;

type Period = Pick<RestoredKeyspace, "from" | "until">;

export class SimulatedFollowing implements FollowedBackup {
  readonly endpoints: ReturnType<typeof simulatedEndpoints>;
  follower!: ChangeFollower;
  manifest!: Manifest;
  readonly #scene: SwarmContext;
  readonly #chunks = inMemory();
  /** The chunks and moments of each file. The log has no name. */
  readonly #files = new Map<string | undefined, (Uint8Array | number)[]>();
  /** By the time of each moment: when it was being taken. */
  readonly #periods = new Map<number, Period>();

  constructor(scene: SwarmContext) {
    this.#scene = scene;
    this.endpoints = simulatedEndpoints(scene);
  }

  get ended(): Promise<Error | null> {
    return this.follower.ended;
  }

  get lagsSince(): number {
    return this.#periods.get(this.follower.complete)!.from;
  }

  async begin(keyspaces: string[] = []): Promise<void> {
    const scene = this.#scene;
    const { backups, supervision } = this.endpoints;
    let step: Period;
    const timed = async <T>(take: () => Promise<T>): Promise<T> => {
      const from = scene.now;
      const taken = await take();
      step = { from, until: scene.now };
      return taken;
    };
    const orNextNode = (error: Error): never => {
      supervision.onRetry(error.message);
      throw error;
    };
    const endpoint: BackupEndpoint = {
      cut: (request) => scene.withTool(() => timed(() => backups.cut(request))),
      changes: (...args) => scene.withTool(() => timed(() => backups.changes(...args))).catch(orNextNode),
      chunk: (...args) => scene.withTool(() => backups.chunk(...args)),
      copy: (request) => scene.withTool(() => backups.copy(request)),
      release: (cut) => backups.release(cut),
    };
    const beginFile = async (name?: string): Promise<Log> => {
      const frames: (Uint8Array | number)[] = [];
      this.#files.set(name, frames);
      return {
        add: async (chunk) => void frames.push(Uint8Array.from(chunk)),
        moment: async (time) => {
          frames.push(time);
          if (name === undefined) this.#periods.set(time, step);
        },
        async close() {},
      };
    };
    const taken = await takeBackup(endpoint, keyspaces, this.#chunks, supervision, async (cut) => {
      const period = step;
      if (this.#periods.size > 0) await this.stop();
      for (const each of [this.#files, this.#periods]) each.clear();
      this.#periods.set(cut.time, period);
      this.follower = await ChangeFollower.begin(endpoint, cut, beginFile, RESOLUTION_MS);
    });
    this.manifest = taken.manifest;
  }

  stop(): Promise<Error | null> {
    return this.follower.stop();
  }

  /** Writes the backup and its log into a temporary directory. */
  withRepository<T>(use: (repository: Repository) => Promise<T>): Promise<T> {
    return Repository.temporary(async (repository) => {
      for (const chunk of this.#chunks.all) await repository.put(...chunk);
      for (const [name, frames] of this.#files) {
        const file = await repository.beginChanges(this.manifest.id, name);
        for (const frame of frames) await (typeof frame === "number" ? file.moment(frame) : file.add(frame));
        await file.close();
      }
      await repository.commit(this.manifest);
      return use(repository);
    });
  }

  restoreAll(): Promise<RestoredMoment[]> {
    return this.withRepository(async (repository) => {
      const moments: RestoredMoment[] = [];
      for (const [time, period] of this.#periods)
        moments.push({ ...period, keyspaces: await this.#restore(repository, time) });
      return moments;
    });
  }

  async #restore(repository: Repository, time: number): Promise<RestoredMoment["keyspaces"]> {
    const { manifest } = this;
    const kept = await (await repository.outlines(manifest)).at(time);
    const restored = new Map<string, RestoredKeyspace | null>([...kept.keys()].map((name) => [name, null]));
    await withPoint(repository, { manifest, time }, this.endpoints.supervision, async (source, replayed) => {
      for (const { spec, shards } of replayed.keyspaces) {
        const keys: [key: string, elements: string[]][] = [];
        let ids: string[] = [];
        for await (const chunk of source.getAll(shards.flat()))
          for (const { key, elements, header } of decodeChunk(chunk)) {
            ids.push(...elements.map(({ id }) => id));
            if (header === null) continue;
            keys.push([key, ids]);
            ids = [];
          }
        const isHalfRestored = replayed.notes.includes(halfRestoredNote(spec.name));
        restored.set(spec.name, { ...this.#periods.get(kept.get(spec.name)!.time)!, isHalfRestored, keys });
      }
    });
    return restored;
  }
}
