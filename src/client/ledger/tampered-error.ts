/** The error for a ledger that fails verification. */
import { KvorumError } from "../../core/errors.ts";

/** `tampered`: a ledger from the server contradicts its own hashes or the client's trusted head. */
export class TamperedError extends KvorumError {
  /** The first inconsistent entry; null if only heads contradict each other. */
  readonly index: number | null;
  readonly #appended: boolean;

  constructor(detail: string, index: number | null, appended = false) {
    super("tampered", detail);
    this.index = index;
    this.#appended = appended;
  }

  /** False if an append threw it, since the server had acknowledged the write. */
  override get definite(): boolean {
    return !this.#appended;
  }
}
