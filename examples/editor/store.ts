/** What is in Kvorum: a list of Yjs updates for each document, and the directory of their owners. */
import { bytes, connect, type Fence, list } from "kvorum/client";
import { START_MS } from "../web/run.ts";

/** The tag puts a document in the directory's shard, where a fenced write is a single log entry. */
const keyOf = (name: string): string => `{owners}:${name}`;

export async function openStore(url: string) {
  const keyspaces = { documents: list({ codec: bytes(), shards: 1 }) };
  const db = await connect(url, { keyspaces, ensure: true, openTimeout: START_MS });
  return {
    owners: db.directory("documents:{owners}"),
    load: (name: string) => db.documents.range(keyOf(name)),
    append: (name: string, update: Uint8Array, fence: Fence) =>
      db.documents.push(keyOf(name), update, { fence }),
    replace: (name: string, snapshot: Uint8Array, fence: Fence) =>
      db.transaction(
        (tx) => {
          tx.documents.clear(keyOf(name));
          tx.documents.push(keyOf(name), snapshot);
        },
        { fence },
      ),
    close: () => db.close(),
  };
}

export type Store = Awaited<ReturnType<typeof openStore>>;
