/**
 * Replaces the authority of a directory in three steps, after each of which the files go to the nodes. Nodes
 * that are one step apart accept each other. Any step can be repeated after an interruption.
 *
 *   after    ca.crt      ca.key and the nodes' certificates   next-ca.key
 *   trust    old, new    old                                  new
 *   switch   old, new    new
 *   finish   new         new
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { NODE_NAME } from "../../../io/transport/tls-sockets.ts";
import { certificatesIn, issuerOf } from "../../../server/security/authorities.ts";
import { CliError } from "../../shared/failure.ts";
import { readTextFile } from "../../shared/input/text-file.ts";
import { authorityIn, cannotWrite, issueNode, keyIn, newAuthority, trustedIn } from "./directory.ts";

const NEXT_KEY = "next-ca.key";
/** The fingerprints of the old and new authorities. Others in `ca.crt` were added by hand, and stay. */
const ROTATING = "rotating.txt";

export const STEPS = ["trust", "switch", "finish"] as const;
export type Step = (typeof STEPS)[number];

function rotatingIn(directory: string): string[] {
  const file = join(directory, ROTATING);
  return existsSync(file) ? readTextFile(file).split(/\s+/) : [];
}

export function nextStep(directory: string): Step {
  const rotating = rotatingIn(directory);
  const authorities = certificatesIn(trustedIn(directory)).filter((each) =>
    rotating.includes(each.fingerprint256),
  );
  const positionOf = (keyName: string): number => {
    const file = join(directory, keyName);
    if (!existsSync(file)) return -1;
    const key = keyIn(file);
    return authorities.findIndex((authority) => authority.checkPrivateKey(key));
  };
  if (positionOf(NEXT_KEY) >= 0) return "switch";
  // Without the key of the newest authority, `finish` would keep an old one, so the rotation begins again.
  return authorities.length > 1 && positionOf("ca.key") === authorities.length - 1 ? "finish" : "trust";
}

/** Each step writes the file that `nextStep` goes by last. None needs the old authority's key. */
export async function takeStep(directory: string, step: Step): Promise<void> {
  const nodes = nodeCertificates(directory);
  const trust = (pem: string): void => {
    for (const folder of new Set(nodes.map((file) => dirname(file))))
      if (folder !== join(directory, ".")) replace(join(folder, "ca.crt"), pem);
    replace(join(directory, "ca.crt"), pem);
  };
  if (nodes.length === 0)
    throw new CliError(
      `${directory} has no certificates of nodes`,
      "Copy each node's node.crt to NAME/node.crt in it: the new certificates get the same hosts.",
    );
  const trusted = certificatesIn(trustedIn(directory));
  const rotating = rotatingIn(directory);
  if (step === "trust") {
    const { cert, key } = await newAuthority();
    const ca = trustedIn(directory);
    const issuers = nodes.map((file) => issuerOf({ cert: readTextFile(file), ca })!);
    // By key, since an authority that was renewed has several certificates.
    const old = trusted.filter(({ publicKey }) => issuers.some((each) => each.publicKey.equals(publicKey)));
    const fingerprints = [...old, new X509Certificate(cert)].map((each) => each.fingerprint256);
    replace(join(directory, ROTATING), [...rotating, ...fingerprints].join("\n"));
    replace(join(directory, NEXT_KEY), key);
    trust(`${trustedIn(directory).trimEnd()}\n${cert}`);
  } else if (step === "switch") {
    const authority = authorityIn(directory, NEXT_KEY);
    for (const file of nodes) {
      const { subject, subjectAltName = "" } = new X509Certificate(readTextFile(file));
      const hosts = [...subjectAltName.matchAll(/(?:DNS|IP Address):([^,]+)/g)].map(([, host]) => host!);
      const { cert, key } = await issueNode(subject.replace(/^CN=/, ""), hosts, authority);
      replace(file.replace(/crt$/, "key"), key);
      replace(file, cert);
    }
    renameSync(join(directory, NEXT_KEY), join(directory, "ca.key"));
  } else {
    const others = trusted.filter((each) => !rotating.includes(each.fingerprint256));
    trust([authorityIn(directory).certificate, ...others].map((each) => each.toString()).join(""));
    rmSync(join(directory, ROTATING));
  }
}

/** Those of `certs issue` and of `certs dev`, unless another authority issued them. */
function nodeCertificates(directory: string): string[] {
  const ca = trustedIn(directory);
  return readdirSync(directory)
    .map((name) => (name.endsWith(".crt") ? join(directory, name) : join(directory, name, "node.crt")))
    .filter((file) => {
      if (!existsSync(file)) return false;
      const cert = readTextFile(file);
      return (
        new X509Certificate(cert).checkHost(NODE_NAME) !== undefined && issuerOf({ cert, ca }) !== undefined
      );
    });
}

/** Atomic, since nodes of this machine may read these very files. */
function replace(file: string, content: string): void {
  const draft = `${file}.tmp`;
  try {
    rmSync(draft, { force: true });
    writeFileSync(draft, content, { flag: "wx", mode: file.endsWith(".key") ? 0o600 : 0o666, flush: true });
    renameSync(draft, file);
  } catch (error) {
    throw cannotWrite(dirname(file), error);
  }
}
