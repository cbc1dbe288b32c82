/**
 * One backup as a stream of bytes.
 *
 *     "kvorum backup 1\n" | (length u32 | SHA-256 | compressed chunk)* | length u32 | 32 zeros | manifest
 */
import { MAX_CHUNK_BYTES } from "../chunks.ts";
import { compress } from "./compression.ts";
import { BackupError, damaged } from "../errors.ts";
import { decodeManifest, encodeManifest } from "./manifest.ts";
import type { Repository, Sink } from "./repository.ts";

const NAME = "kvorum backup ";
const MAGIC = `${NAME}1\n`;
const HEAD_BYTES = 36;
const MANIFEST = "0".repeat(64);
const MAX_MANIFEST_BYTES = 512 * 1024 * 1024;

export function streamSink(write: (bytes: Uint8Array) => Promise<void>): Sink {
  const sent = new Set<string>();
  const opening = [Buffer.from(MAGIC)];
  const frame = async (hash: string, body: Buffer): Promise<number> => {
    const head = Buffer.alloc(HEAD_BYTES);
    head.write(hash, head.writeUInt32BE(body.length), "hex");
    await write(Buffer.concat([...opening.splice(0), head, body]));
    return body.length;
  };
  return {
    async put(hash, chunk) {
      if (sent.has(hash)) return 0;
      sent.add(hash);
      return frame(hash, await compress(chunk));
    },
    commit: async (manifest) => void (await frame(MANIFEST, encodeManifest(manifest))),
  };
}

/** Stores the whole stream before any of it is used, since only its end shows whether it is complete. */
export async function unpackStream(
  input: AsyncIterable<Buffer>,
  name: string,
  into: Repository,
): Promise<void> {
  const source = input[Symbol.asyncIterator]();
  let rest: Buffer = Buffer.alloc(0);
  const upTo = async (length: number): Promise<Buffer> => {
    const parts = [rest];
    for (let have = rest.length; have < length; have += parts.at(-1)!.length) {
      const next = await source.next();
      if (next.done === true) break;
      parts.push(next.value);
    }
    const all = parts.length === 1 ? rest : Buffer.concat(parts);
    rest = all.subarray(length);
    return all.subarray(0, length);
  };
  const exactly = async (length: number): Promise<Buffer> => {
    const bytes = await upTo(length);
    if (bytes.length < length) throw damaged(`${name} ends before its manifest does`);
    return bytes;
  };

  const magic = (await upTo(MAGIC.length)).toString("latin1");
  if (magic === "")
    throw new BackupError(`${name} is empty, and not a Kvorum backup`, "Check the command that wrote it.");
  if (!MAGIC.startsWith(magic))
    throw magic.startsWith(NAME)
      ? new BackupError(
          `${name} has a newer format`,
          "Use the version of Kvorum that made it, or a later one.",
        )
      : new BackupError(
          `${name} is not a Kvorum backup`,
          "Decrypt or unpack it first. RDB and JSON Lines are for `kvorum import`.",
        );
  for (;;) {
    const head = await exactly(HEAD_BYTES);
    const [length, hash] = [head.readUInt32BE(), head.toString("hex", 4)];
    if (length > (hash === MANIFEST ? MAX_MANIFEST_BYTES : 2 * MAX_CHUNK_BYTES))
      throw damaged(`${name} has a frame of ${length} bytes`);
    const body = await exactly(length);
    if (hash === MANIFEST) {
      if ((await upTo(1)).length > 0) throw damaged(`${name} goes on after its manifest`);
      return into.commit(decodeManifest(body, `the manifest of ${name}`));
    }
    await into.putPacked(hash, body);
  }
}
