/** `Kvorum-Fence: keyspace/lock=token, …`: a write is done only while these tokens hold their locks. */
import { problem } from "../problems.ts";
import { type Incoming, keyIn, refuseMerging } from "./route.ts";

interface Fence {
  /** As the shards know it. */
  readonly key: Uint8Array;
  readonly token: string;
}

const FENCE = /^([^/\s]{1,63})\/(.*)=(\d{1,16})$/;

export function fencesOf(incoming: Incoming): readonly Fence[] {
  const header = incoming.headers["kvorum-fence"];
  if (header === undefined) return [];
  refuseMerging(incoming.keyspace);
  return String(header)
    .split(",")
    .map((text) => {
      const [, keyspace, name, token] = FENCE.exec(text.trim()) ?? [];
      if (keyspace === undefined || name === undefined || token === undefined)
        throw problem(
          "bad-request",
          "Malformed: Kvorum-Fence: expected keyspace/lock=token, such as default/report=42.",
        );
      return { key: keyIn(incoming, { keyspace, key: percentDecoded(name) }), token };
    });
}

/** Headers come as one char for each byte, so UTF-8 that was sent without escapes is right as well. */
const percentDecoded = (text: string): Uint8Array =>
  Buffer.from(
    text.replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))),
    "latin1",
  );
