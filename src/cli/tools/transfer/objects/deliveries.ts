/**
 * Finds the objects that run messages during an export. Their senders are read at other moments, so the file may have
 * such a message twice, as waiting and as run, or not at all.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { KEPT_FIELD } from "../../../../api/objects/served.ts";
import { CodecError } from "../../../../core/bytes.ts";
import { LINGER_MS } from "../../../../objects/served/messaging/channel-sender.ts";
import { listOf, textOf } from "../link.ts";
import type { Server } from "../server.ts";
import { type Address, addressOf, keysOf } from "./address.ts";
import { INBOX, type ObjectReader } from "./reader.ts";
import { serversOf } from "./servers.ts";

export type Scan = () => AsyncIterable<readonly string[]>;

/** Returns the function that names those which have run a message since. */
export async function watchDeliveries(
  server: Server,
  reader: ObjectReader,
  scan: Scan,
): Promise<() => Promise<Address[]>> {
  let isServed = false;
  for (const name of server.keyspaces.keys())
    isServed ||= (await serversOf(server.link, name === "default" ? "" : `${name}:`)).since < Infinity;
  if (!isServed) return async () => [];
  const { inboxes: before, open } = await readInboxes(server, reader, scan());
  if (open.length > 0) {
    // The end of an idle channel would look like a delivery.
    await sleep(2 * LINGER_MS);
    for (const [key, inbox] of (await readInboxes(server, reader, [open])).inboxes) before.set(key, inbox);
  }
  return async () => {
    const { inboxes } = await readInboxes(server, reader, scan());
    return [...inboxes].flatMap(([key, inbox]) => (before.get(key) === inbox ? [] : addressOf(key)!));
  };
}

/** By key, of the objects that have ever run a message. Those in `open` may have a channel from a sender. */
async function readInboxes({ link }: Server, reader: ObjectReader, batches: ReturnType<Scan> | string[][]) {
  const inboxes = new Map<string, string>();
  const open: string[] = [];
  for await (const keys of batches) {
    const addresses = keys.flatMap((key) => addressOf(key) ?? []);
    const replies = await link.each(
      addresses.map((each) => ["HMGET", keysOf(each)[0], INBOX.from, KEPT_FIELD]),
    );
    for (const [at, address] of addresses.entries()) {
      const [[key], [horizon, kept]] = [keysOf(address), listOf(replies[at])];
      try {
        const inbox = kept || address.type === "replicated" ? await reader.inbox(address) : textOf(horizon);
        if (inbox !== "") inboxes.set(key, inbox);
        if (inbox !== textOf(horizon)) open.push(key);
      } catch (error) {
        // The export names what it cannot read as an object.
        if (!(error instanceof CodecError)) throw error;
      }
    }
  }
  return { inboxes, open };
}
