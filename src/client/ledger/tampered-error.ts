import { KvorumError } from "../../core/errors.ts";

/** `tampered`: what the server shows of a ledger does not fit its hashes, or the head that the client trusts. */
export class TamperedError extends KvorumError {
  /** The first entry that does not fit; null where only heads contradict each other. */
  readonly index: number | null;
  readonly #appended: boolean;

  constructor(detail: string, index: number | null, appended = false) {
    super("tampered", detail);
    this.index = index;
    this.#appended = appended;
  }

  /** False from an append: the server had acknowledged it. */
  override get definite(): boolean {
    return !this.#appended;
  }
}
