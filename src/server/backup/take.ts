/** Copies a cut into a sink. An interruption costs a new cut; the chunks that were stored are reused. */
import { headerVersion } from "../../data/engine/header.ts";
import { inParallel, withRetries, type Supervision } from "./attempts.ts";
import { decodeChunk } from "./chunks.ts";
import type { BackupEndpoint, Cut } from "./endpoint.ts";
import { Interruption } from "./errors.ts";
import { type Manifest, type SavedKeyspace, sha256 } from "./repository/manifest.ts";
import type { Sink } from "./repository/repository.ts";

const SHARDS_AT_ONCE = 4;

export interface Taken {
  readonly manifest: Manifest;
  /** Bytes added to the sink, after compression. */
  readonly addedBytes: number;
}

/** `paxos` keyspaces have no command numbers: only their keys tell how far versions have got. */
export function countInto(
  size: Pick<SavedKeyspace, "keys" | "bytes" | "commandNumber">,
  chunk: Uint8Array,
): void {
  size.bytes += chunk.length;
  for (const { header } of decodeChunk(chunk)) {
    if (header === null) continue;
    size.keys++;
    if (header.length > 0) size.commandNumber = Math.max(size.commandNumber, headerVersion(header));
  }
}

export const releaseCut = (endpoint: BackupEndpoint, id: string): Promise<void> =>
  endpoint.release(id).catch((error: unknown) => {
    // An unreachable node releases the cut by itself.
    if (!(error instanceof Interruption)) throw error;
  });

/**
 * Takes a backup; of the whole cluster if no `keyspaces` are given. `follow` receives each cut before it is
 * copied, and must release its feed.
 */
export async function takeBackup(
  endpoint: BackupEndpoint,
  keyspaces: string[],
  sink: Sink,
  supervision: Supervision,
  follow?: (cut: Cut) => Promise<void>,
): Promise<Taken> {
  let addedBytes = 0;

  async function copyPart(
    cut: Cut,
    part: number | null,
    onChunk?: (chunk: Uint8Array) => void,
  ): Promise<string[]> {
    if (part === null) return [];
    const hashes: string[] = [];
    for (let chunk = await endpoint.chunk(cut.id, part, 0); chunk.length > 0;) {
      supervision.signal.throwIfAborted();
      onChunk?.(chunk);
      const hash = sha256(chunk);
      const steps = [sink.put(hash, chunk), endpoint.chunk(cut.id, part, hashes.push(hash))] as const;
      await Promise.allSettled(steps);
      const [added, next] = await Promise.all(steps);
      addedBytes += added;
      chunk = next;
    }
    return hashes;
  }

  async function copy({ feed: _feed, ...cut }: Cut): Promise<Manifest> {
    const saved: SavedKeyspace[] = [];
    const total = await endpoint.countKeys?.(cut.keyspaces.map(({ spec }) => spec.name));
    for (const { origins, ...keyspace } of cut.keyspaces) {
      const size = { keys: 0, bytes: 0, commandNumber: keyspace.commandNumber };
      const before = saved.reduce((sum, { keys }) => sum + keys, 0);
      const count = (chunk: Uint8Array): void => {
        countInto(size, chunk);
        supervision.onProgress(`copying ${keyspace.spec.name}`, {
          done: before + size.keys,
          total,
          unit: "key",
        });
      };
      const shards = await inParallel(keyspace.shards, SHARDS_AT_ONCE, (part) => copyPart(cut, part, count));
      const followed = origins && {
        origins: await inParallel(origins, SHARDS_AT_ONCE, async ({ group, part }) => ({
          group,
          chunks: await copyPart(cut, part),
        })),
      };
      saved.push({ ...keyspace, ...size, shards, ...followed });
    }
    return { ...cut, keyspaces: saved, code: await copyPart(cut, cut.code) };
  }

  const manifest = await withRetries(supervision, async (attempt) => {
    const cut = await endpoint.cut({ keyspaces, attempt, ...(follow && { follow: true }) });
    try {
      await follow?.(cut);
      return await copy(cut);
    } finally {
      await releaseCut(endpoint, cut.id);
    }
  });
  await sink.commit(manifest);
  return { manifest, addedBytes };
}
