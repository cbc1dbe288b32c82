/** The certificate files of a node: checked when they are read, and read again when they change. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { isIP } from "node:net";
import type { Server } from "node:tls";
import { decodeText } from "../../core/text/text.ts";
import type { Logger } from "../../core/world.ts";
import { NODE_NAME, type TlsIdentity, type TlsMaterial } from "../../io/transport/tls-sockets.ts";
import { type CertificateEnds, certificatesIn, endsOf, fingerprintsIn, issuerOf } from "./authorities.ts";

export interface TlsFiles {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
}

const POLL_MS = 2_000;

/** Throws a sentence that says which file is wrong. `pollMs`: how often the files are looked at. */
export class TlsFilesIdentity implements TlsIdentity {
  readonly #files: TlsFiles;
  readonly #log: Logger;
  readonly #servers = new Set<Server>();
  readonly #onDistrust: (() => void)[] = [];
  readonly #timer: NodeJS.Timeout;
  #material: TlsMaterial;
  #ends: CertificateEnds | null = null;
  #stamp: string;
  #lastProblem = "";

  constructor(files: TlsFiles, log: Logger, pollMs = POLL_MS) {
    this.#files = files;
    this.#log = log;
    this.#stamp = stampOf(files);
    this.#material = readTlsFiles(files);
    this.#timer = setInterval(() => this.#look(), pollMs);
    this.#timer.unref();
  }

  get options(): TlsIdentity["options"] {
    return { ...this.#material, minVersion: "TLSv1.2" };
  }

  get ends(): CertificateEnds {
    return (this.#ends ??= endsOf(this.#material));
  }

  renew(server: Server): void {
    this.#servers.add(server);
    server.once("close", () => this.#servers.delete(server));
  }

  onDistrust(listener: () => void): void {
    this.#onDistrust.push(listener);
  }

  /** Only warnings: a single node, or one that clients know by another name, works all the same. */
  warnOfMismatches(advertisedHost: string): void {
    if (issuerOf(this.#material) === undefined) this.#log.warn({}, foreignIssuer(this.#files));
    const own = new X509Certificate(this.#material.cert);
    const [host = ""] = advertisedHost.split("%");
    if ((isIP(host) === 0 ? own.checkHost(host) : own.checkIP(host)) !== undefined) return;
    this.#log.warn(
      { hosts: own.subjectAltName },
      `${this.#files.cert} is not for ${host}, so clients will refuse this node there: replace it with one from \`kvorum certs issue NAME=${host}\``,
    );
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #look(): void {
    try {
      const stamp = stampOf(this.#files);
      if (stamp === this.#stamp) return;
      const [before, next] = [this.#material, readTlsFiles(this.#files)];
      if (issuerOf(next) === undefined && issuerOf(before) !== undefined)
        throw new Error(foreignIssuer(this.#files));
      this.#material = next;
      this.#ends = null;
      this.#lastProblem = "";
      this.#stamp = stamp;
      for (const server of this.#servers) server.setSecureContext(this.options);
      const authorities = fingerprintsIn(next.ca);
      this.#log.info({ audit: "certificates", ...this.#files, authorities }, "reloaded the certificates");
      if (fingerprintsIn(before.ca).some((each) => !authorities.includes(each)))
        for (const listener of this.#onDistrust) listener();
    } catch (error) {
      if (String(error) === this.#lastProblem) return;
      this.#lastProblem = String(error);
      // The files may be only partly written so far.
      this.#log.warn({ error: String(error) }, "cannot use the changed certificates, keeping the old ones");
    }
  }
}

const foreignIssuer = ({ cert, ca }: TlsFiles): string =>
  `TLS: no authority in ${ca} has issued ${cert}: copy all three files from the node's directory of \`kvorum certs issue\``;

const stampOf = (files: TlsFiles): string =>
  [files.cert, files.key, files.ca].map((file) => statOf(file)).join(" ");

function statOf(file: string): string {
  try {
    const { mtimeMs, size, ino } = statSync(file);
    return `${mtimeMs}-${size}-${ino}`;
  } catch (error) {
    throw new Error(`TLS: cannot read ${file}: ${(error as Error).message}`, { cause: error });
  }
}

export function readTlsFiles(files: TlsFiles): TlsMaterial {
  const [cert, key, ca] = [files.cert, files.key, files.ca].map((file) =>
    parsed(file, () => decodeText(readFileSync(file))),
  ) as [string, string, string];
  const own = parsed(files.cert, () => certificatesIn(cert)[0]!);
  parsed(files.ca, () => certificatesIn(ca));
  const privateKey = parsed(files.key, () => createPrivateKey(key));
  if (!own.checkPrivateKey(privateKey)) throw new Error(`TLS: ${files.key} is not the key of ${files.cert}`);
  if (own.checkHost(NODE_NAME) === undefined) {
    throw new Error(
      `TLS: ${files.cert} is not a certificate of a node: it lacks the DNS name ${NODE_NAME} (kvorum certs issue makes one)`,
    );
  }
  if (new Date(own.validTo).getTime() < Date.now())
    throw new Error(`TLS: ${files.cert} was valid until ${own.validTo}`);
  return { cert, key, ca };
}

function parsed<T>(file: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw new Error(`TLS: ${file} is not what it should be: ${(error as Error).message}`, { cause: error });
  }
}
