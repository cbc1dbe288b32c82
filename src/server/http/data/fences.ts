/** A write with fences is done only while their tokens hold their locks. */
import { z } from "zod";
import { problem } from "../problems.ts";
import { bytes } from "../../schemas/fields.ts";
import { type Incoming, refuseUnordered } from "./route.ts";

export const fence = z.strictObject({ key: bytes, token: z.int().min(1) }).meta({
  description:
    "As acquiring a lock answers it: the lock's whole key, with its keyspace's prefix, and the token.",
});

export interface Fence {
  readonly key: Uint8Array;
  readonly token: number;
}

/**
 * The fences in the header `Kvorum-Fence: key=token, …` and in the body. Throws unless the caller may read
 * their locks.
 */
export function fencesOf(incoming: Incoming, inBody: Fence | undefined): readonly Fence[] {
  const fences = incoming.headers["kvorum-fence"]?.toString().split(",").map(parseFence) ?? [];
  if (inBody !== undefined) fences.push(inBody);
  for (const { key } of fences) {
    const keyspace = incoming.node.keyspaceSpec(key, 0)!;
    incoming.demand(keyspace.name, "read");
    refuseUnordered(keyspace);
    refuseUnordered(incoming.keyspace);
  }
  return fences;
}

function parseFence(text: string): Fence {
  const [, key, token] = /^(.*)=(\d{1,16})$/.exec(text.trim()) ?? [];
  if (key === undefined)
    throw problem("bad-request", "Malformed: Kvorum-Fence: expected key=token, such as locks:report=42.");
  return { key: percentDecoded(key), token: Number(token) };
}

/** Headers come as one char for each byte, so UTF-8 that was sent without escapes is right as well. */
const percentDecoded = (text: string): Uint8Array =>
  Buffer.from(
    text.replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))),
    "latin1",
  );
