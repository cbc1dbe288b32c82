/** The parser limits of one RESP client. */
import type { ParserLimits } from "./parser.ts";

/** As in Redis: enough to log in. */
const UNAUTHENTICATED_BULK_BYTES = 16 * 1024;
const UNAUTHENTICATED_COMMAND_BYTES = 64 * 1024;

/** The server's current limits, reduced until the client has logged in. */
export class ClientLimits implements ParserLimits {
  /** Whether the client still had to log in, as of the last read. */
  needsLogin = true;
  readonly #server: ParserLimits;

  constructor(server: ParserLimits) {
    this.#server = server;
  }

  get maxBulkBytes(): number {
    const { maxBulkBytes } = this.#server;
    return this.needsLogin ? Math.min(maxBulkBytes, UNAUTHENTICATED_BULK_BYTES) : maxBulkBytes;
  }

  get maxCommandBytes(): number {
    const { maxCommandBytes } = this.#server;
    return this.needsLogin ? Math.min(maxCommandBytes, UNAUTHENTICATED_COMMAND_BYTES) : maxCommandBytes;
  }
}
