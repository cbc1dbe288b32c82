/** Converts between the application's keys and full keys, which carry the name of a non-default keyspace. */
import { encodeText, decodeText } from "../calls/utf8.ts";
import { invalidValue } from "../errors.ts";
import { nameText } from "../calls/name-text.ts";

/** The keyspace of keys without a prefix. */
const DEFAULT_KEYSPACE = "default";

export class Names {
  readonly keyspace: string;
  readonly #prefix: Uint8Array;

  constructor(keyspace: string) {
    this.keyspace = keyspace;
    this.#prefix = encodeText(keyspace === DEFAULT_KEYSPACE ? "" : `${keyspace}:`);
  }

  /**
   * Returns the full key, or full prefix. Throws `bad-request` for an invalid key, and `InvalidValueError` if
   * UTF-8 cannot encode it.
   */
  inside(key: string, what?: string): Uint8Array {
    const own = encodeText(nameText(key, what));
    const bytes = new Uint8Array(this.#prefix.length + own.length);
    bytes.set(this.#prefix);
    bytes.set(own, this.#prefix.length);
    return bytes;
  }

  /**
   * Returns the application's key. Throws `InvalidValueError` if another client wrote a key that is not
   * UTF-8.
   */
  outside(key: Uint8Array): string {
    try {
      return decodeText(key.subarray(this.#prefix.length));
    } catch {
      throw invalidValue("There is a key that is not UTF-8.");
    }
  }

  /** Like `outside`, for display: invalid UTF-8 is replaced. */
  similar(key: Uint8Array): string {
    return new TextDecoder().decode(key.subarray(this.#prefix.length));
  }
}
