/**
 * Encryption of backups with the user's key of 256 bits. Each chunk, manifest and frame of a log is sealed by
 * itself:
 *
 *     sealed = random salt (24) | AES-256-GCM of the content | tag (16)
 *
 * Its AES key is the HMAC of the salt, so no key is used twice however many objects there are. The `context`
 * is authenticated and not stored: it says where the object belongs, so that it opens nowhere else.
 */
import { createCipheriv, createDecipheriv, createHmac, hkdfSync, randomBytes } from "node:crypto";
import { KeyMismatch } from "../errors.ts";

const KEY_BYTES = 32;
const SALT_BYTES = 24;
const TAG_BYTES = 16;
const NONCE = Buffer.alloc(12);

const KEY_SOURCES = "--key-file FILE, KVORUM_BACKUP_KEY_FILE or KVORUM_BACKUP_KEY";

const hmac = (key: Uint8Array, data: Uint8Array | string): Buffer =>
  createHmac("sha256", key).update(data).digest();

export class BackupKey {
  /** Tells keys apart, and reveals nothing of them. */
  readonly fingerprint: string;
  readonly #sealing: Buffer;
  readonly #naming: Buffer;
  readonly #signing: Buffer;

  private constructor(secret: Buffer) {
    const derive = (purpose: string): Buffer =>
      Buffer.from(hkdfSync("sha256", secret, "", `kvorum backup ${purpose}`, KEY_BYTES));
    this.fingerprint = derive("fingerprint").toString("hex", 0, 8);
    this.#sealing = derive("sealing");
    this.#naming = derive("naming");
    this.#signing = derive("signing");
  }

  /** Null unless the text is 32 bytes in hex or base64. A password could be guessed from a stolen backup. */
  static parse(text: string): BackupKey | null {
    if (/^[\da-f]{64}$/i.test(text)) return new BackupKey(Buffer.from(text, "hex"));
    return /^[\w+/-]{43}=$/.test(text) ? new BackupKey(Buffer.from(text, "base64")) : null;
  }

  /** The name under which a chunk is stored. Its plain hash would confirm a guess of its content. */
  nameOf(hash: string): string {
    return hmac(this.#naming, hash).toString("hex");
  }

  /** Authenticates bytes that stay readable. */
  sign(bytes: Uint8Array, context: string): Buffer {
    return hmac(hmac(this.#signing, context), bytes).subarray(0, TAG_BYTES);
  }

  seal(content: Uint8Array, context: string): Buffer {
    const salt = randomBytes(SALT_BYTES);
    const cipher = createCipheriv("aes-256-gcm", hmac(this.#sealing, salt), NONCE);
    cipher.setAAD(Buffer.from(context));
    return Buffer.concat([salt, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
  }

  /** Null: the bytes were changed or cut short, or were sealed with another key or context. */
  open(sealed: Uint8Array, context: string): Buffer | null {
    if (sealed.length < SALT_BYTES + TAG_BYTES) return null;
    const cipher = createDecipheriv(
      "aes-256-gcm",
      hmac(this.#sealing, sealed.subarray(0, SALT_BYTES)),
      NONCE,
    );
    cipher.setAAD(Buffer.from(context));
    cipher.setAuthTag(sealed.subarray(-TAG_BYTES));
    const content = cipher.update(sealed.subarray(SALT_BYTES, -TAG_BYTES));
    try {
      cipher.final();
      return content;
    } catch {
      return null;
    }
  }
}

/**
 * Throws unless `key` is the one with which a backup was written. A plain backup is refused where a key is
 * given: anybody who can write to the storage could have put it there.
 */
export function requireKey(key: BackupKey | null, fingerprint: string | null, name: string): void {
  if (fingerprint === (key?.fingerprint ?? null)) return;
  if (key === null)
    throw new KeyMismatch(`${name} is encrypted, and no key was given`, `Give its key with ${KEY_SOURCES}.`);
  if (fingerprint === null)
    throw new KeyMismatch(
      `${name} is not encrypted, but a key was given`,
      `Leave out the key (${KEY_SOURCES}). Encrypted backups need a directory or prefix of their own.`,
    );
  throw new KeyMismatch(
    `wrong key: ${name} is encrypted with the key ${fingerprint}, and ${key.fingerprint} was given`,
    "Give the key that it was written with. A new key needs a directory or prefix of its own.",
  );
}
