/**
 * Backups below a prefix of an S3 bucket. Every file is an object, and durable once it is written.
 *
 * - Requests. A backup makes two `HEAD` requests per chunk, and uploads the new chunks. It downloads a chunk
 *   before reusing it only if its ETag does not prove it unchanged, as under SSE-KMS or after a copy. `--follow`
 *   writes an object at every moment, 86,400 a day, unless you raise `--resolution`. A restore downloads its
 *   chunks twice, first to verify them.
 * - Object Lock works: every upload has a checksum, and pruning leaves the locked versions. A lock rule of R2 must
 *   cover only `manifests/`, `chunks/` and `changes/`, and makes pruning fail until it has run out.
 */
import { createHash } from "node:crypto";
import { unlessUnavailable } from "../errors.ts";
import { BucketLock } from "./bucket-lock.ts";
import { appendInPieces } from "./growing-file.ts";
import { ageOf, type Answer, elementsOf, errorField, textOf, xmlOf } from "./s3-answers.ts";
import { type Retrying, S3Client, type S3Request } from "./s3-client.ts";
import type { S3Settings } from "./s3-settings.ts";
import type { Appender, ByteRange, Entry, LockedWork, Storage } from "./storage.ts";

/** A larger file is uploaded in parts, so that a failure repeats only one of them. */
const PART_BYTES = 8 * 1024 * 1024;
const RECEIPT = "x-amz-meta-kvorum-receipt";

const md5 = (bytes: Uint8Array): Buffer => createHash("md5").update(bytes).digest();

/**
 * Metadata that ties an object's name to the ETag that its content should get. If the ETag that the server
 * reports gives the same receipt, nobody has replaced the object. Where ETags are not MD5 sums, as under
 * SSE-KMS, receipts never match.
 */
const receiptOf = (name: string, etag: string): string =>
  createHash("sha256")
    .update(`${name} ${etag.replaceAll('"', "")}`)
    .digest("hex");

export class Bucket implements Storage {
  readonly place: string;
  readonly width = 16;
  readonly #client: S3Client;
  readonly #lock: BucketLock;
  /** Ends `check` and `namesIn`, which may run for all chunks. The rest still works, to clean up. */
  readonly #signal: AbortSignal;

  constructor(settings: S3Settings, session: Retrying & { warn(text: string): void }) {
    this.#client = new S3Client(settings, session);
    this.#lock = new BucketLock(this.#client, (text) => session.warn(text));
    this.#signal = session.signal;
    this.place = this.#client.placeOf(null);
  }

  placeOf(name: string): string {
    return this.#client.placeOf(name);
  }

