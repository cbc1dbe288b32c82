/**
 * Builds a source's index by slot (src/data/shard/ranges/SPEC.md). One replica lists the keys, and the mover
 * sorts them into packs, so that the replicas store one record for many keys.
 */
import { binaryString, ByteWriter } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import { hashSlotOfText } from "../../../core/placement/hash-slot.ts";
import { slotNamed } from "../../../core/placement/slots.ts";
import { keysOfPack, PACK } from "../../../data/engine/records/slot-index.ts";
import type { IndexProgress, ListedKeys } from "../../../data/shard/ranges/indexing.ts";
import { askUntilAnswered, type BackgroundTask, paced } from "./background-task.ts";

/** The bytes of keys that are listed before they are stored. This bounds memory, and what a crash wastes. */
const RUN_BYTES = 16 * 1024 * 1024;
/** The size of one command. */
const BATCH = { packs: 1000, bytes: 128 * 1024 } as const;

/**
 * Indexes a run of keys, unless it has to stop. Returns 0 if none was left, and null if the source awaits
 * `.slot-order`.
 */
export function* indexRun(
  source: GroupId,
  step: number,
  wanted: string,
  mustStop: () => boolean,
): BackgroundTask<number | null> {
  const [progress] = yield* askUntilAnswered<IndexProgress>(source, ".slot-begin", step, wanted);
  if (progress === null || progress === 0) return progress;
  const [id, lowest, unread] = progress;
  const packer = new Packer(slotNamed(binaryString(lowest)));
  let next = unread;
  let bytes = 0;
  do {
    if (mustStop()) return 1;
    const [page] = yield* paced(askUntilAnswered<ListedKeys>(source, ".slot-list", next));
    for (const key of keysOfPack(page[1])) packer.add(key);
    bytes += page[1].length;
    next = page[0];
  } while (next.length > 0 && bytes < RUN_BYTES);
  for (const packs of batchesOf(packer.finish()))
    yield* askUntilAnswered(source, ".slot-pack", id, unread, ...packs);
  yield* askUntilAnswered(source, ".slot-packed", id, unread, next);
  return 1;
}

/** Like `indexRun`, but every replica scans, at one place in the log. */
export function* indexPage(source: GroupId, step: number, wanted: string): BackgroundTask<number | null> {
  const [left] = yield* paced(askUntilAnswered<number | null>(source, ".slot-index", step, wanted));
  return left;
}

class Packer {
  readonly #lowest: number;
  readonly #open = new Map<number, { readonly writer: ByteWriter; keys: number }>();
  readonly #full: Uint8Array[] = [];

  constructor(lowest: number) {
    this.#lowest = lowest;
  }

  add(key: string): void {
    const slot = hashSlotOfText(key);
    if (slot < this.#lowest) return;
    let pack = this.#open.get(slot);
    if (pack === undefined) this.#open.set(slot, (pack = { writer: new ByteWriter(), keys: 0 }));
    pack.writer.binary(key);
    if (++pack.keys < PACK.keys && pack.writer.length < PACK.bytes) return;
    this.#full.push(pack.writer.finish());
    this.#open.delete(slot);
  }

  *finish(): Iterable<Uint8Array> {
    yield* this.#full;
    for (const { writer } of this.#open.values()) yield writer.finish();
  }
}

function* batchesOf(packs: Iterable<Uint8Array>): Iterable<readonly Uint8Array[]> {
  const batch: Uint8Array[] = [];
  let bytes = 0;
  for (const pack of packs) {
    bytes += pack.length;
    if (batch.push(pack) < BATCH.packs && bytes < BATCH.bytes) continue;
    yield batch.splice(0);
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}
