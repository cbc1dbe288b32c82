/** Gzip compression of backup chunks. */
import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { MAX_CHUNK_BYTES } from "../chunks.ts";

const chunkSize = 128 * 1024;

export const compress = (chunk: Uint8Array): Promise<Buffer> =>
  promisify(gzip)(chunk, { level: 3, chunkSize });

export const decompress = (packed: Uint8Array): Promise<Buffer> =>
  promisify(gunzip)(packed, { maxOutputLength: MAX_CHUNK_BYTES, chunkSize });
