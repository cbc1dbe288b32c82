/** What the hash of an object says of its sockets (../SPEC.md, "Sockets"). */
import { bytesOfText, textOf } from "../../../api/objects/messages.ts";
import type { Fields } from "../base/fields.ts";
import type { ObjectSocket } from "../base/socket.ts";

/** Holds the mark. A socket's field is this with its id. */
export const SOCKET_FIELD = "w";

/** Whoever may read the keyspace or its backups must not get the visitors' logins. */
const UNSTORED_HEADER = /cookie|auth|token|secret|session|jwt|assertion|api-?key|^sec-/i;
/** Browsers cannot set the headers of a WebSocket, so their tokens are usually in the query. */
const UNSTORED_VALUE =
  /([?&](?:[^?&=]*(?:token|secret|jwt|password|api[-_]?key)|auth|authorization)=)[^&]*/gi;

const ignore = (): void => undefined;

export class StoredSockets {
  /** Names the last task that had to do with sockets, as of the load. */
  readonly mark: string | null = null;
  /** The requests of the sockets that are owed an `onClose`, by id. */
  readonly #requests = new Map<string, string>();

  constructor(stored: Iterable<readonly [string, Uint8Array]> = []) {
    for (const [field, value] of stored) {
      if (field === SOCKET_FIELD) this.mark = textOf(value);
      else if (field.startsWith(SOCKET_FIELD)) this.#requests.set(field.slice(1), textOf(value));
    }
  }

  get size(): number {
    return this.#requests.size;
  }

  ids(): readonly string[] {
    return [...this.#requests.keys()];
  }

  /** The socket for the `onClose` of a connection that another owner had. */
  closed(id: string): ObjectSocket | null {
    const request = this.#requests.get(id);
    if (request === undefined) return null;
    const { url, headers } = JSON.parse(request) as ObjectSocket;
    return Object.freeze({ id, url, headers, send: ignore, close: ignore });
  }

  add({ id, url, headers }: ObjectSocket, fields: Fields): void {
    const kept = Object.entries(headers ?? {}).filter(([name]) => !UNSTORED_HEADER.test(name));
    const request = JSON.stringify({
      url: url.replace(UNSTORED_VALUE, "$1"),
      headers: Object.fromEntries(kept),
    });
    this.#requests.set(id, request);
    fields.set(SOCKET_FIELD + id, bytesOfText(request));
  }

  remove(id: string, fields: Fields): void {
    if (this.#requests.delete(id)) fields.set(SOCKET_FIELD + id, null);
  }
}
