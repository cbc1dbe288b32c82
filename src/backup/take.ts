/** Copies a cut into a sink. An interruption costs a new cut; the chunks that were stored are reused. */
import { inParallel, persist, type Supervision } from "./attempts.ts";
import { decodeChunk } from "./chunks.ts";
import type { BackupEndpoint, Cut } from "./endpoint.ts";
import { Interruption } from "./errors.ts";
import { type Manifest, type SavedKeyspace, sha256 } from "./manifest.ts";
import type { Sink } from "./repository.ts";

const SHARDS_AT_ONCE = 4;

export interface Taken {
  readonly manifest: Manifest;
  /** Compressed. */
  readonly addedBytes: number;
}

/** No `keyspaces`: the whole cluster. */
export async function takeBackup(
  endpoint: BackupEndpoint,
  keyspaces: string[],
  sink: Sink,
  supervision: Supervision,
): Promise<Taken> {
  let addedBytes = 0;

  async function copyPart(cut: Cut, part: number, onChunk?: (chunk: Uint8Array) => void): Promise<string[]> {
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

  async function copy(cut: Cut): Promise<Manifest> {
    const saved: SavedKeyspace[] = [];
    for (const keyspace of cut.keyspaces) {
      const size = { keys: 0, bytes: 0 };
      const count = (chunk: Uint8Array): void => {
        size.keys += decodeChunk(chunk).filter(({ header }) => header !== null).length;
        size.bytes += chunk.length;
        supervision.onProgress(`copying ${keyspace.spec.name}: ${size.keys} keys`);
      };
      const shards = await inParallel(keyspace.shards, SHARDS_AT_ONCE, (part) => copyPart(cut, part, count));
      saved.push({ ...keyspace, ...size, shards });
    }
    return { ...cut, keyspaces: saved, code: cut.code === null ? [] : await copyPart(cut, cut.code) };
  }

  const manifest = await persist(supervision, async (attempt) => {
    const cut = await endpoint.cut({ keyspaces, attempt });
    try {
      return await copy(cut);
    } finally {
      await endpoint.release(cut.id).catch((error: unknown) => {
        // A node that cannot be told lets go by itself.
        if (!(error instanceof Interruption)) throw error;
      });
    }
  });
  await sink.commit(manifest);
  return { manifest, addedBytes };
}
