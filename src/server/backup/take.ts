/** Copies a cut into a sink. An interruption costs a new cut; the chunks that were stored are reused. */
import { headerVersion } from "../../data/engine/records/header.ts";
import { inParallel, withRetries, type Supervision } from "./attempts.ts";
import { decodeChunk } from "./chunks.ts";
import type { BackupEndpoint, Cut } from "./endpoint.ts";
import { Interruption } from "./errors.ts";
import { type Manifest, type SavedKeyspace, sha256 } from "./repository/manifest.ts";
import type { Sink } from "./repository/repository.ts";

const SHARDS_AT_ONCE = 4;
/** How much of one shard may be on its way to the sink, which may be far away. */
const MAX_PENDING = { chunks: 8, bytes: 4 * 1024 * 1024 } as const;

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
 * copied, and must release its feed unless it throws.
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
    const pending: { readonly bytes: number; readonly added: Promise<number> }[] = [];
    const isFull = (): boolean =>
      pending.length >= MAX_PENDING.chunks ||
      pending.reduce((sum, { bytes }) => sum + bytes, 0) >= MAX_PENDING.bytes;
    const finishOldest = async (): Promise<void> => {
      const added = await pending.shift()!.added;
      addedBytes += added;
    };
    try {
      for (;;) {
        const chunk = await endpoint.chunk(cut.id, part, hashes.length);
        if (chunk.length === 0) break;
        supervision.signal.throwIfAborted();
        onChunk?.(chunk);
        const hash = sha256(chunk);
        hashes.push(hash);
        const added = sink.put(hash, chunk);
        // A failure is thrown when its turn comes.
        added.catch(() => undefined);
        pending.push({ bytes: chunk.length, added });
        while (isFull()) await finishOldest();
      }
      while (pending.length > 0) await finishOldest();
    } catch (error) {
      // A failure of the sink comes first: a stream must not be retried as if it had the chunk.
      await Promise.allSettled(pending.map(({ added }) => added));
      while (pending.length > 0) await finishOldest();
      throw error;
    }
    return hashes;
  }

  async function copy({ feed: _feed, cursor, ...cut }: Cut): Promise<Manifest> {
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
    const code = await copyPart(cut, cut.code);
    return { ...cut, keyspaces: saved, code, ...(cursor && { hasOutlines: true }) };
  }

  const manifest = await withRetries(supervision, async (attempt) => {
    const cut = await endpoint.cut({ keyspaces, attempt, ...(follow && { follow: true }) });
    try {
      await follow?.(cut).catch(async (error: unknown) => {
        // Otherwise the nodes would record changes for minutes, once for each attempt that has failed.
        await releaseCut(endpoint, cut.feed!);
        throw error;
      });
      return await copy(cut);
    } finally {
      await releaseCut(endpoint, cut.id);
    }
  });
  await sink.commit(manifest);
  return { manifest, addedBytes };
}
