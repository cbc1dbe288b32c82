/** Foresees what a key would lose on its way to a target, so that the copy can be refused before it begins. */
import type { StreamValue } from "../../../data/types/value.ts";
import type { Piece } from "./items.ts";
import { NameSet } from "./name-set.ts";
import type { Server } from "./server.ts";
import { dumpFor } from "./writing.ts";

/** For one pass over a source. */
export class Losses {
  readonly #target: Server;
  /** Of the stream whose pieces are passing. */
  #ids: NameSet | null = null;

  constructor(target: Server) {
    this.#target = target;
  }

  /** Null if the piece arrives whole. Takes the pieces of a key in their order. */
  of(piece: Piece): string | null {
    const { value, without, offset } = piece;
    if (without !== undefined || value.type !== "stream") return without ?? null;
    if (value.hasProducers === true) return "the ids that XADD IDMP remembers";
    if (offset === 0) this.#ids = new NameSet();
    for (const { id } of value.entries) this.#ids!.add(String(id));
    // A dump can carry such ids, but no command.
    return this.#awaitsDeleted(value) && dumpFor(this.#target, piece) === null
      ? "the pending ids of deleted entries"
      : null;
  }

  /** An id beyond the last one was added while the stream was read. */
  #awaitsDeleted({ groups, lastId }: StreamValue): boolean {
    return groups
      .flatMap(({ consumers, released }) => [released, ...consumers.map(({ pending }) => pending)])
      .some((all) => all.some(({ id }) => id <= lastId && !this.#ids!.has(String(id))));
  }
}
