/**
 * A digest of a backup's content. It excludes all that a restore changes: shards, versions, collection ids
 * and dots.
 */
import { createHash } from "node:crypto";
import { ByteWriter } from "../../core/bytes.ts";
import {
  endOfKey,
  expireAt,
  firstDeadline,
  isCollection,
  withExpiry,
  withNewCollectionId,
} from "../../data/engine/records/header.ts";
import { shownItem } from "../../data/merging/restoring.ts";
import { decodeChunk } from "./chunks.ts";
import type { SavedKeyspace } from "./repository/manifest.ts";
import type { Repository } from "./repository/repository.ts";
import { keyPrefixOf } from "./selection.ts";

export interface Digest {
  readonly keys: number;
  /** The sum of the hashes of all keys, which is independent of their order. */
  readonly sum: bigint;
}

/**
 * Computes the digest, leaving out keys that have expired by `now`. A hash with expired fields is added to
 * `shrunk`. Keys in there count by their names only, because a restored cluster removes such fields.
 */
export async function digestOf(
  repository: Repository,
  { spec, shards }: SavedKeyspace,
  now: number,
  shrunk = new Set<string>(),
): Promise<Digest> {
  const { name, conflicts } = spec;
  const lives = (expiry: number): boolean => expiry === 0 || expiry > now;
  const writer = new ByteWriter(1024, { slabs: true });
  const digest = { keys: 0, sum: 0n };
  let hash = createHash("sha256");
  let hasItems = false;
  for await (const chunk of repository.getAll(shards.flat())) {
    for (const { key, elements, header } of decodeChunk(chunk)) {
      for (const element of elements) {
        const {
          value,
          expiry,
          siblings = [],
        } = conflicts === null
          ? { value: element.value, expiry: 0, siblings: [] }
          : shownItem({ conflicts }, element);
        if (!lives(expiry)) continue;
        hasItems = true;
        writer.binary(element.id);
        writer.bytes(value);
        writer.varint(expiry);
        for (const sibling of siblings) writer.bytes(sibling.value);
      }
      if (header !== null) writer.binary(key.slice(keyPrefixOf(name).length));
      if (header !== null && conflicts === null)
        writer.bytes(
          isCollection(header) ? withNewCollectionId(header, 0) : withExpiry(header, 0, expireAt(header)),
        );
      hash.update(writer.finish());
      if (header === null) continue;
      if (conflicts === null ? lives(endOfKey(header)) : hasItems) {
        const own = key.slice(keyPrefixOf(name).length);
        if (conflicts === null && !lives(firstDeadline(header))) shrunk.add(own);
        if (shrunk.has(own)) hash = createHash("sha256").update(own);
        digest.keys++;
        digest.sum += BigInt(`0x${hash.digest("hex")}`);
      }
      hash = createHash("sha256");
      hasItems = false;
    }
  }
  return digest;
}
