/** The error for a lock that could not be acquired. */
import { KvorumError } from "../../core/errors.ts";
import { heldBy, type Standing } from "../../api/types/lock/replies.ts";

/** Decodes bytes for display, replacing invalid UTF-8. */
export const readable = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** `locked` (definite): another owner holds the lock. */
export class LockedError extends KvorumError {
  /** The holder; of several, the oldest. */
  readonly holder: { readonly owner: string; readonly token: number };

  constructor(key: Uint8Array, { holder, holderToken, holders }: Standing) {
    const owner = readable(holder);
    const by = heldBy(JSON.stringify(owner), holderToken, holders);
    super("locked", `${JSON.stringify(readable(key))} is ${by}.`);
    this.holder = { owner, token: holderToken };
  }
}
