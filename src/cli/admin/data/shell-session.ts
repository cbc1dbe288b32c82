/**
 * The shell's connection, which is replaced when it is lost. A new one is in database 0 and in no transaction, so
 * commands that were meant for another database, or for a transaction, must not run on it.
 */
import { Failure, type Reply } from "../../../core/reply.ts";
import type { Address } from "../../../core/world.ts";
import { connectFirst } from "../../shared/remote/resp-client.ts";
import type { RespConnection } from "../../shared/remote/resp-connection.ts";

export class ShellSession {
  connection: RespConnection;
  /** Between MULTI and its EXEC or DISCARD. */
  isInMulti = false;
  readonly #addresses: readonly Address[];
  #isWatching = false;
  /** Whether another database than 0 was ever asked for. */
  #hasSelected = false;
  #hasLostDatabase = false;
  #hasLostTransaction = false;

  constructor(connection: RespConnection, addresses: readonly Address[]) {
    this.connection = connection;
    this.#addresses = addresses;
  }

  /** `name`: the first of `args`, in lower case. */
  async send(name: string, args: readonly Uint8Array[]): Promise<Reply> {
    this.#hasSelected ||= name === "select" && Buffer.from(args[1] ?? []).toString() !== "0";
    if (!this.connection.open) {
      this.connection = await connectFirst(this.#addresses);
      this.#hasLostDatabase = this.#hasSelected;
      this.#hasLostTransaction = this.isInMulti || this.#isWatching;
    }
    const isLost = this.#hasLostTransaction;
    if (["exec", "discard", "reset"].includes(name) && (this.isInMulti || isLost))
      this.isInMulti = this.#isWatching = this.#hasLostTransaction = false;
    if (isLost)
      return new Failure(
        `ERR The connection was lost, and with it the transaction.${this.#hasLostTransaction ? " End it with DISCARD." : ""}`,
      );
    if (this.#hasLostDatabase && name !== "select")
      return new Failure("ERR The connection was lost, and with it the database. Send SELECT again.");
    // Set before the reply, which may be lost with the connection.
    const before = [this.isInMulti, this.#isWatching] as const;
    this.isInMulti ||= name === "multi";
    this.#isWatching = name === "watch" || (this.#isWatching && (name !== "unwatch" || this.isInMulti));
    const reply = await this.connection.call(args);
    if (reply instanceof Failure) [this.isInMulti, this.#isWatching] = before;
    else this.#hasLostDatabase = false;
    return reply;
  }
}
