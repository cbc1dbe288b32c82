/** The tabs that have one document open, at its owner. */
import type { WebSocket } from "ws";
import {
  applyAwarenessUpdate,
  Awareness,
  encodeAwarenessUpdate,
  removeAwarenessStates,
} from "y-protocols/awareness";
import * as Y from "yjs";
import type { StoredDocument } from "./document.ts";
import { AWARENESS, HELLO, message, SAVED, TRY_AGAIN, UPDATE, type Welcome } from "./protocol.ts";

type Changes = Record<"added" | "updated" | "removed", number[]>;

export class Room {
  readonly #document: StoredDocument;
  readonly #awareness = new Awareness(new Y.Doc());
  /** Each with the Yjs client whose cursor leaves with it. */
  readonly #tabs = new Map<WebSocket, number[]>();

  constructor(document: StoredDocument) {
    this.#document = document;
    this.#awareness.setLocalState(null);
    this.#awareness.on("update", ({ added, updated, removed }: Changes, tab: WebSocket) => {
      if (this.#tabs.has(tab)) this.#tabs.set(tab, [...added, ...updated]);
      this.#broadcast(this.#cursors([...added, ...updated, ...removed]), tab);
    });
  }

  async join(tab: WebSocket, stateVector: Uint8Array, welcome: Welcome): Promise<void> {
    this.#tabs.set(tab, []);
    tab.once("close", () => {
      removeAwarenessStates(this.#awareness, this.#tabs.get(tab) ?? [], tab);
      this.#tabs.delete(tab);
    });
    tab.send(message(UPDATE, await this.#document.since(stateVector)));
    tab.send(this.#cursors([...this.#awareness.getStates().keys()]));
    tab.send(message(HELLO, Buffer.from(JSON.stringify(welcome))));
  }

  async edit(tab: WebSocket, update: Uint8Array): Promise<void> {
    await this.#document.save(update);
    tab.send(message(SAVED));
    this.#broadcast(message(UPDATE, update), tab);
  }

  moveCursor(tab: WebSocket, update: Uint8Array): void {
    applyAwarenessUpdate(this.#awareness, update, tab);
  }

  /** The tabs connect again, and so reach the next owner. */
  close(): void {
    for (const tab of this.#tabs.keys()) tab.close(TRY_AGAIN);
    this.#awareness.destroy();
  }

  #cursors(clients: number[]): Uint8Array {
    return message(AWARENESS, encodeAwarenessUpdate(this.#awareness, clients));
  }

  #broadcast(bytes: Uint8Array, from: WebSocket): void {
    for (const tab of this.#tabs.keys()) if (tab !== from) tab.send(bytes);
  }
}