  async read(name: string, range?: ByteRange): Promise<Buffer | null> {
    const { status, body } = await this.#client.send({
      method: "GET",
      name,
      expected: ["NoSuchKey", 416],
      ...(range && { headers: { range: `bytes=${range.offset}-${range.offset + range.length - 1}` } }),
    });
    if (status === 416) return Buffer.alloc(0);
    if (status >= 300) return null;
    // A server may ignore the range.
    return range === undefined || status === 206
      ? body
      : body.subarray(range.offset, range.offset + range.length);
  }

  async check(name: string): Promise<"missing" | "present" | "intact"> {
    this.#signal.throwIfAborted();
    const { status, headers } = await this.#head(name);
    if (status === 404) return "missing";
    return headers[RECEIPT] === receiptOf(name, headers.etag ?? "") ? "intact" : "present";
  }

  async *namesIn(folder: string): AsyncGenerator<string> {
    for await (const { name } of this.#list(`${folder}/`, {})) {
      this.#signal.throwIfAborted();
      yield name;
    }
  }

  async entries(prefix: string, pattern: RegExp): Promise<Entry[]> {
    const entries: Entry[] = [];
    for await (const entry of this.#list(prefix, { delimiter: "/" }))
      if (pattern.test(entry.name)) entries.push(entry);
    return entries;
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    if (bytes.length > PART_BYTES) return this.#writeInParts(name, bytes);
    const sum = md5(bytes);
    // Buckets with Object Lock insist on Content-MD5.
    const headers = {
      "content-md5": sum.toString("base64"),
      [RECEIPT]: receiptOf(name, sum.toString("hex")),
    };
    await this.#change({ method: "PUT", name, headers, body: bytes });
  }

  touch(name: string): Promise<void> {
    return this.write(name, new Uint8Array(0));
  }

  beginAppending(name: string): Promise<Appender> {
    return appendInPieces(this, name);
  }

  async remove(name: string): Promise<void> {
    await this.#change({ method: "DELETE", name, expected: ["NoSuchKey"] });
  }

  async sync(): Promise<void> {}

  /** Aborts uploads in parts, where the server and the credentials allow it. Any beyond a page wait. */
  async removeUnfinished(folder: string): Promise<void> {
    const expected = [403, 404, 501];
    const query = { uploads: "", prefix: this.#client.keyOf(`${folder}/`) };
    const answer = await this.#client.send({ method: "GET", name: null, query, expected });
    for (const upload of elementsOf(xmlOf(answer), "ListMultipartUploadsResult", "Upload")) {
      const [key = "", uploadId] = [textOf(upload, "Key"), textOf(upload, "UploadId")];
      if (key.startsWith(query.prefix) && uploadId !== undefined)
        await this.#change({ method: "DELETE", name: this.#nameOf(key), query: { uploadId }, expected });
    }
  }

  withLock<T>(work: LockedWork<T>): Promise<T> {
    return this.#lock.hold(work);
  }

  #change(request: S3Request): Promise<Answer> {
    return this.#client.send({ ...request, guard: this.#lock.guard });
  }

  #head(name: string): Promise<Answer> {
    return this.#client.send({ method: "HEAD", name, expected: [404] });
  }

  #nameOf(key: string): string {
    return key.slice(this.#client.keyOf("").length);
  }

  /** Anything but a whole listing is an error: the chunks of an overlooked manifest would be pruned. */
  async *#list(start: string, more: Readonly<Record<string, string>>): AsyncGenerator<Entry> {
    const prefix = this.#client.keyOf(start);
    for (let token = ""; ;) {
      const query = {
        "list-type": "2",
        prefix,
        ...more,
        ...(token !== "" && { "continuation-token": token }),
      };
      const request = { method: "GET", name: null, query } as const;
      const answer = await this.#client.send(request);
      const invalid = (): Error => this.#client.failure(request, "the answer is not a listing of S3");
      const [page] = elementsOf(xmlOf(answer), "ListBucketResult");
      if (page === undefined) throw invalid();
      for (const object of elementsOf(page, "Contents")) {
        const [key, size] = [textOf(object, "Key"), Number(textOf(object, "Size"))];
        const ageMs = ageOf(textOf(object, "LastModified"), answer);
        if (key?.startsWith(prefix) !== true || Number.isNaN(size + ageMs)) throw invalid();
        yield { name: this.#nameOf(key), size, ageMs };
      }
      if (textOf(page, "IsTruncated") !== "true") return;
      const next = textOf(page, "NextContinuationToken") ?? "";
      if (next === "" || next === token) throw invalid();
      token = next;
    }
  }

  async #writeInParts(name: string, bytes: Uint8Array): Promise<void> {
    const parts = Array.from({ length: Math.ceil(bytes.length / PART_BYTES) }, (_, at) =>
      bytes.subarray(at * PART_BYTES, (at + 1) * PART_BYTES),
    );
    const sums = parts.map(md5);
    const receipt = receiptOf(name, `${md5(Buffer.concat(sums)).toString("hex")}-${parts.length}`);
    const begin = { method: "POST", name, query: { uploads: "" }, headers: { [RECEIPT]: receipt } } as const;
    const [begun] = elementsOf(xmlOf(await this.#change(begin)), "InitiateMultipartUploadResult");
    const uploadId = textOf(begun, "UploadId");
    if (uploadId === undefined) throw this.#client.failure(begin, "the answer names no upload");
    try {
      let list = "";
      for (const [at, body] of parts.entries()) {
        const query = { partNumber: String(at + 1), uploadId };
        const headers = { "content-md5": sums[at]!.toString("base64") };
        const { etag = "" } = (await this.#change({ method: "PUT", name, query, headers, body })).headers;
        list += `<Part><PartNumber>${at + 1}</PartNumber><ETag>${etag}</ETag></Part>`;
      }
      const answer = await this.#change({
        method: "POST",
        name,
        query: { uploadId },
        headers: { "content-type": "application/xml" },
        body: Buffer.from(`<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`),
        expected: ["NoSuchUpload"],
      });
      if (elementsOf(xmlOf(answer), "CompleteMultipartUploadResult").length > 0) return;
      // The upload is unknown if an earlier attempt has completed it, and its answer was lost.
      if ((await this.#head(name)).headers[RECEIPT] !== receipt)
        throw this.#client.failure(begin, errorField(answer, "Code") ?? "the upload was not completed");
    } catch (error) {
      // If this fails too, pruning aborts the upload.
      await unlessUnavailable(
        this.#client.send({ method: "DELETE", name, query: { uploadId }, retries: false }),
      );
      throw error;
    }
  }
}
