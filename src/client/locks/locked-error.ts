import { KvorumError } from "../../core/errors.ts";
import { heldBy, type Standing } from "../../data/types/lock/replies.ts";

/** For people to read: what is not UTF-8 is replaced. */
export const readable = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** `locked`: definite. */
export class LockedError extends KvorumError {
  /** Of several, the one who has held it longest. */
  readonly holder: { readonly owner: string; readonly token: number };

  constructor(key: Uint8Array, { holder, holderToken, holders }: Standing) {
    const owner = readable(holder);
    const by = heldBy(JSON.stringify(owner), holderToken, holders);
    super("locked", `${JSON.stringify(readable(key))} is ${by}.`);
    this.holder = { owner, token: holderToken };
  }
}
