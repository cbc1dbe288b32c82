/** Compares what a transfer brings with the size limits of its keyspaces, and with their disks. */
import { marginOf } from "../../../core/keys/eviction.ts";
import { formatBytes } from "../../../core/text/quantities.ts";
import { stringsOf } from "../../../data/types/value.ts";
import { DiskEstimate } from "../../../server/backup/disk-estimate.ts";
import { CliError } from "../../shared/failure.ts";
import { bytesOf, countOf, type Piece } from "./items.ts";
import { checkRoom } from "./room.ts";
import { keyspaceOf, type Server } from "./server.ts";

/** What the header of a key counts for, besides its name, and what any other record does. */
const HEADER_BYTES = { least: 41, most: 160 };
const RECORD_BYTES = 32;

/** Bounds of a stored size, which for collections depends on how their elements fall into pages. */
interface Size {
  least: number;
  most: number;
}

function sizeOf({ key, value, offset, expiresAt }: Piece): Size {
  const name = offset === 0 ? key.length + (expiresAt === null ? 0 : 8) : 0;
  const records = value.type === "hash" || value.type === "set" ? countOf(value) : 0;
  const overhead = name + (offset === 0 ? HEADER_BYTES.least : 0) + records * RECORD_BYTES;
  const least = stringsOf(value).reduce((sum, { length }) => sum + length, overhead);
  if (value.type === "string") return { least, most: least };
  // A sorted set stores each member twice.
  return { least, most: name + HEADER_BYTES.most + bytesOf(value) * (value.type === "zset" ? 2 : 1) };
}

export class SizeLimits {
  readonly #target: Server;
  readonly #sizes = new Map<string, Size>();
  readonly #onDisk = new Map<string, DiskEstimate>();

  constructor(target: Server) {
    this.#target = target;
  }

  add(piece: Piece): void {
    const keyspace = keyspaceOf(this.#target, piece.key);
    if (keyspace === undefined) return;
    const { least, most } = sizeOf(piece);
    const onDisk = this.#onDisk.get(keyspace.name) ?? new DiskEstimate();
    this.#onDisk.set(keyspace.name, onDisk);
    onDisk.add(least, stringsOf(piece.value));
    if (!keyspace.limits.maxBytes) return;
    const before = this.#sizes.get(keyspace.name) ?? { least: 0, most: 0 };
    this.#sizes.set(keyspace.name, { least: before.least + least, most: before.most + most });
  }

  /**
   * Throws if the keys cannot all arrive, and returns a note for each limit that they may reach. `areNew`: none of
   * them is at the target yet.
   */
  async check(areNew: boolean): Promise<readonly string[]> {
    const notes: string[] = [];
    for (const [name, { least, most }] of this.#sizes) {
      const { maxBytes = 0, eviction = "noeviction" } = this.#target.keyspaces.get(name)!.limits;
      const answer = await this.#target.link.attempt("KVORUM", "SIZE", name);
      const used = typeof answer === "number" ? answer : null;
      const staying = eviction === "noeviction" && areNew ? (used ?? 0) : 0;
      const usage = used === null ? "" : `, of which ${formatBytes(used)} are used`;
      const facts = `the keys for ${name} take at least ${formatBytes(least)}, and it has a size limit of ${formatBytes(maxBytes)}${usage}`;
      // The copy of a full cache may be over its limit by the margin.
      if (staying + least > maxBytes + marginOf(maxBytes))
        throw new CliError(
          facts,
          `Nothing was written. Raise the limit (kvorum keyspace alter ${name} --max-bytes SIZE), or choose keys with --match.`,
        );
      if (used === null || used + most > maxBytes)
        notes.push(
          `note: ${facts}: ${eviction === "noeviction" ? "writes may be refused" : "keys may be evicted"}`,
        );
    }
    if (areNew)
      for (const [name, estimate] of this.#onDisk) await checkRoom(this.#target, name, estimate.bytes);
    return notes;
  }
}
