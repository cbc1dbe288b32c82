/** Joins the pieces of large parts as they are committed (SPEC.md, S10). */
import { concat } from "../../../../core/encoding/pieces.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import type { Clock } from "../../../../core/world.ts";
import type { Entry, Summary } from "./messages.ts";
import type { Piece } from "./parts.ts";

/** The pieces of an origin that has died or given up are kept for so long. */
const KEPT_MS = 120_000;
/** A part counts as arriving for so long after a piece of it. */
const ARRIVING_MS = 2000;

interface Begun {
  /** Of the batch with the latest piece. */
  readonly life: number;
  readonly number: number;
  readonly at: Millis;
  /** The shard of the part, if that is known. */
  readonly group?: number | undefined;
  /** Null: this node lacks some. */
  readonly pieces: Uint8Array[] | null;
}

export class Assembly {
  readonly #clock: Pick<Clock, "now">;
  readonly #begun = new Map<number, Begun>();

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Whether a part is arriving that this node will not be able to deliver. */
  get expectsGap(): boolean {
    return this.#arriving().some(({ pieces }) => pieces === null);
  }

  isArrivingFrom(shard: number): boolean {
    return this.#arriving().some(({ group }) => group === shard);
  }

  /** Returns the encoded part after its last piece, unless one is missing. */
  add({ origin, life, number }: Entry, { shard, isFirst, isLast, bytes }: Piece): Uint8Array | null {
    const begun = this.#begun.get(origin);
    const follows = begun?.life === life && begun.number + 1 === number;
    const pieces = isFirst ? [] : follows ? begun.pieces : null;
    pieces?.push(bytes);
    if (isLast) this.#begun.delete(origin);
    else this.#begun.set(origin, { life, number, at: this.#clock.now(), group: shard?.group, pieces });
    return isLast && pieces !== null ? concat(pieces) : null;
  }

  /** The copy goes on from this summary, without the entries before it. */
  reset({ origins }: Summary): void {
    this.#begun.clear();
    for (const [origin, { life, number, isMidway }] of origins)
      if (isMidway) this.#begun.set(origin, { life, number, at: this.#clock.now(), pieces: null });
  }

  expire(): void {
    const now = this.#clock.now();
    for (const [origin, { at }] of this.#begun) if (now - at > KEPT_MS) this.#begun.delete(origin);
  }

  #arriving(): Begun[] {
    return [...this.#begun.values()].filter(({ at }) => this.#clock.now() - at < ARRIVING_MS);
  }
}
