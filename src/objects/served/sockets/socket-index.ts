/**
 * The index by which servers find objects that owe an `onClose` and that nobody calls (../SPEC.md, "Sockets").
 * The object's own hash says whether an entry is still valid.
 */
import { SOCKETS_KEY } from "../../../api/objects/served.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { NOBODY, OwnedSet, ownerNumber } from "../../classes/owned-set.ts";
import { closeTask, type ObjectHost } from "../owner/tasks.ts";
import { CLOSE, type SocketConnection } from "../owner/socket-connection.ts";

const SEARCH_MS = 2_000;

const entryOf = (object: string, socket: string): string => `${socket}:${object}`;

export class SocketIndex {
  readonly #host: ObjectHost;
  /** Null for a class without `onClose`. */
  readonly #set: OwnedSet | null;
  readonly #owner: number;
  #searchAt: Millis = 0;

  constructor(host: ObjectHost) {
    this.#host = host;
    this.#set = host.definition.has("onClose") ? new OwnedSet(host.caller, host.names, SOCKETS_KEY) : null;
    this.#owner = ownerNumber(host.server);
  }

  add(object: string, connection: SocketConnection): void {
    if (this.#set === null) return;
    connection.indexing = this.#set
      .add(entryOf(object, connection.socket.id), this.#owner)
      .catch((error: unknown) => {
        this.#report(error);
        connection.drop(CLOSE.unavailable, "try later");
      })
      .finally(() => (connection.indexing = null));
  }

  /** Leaves the socket's `onClose` to whichever server owns the object. */
  abandon(object: string, { socket, indexing }: SocketConnection): void {
    Promise.resolve(indexing)
      .then(() => this.#set?.transfer(entryOf(object, socket.id), NOBODY))
      .catch((error: unknown) => this.#report(error));
  }

  remove(object: string, socket: string): void {
    this.#set?.remove(entryOf(object, socket)).catch((error: unknown) => this.#report(error));
  }

  tick(): void {
    const { clock } = this.#host.caller.driver;
    if (this.#set === null || clock.now() < this.#searchAt) return;
    this.#searchAt = Infinity;
    void this.#search(this.#set)
      .catch((error: unknown) => this.#report(error))
      .finally(() => (this.#searchAt = clock.now() + SEARCH_MS));
  }

  /** Every server reads the entries of servers that are gone, and keeps what the directory gives it. */
  async #search(set: OwnedSet): Promise<void> {
    const host = this.#host;
    const owners = (await set.owners()).filter((owner) => owner !== this.#owner);
    if (owners.length === 0) return;
    const { servers } = await host.directory.ask(directoryCalls.info());
    const alive = new Set(servers.map(({ name }) => ownerNumber(name)));
    for (const owner of owners.filter((each) => !alive.has(each))) {
      for (const entry of await set.membersOf(owner)) {
        const colon = entry.indexOf(":");
        host.take(entry.slice(colon + 1), closeTask(entry.slice(0, colon), null, host.time()));
      }
    }
  }

  #report(error: unknown): void {
    if (!isTransient(error)) this.#host.report(error);
  }
}
