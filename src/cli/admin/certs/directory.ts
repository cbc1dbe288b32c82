/** The directory in which `kvorum certs` keeps an authority. */
import { createPrivateKey, type KeyObject, randomBytes, type X509Certificate } from "node:crypto";
import { closeSync, existsSync, mkdirSync, openSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { certificatesIn } from "../../../server/security/authorities.ts";
import { CliError, EXIT, messageOf } from "../../shared/failure.ts";
import { readTextFile } from "../../shared/input/text-file.ts";
import { issueAuthority, issueCertificate, type Issued, type Validity } from "./certificate.ts";

export const DIRECTORY_OPTION = [
  "--directory <directory>",
  "where the authority is kept",
  "kvorum-certs",
] as const;

const AUTHORITY_DAYS = 3650;
const NODE_DAYS = 825;
/** For clocks that run behind. */
const BACKDATED_MS = 3_600_000;

const valid = (days: number): Validity => ({ from: new Date(Date.now() - BACKDATED_MS), days });

/** Its name is unique, since some TLS libraries try only the first authority of a name. */
export const newAuthority = (): Promise<Issued> =>
  issueAuthority(`Kvorum CA ${randomBytes(4).toString("hex")}`, valid(AUTHORITY_DAYS));

export const issueNode = (name: string, hosts: readonly string[], authority: Issued): Promise<Issued> =>
  issueCertificate(name, hosts, authority, valid(NODE_DAYS));

export function trustedIn(directory: string): string {
  const file = join(directory, "ca.crt");
  const pem = readTextFile(file, "Name the directory of the cluster's authority with --directory.");
  parsed(file, () => certificatesIn(pem), "Copy it from a node.");
  return pem;
}

const KEY_ADVICE =
  "Run this where the authority was made. If its key is lost, see `kvorum certs rotate --help`.";

export const keyIn = (file: string): KeyObject =>
  parsed(file, () => createPrivateKey(readTextFile(file)), KEY_ADVICE);

/** The authority of `ca.crt` to which the key belongs. */
export function authorityIn(
  directory: string,
  keyName = "ca.key",
): Issued & { readonly certificate: X509Certificate } {
  const file = join(directory, keyName);
  if (!existsSync(file))
    throw new CliError(`${file} is missing, and without it no certificate can be issued`, KEY_ADVICE);
  const key = keyIn(file);
  const certificate = certificatesIn(trustedIn(directory)).find((each) => each.checkPrivateKey(key));
  if (certificate === undefined) throw new CliError(`${file} is not the key of ca.crt`, KEY_ADVICE);
  return {
    cert: certificate.toString(),
    key: key.export({ type: "pkcs8", format: "pem" }) as string,
    certificate,
  };
}

function parsed<T>(file: string, parse: () => T, advice: string): T {
  try {
    return parse();
  } catch (error) {
    throw new CliError(`cannot use ${file}: ${messageOf(error)}`, advice, EXIT.failed, error);
  }
}

/** Writes both files or neither: the next run would take half a pair for an existing certificate. */
export function writePair(directory: string, name: string, { cert, key }: Issued): void {
  const made: string[] = [];
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    for (const [file, content, mode] of [
      [join(directory, `${name}.key`), key, 0o600],
      [join(directory, `${name}.crt`), cert, 0o666],
    ] as const) {
      closeSync(openSync(file, "wx", mode));
      made.push(file);
      writeFileSync(file, content);
    }
  } catch (error) {
    for (const file of made) rmSync(file);
    throw cannotWrite(directory, error);
  }
}

export const cannotWrite = (directory: string, error: unknown): CliError =>
  new CliError(
    `cannot write to ${directory}: ${messageOf(error)}`,
    "Check the folder and its free space.",
    EXIT.failed,
    error,
  );
