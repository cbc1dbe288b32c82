/** A server as the owner of documents: the directory says which ones it has, and when to let them go. */
import { NotMineError } from "kvorum/client";
import type { WebSocket } from "ws";
import { StoredDocument, TooLargeError } from "./document.ts";
import { AWARENESS, HELLO, TOO_LARGE, TRY_AGAIN, UPDATE } from "./protocol.ts";
import { Room } from "./room.ts";
import type { Store } from "./store.ts";

export async function ownDocuments(store: Store, name: string, url: string) {
  const rooms = new Map<string, Room>();
  const log = (error: unknown): void => console.error(`${name}: ${String(error)}`);
  const serving = await store.owners.serve(
    { name, url, ttl: 3000, idle: 60_000 },
    {
      // Whatever was saved is in the store, so there is no state to hand over.
      async acquired(key, _state, { fence, signal }) {
        const document = new StoredDocument(store, key, fence);
        await document.load();
        if (!signal.aborted) rooms.set(key, new Room(document));
      },
      released(key) {
        rooms.get(key)?.close();
        rooms.delete(key);
      },
      error: log,
    },
  );

  /** `handle` waits for a document that is arriving, and a drain waits for `handle`. */
  const receive = (key: string, tab: WebSocket, bytes: Buffer): Promise<void> =>
    serving.handle(key, async ({ token }) => {
      if (tab.readyState !== tab.OPEN) return;
      const [room, body] = [rooms.get(key)!, bytes.subarray(1)];
      switch (bytes[0]) {
        case HELLO:
          tab.once("close", serving.pin(key));
          return room.join(tab, body, { owner: name, token });
        case AWARENESS:
          return room.moveCursor(tab, body);
        case UPDATE:
          return room.edit(tab, body).catch((error: unknown) => {
            refuse(tab, error);
            // Ends the fence, so the write cannot arrive later. The next owner starts from what is stored.
            serving.forget(key);
          });
        default:
          throw new Error(`A message of the unknown kind ${bytes[0]}.`);
      }
    });

  function refuse(tab: WebSocket, error: unknown): void {
    if (!(error instanceof NotMineError)) log(error);
    tab.close(error instanceof TooLargeError ? TOO_LARGE : TRY_AGAIN);
  }

  return {
    accept(key: string, tab: WebSocket): void {
      const fail = (error: unknown): void => refuse(tab, error);
      tab.on("error", fail).on("message", (bytes: Buffer) => void receive(key, tab, bytes).catch(fail));
    },
    drain: () => serving.drain(),
  };
}
