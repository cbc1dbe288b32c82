/** What the uncommitted entries of a reign ask for, in runs of entries that ask for the same. */
import type { Ack, LogIndex } from "../../core/machine.ts";

/** Up to where the log is durable at so many. */
export type Durable = Readonly<Record<Ack, LogIndex>>;

export class Asked {
  readonly #runs: { readonly ack: Ack; last: LogIndex }[] = [];

  add(index: LogIndex, ack: Ack): void {
    const last = this.#runs.at(-1);
    if (last?.ack === ack) last.last = index;
    else this.#runs.push({ ack, last: index });
  }

  /** Up to here every entry has what it asks for; 0 if the first one does not. */
  satisfied(durable: Durable): LogIndex {
    let index = 0;
    for (const { ack, last } of this.#runs) {
      const reached = Math.min(last, durable[ack]);
      if (reached <= index) break;
      index = reached;
      if (reached < last) break;
    }
    return index;
  }

  /** Nobody asks any more for what is committed. */
  committed(index: LogIndex): void {
    while (this.#runs.length > 0 && this.#runs[0]!.last <= index) this.#runs.shift();
  }
}
