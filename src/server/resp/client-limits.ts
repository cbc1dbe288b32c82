import type { ParserLimits } from "./parser.ts";

/** As in Redis: enough to log in. */
const STRANGERS_BULK_BYTES = 16 * 1024;
const STRANGERS_COMMAND_BYTES = 64 * 1024;

/** The server's limits as they are now, and lower ones until the client has logged in. */
export class ClientLimits implements ParserLimits {
  /** The client has not logged in, as of what was read last, and has to. */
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
