/** The parser limits of one RESP client. */
import type { ParserLimits } from "./parser.ts";

/** As in Redis: enough to log in. */
const STRANGERS_BULK_BYTES = 16 * 1024;
const STRANGERS_COMMAND_BYTES = 64 * 1024;

/** The server's current limits, reduced until the client has logged in. */
export class ClientLimits implements ParserLimits {
  /** Whether the client still had to log in, as of the last read. */
  isStranger = true;
  readonly #server: ParserLimits;

  constructor(server: ParserLimits) {
    this.#server = server;
  }

  get maxBulkBytes(): number {
    const { maxBulkBytes } = this.#server;
    return this.isStranger ? Math.min(maxBulkBytes, STRANGERS_BULK_BYTES) : maxBulkBytes;
  }

  get maxCommandBytes(): number {
    const { maxCommandBytes } = this.#server;
    return this.isStranger ? Math.min(maxCommandBytes, STRANGERS_COMMAND_BYTES) : maxCommandBytes;
  }
}
