/** The records of a shard that has a size limit: every write passes through here, and is counted. */
import type { RecordWriter } from "../../../core/records.ts";
import { type Header, isElementSpace } from "../../engine/records/header.ts";
import { ShardSize } from "../../engine/limits/shard-size.ts";
import type { ShardState } from "../../engine/state/shard-state.ts";

export class CountedRecords implements RecordWriter {
  readonly #records: RecordWriter;
  readonly #shard: ShardState;

  constructor(records: RecordWriter, shard: ShardState) {
    this.#records = records;
    this.#shard = shard;
  }

  get(space: string, id: string): Uint8Array | undefined {
    return this.#records.get(space, id);
  }

  firstByte(space: string, id: string): number {
    return this.#records.firstByte(space, id);
  }

  put(space: string, id: string, value: Uint8Array): void {
    this.#count(space, id, value);
    this.#records.put(space, id, value);
  }

  delete(space: string, id: string): void {
    this.#count(space, id, undefined);
    this.#records.delete(space, id);
  }

  drop(space: string): void {
    if (isElementSpace(space)) this.#size()?.onDrop(this.#records, space);
    this.#records.drop(space);
  }

  /** Ends an operation. */
  settle(): void {
    this.#size()?.settle(this.#records);
  }

  #count(space: string, id: string, value: Uint8Array | undefined): void {
    if (space === this.#shard.keySpace) this.#countHeader(id, value);
    else if (isElementSpace(space)) this.#size()?.onElement(this.#records, space, id, value);
  }

  #countHeader(key: string, header: Header | undefined): void {
    const { bound, keySpace, uses, version } = this.#shard;
    const old = this.#records.get(keySpace, key);
    this.#size()?.onHeader(this.#records, key, old, header);
    if (header === undefined) uses.forget(key);
    else if (bound!.mayEvict(key, header)) bound!.lastCandidate = version;
    if (header !== undefined && old !== undefined && bound!.tracksUses)
      this.#shard.noteUse(key, this.#shard.logTime);
  }

  /** Starts anew if the shard has been flushed. */
  #size(): ShardSize | null {
    const { bound, epoch, version } = this.#shard;
    const { size } = bound!;
    if (size === null || size.epoch === epoch) return size;
    this.#records.drop(size.space);
    bound!.size = new ShardSize(version, epoch, true);
    bound!.size.peak = size.peak;
    return bound!.size;
  }
}
