/**
 * Issues X.509 certificates (RFC 5280) with P-256 keys: a certificate authority, and certificates signed by
 * it.
 */
import { createHash, createPrivateKey, generateKeyPairSync, randomBytes, subtle } from "node:crypto";
import { isIP } from "node:net";
import type * as X509 from "@peculiar/x509";

export interface Issued {
  /** PEM. */
  readonly cert: string;
  readonly key: string;
}

export interface Validity {
  readonly from: Date;
  readonly days: number;
}

const DAY_MS = 86_400_000;

/** Loaded late: it is slow to load, and needs `reflect-metadata`, which changes the global `Reflect`. */
async function library(): Promise<typeof X509> {
  await import("reflect-metadata");
  return import("@peculiar/x509");
}

export async function issueAuthority(name: string, validity: Validity): Promise<Issued> {
  const x509 = await library();
  return issue(name, null, validity, [
    new x509.BasicConstraintsExtension(true, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
  ]);
}

/** Issues a server certificate for these host names and addresses, also valid as a client certificate. */
export async function issueCertificate(
  name: string,
  hosts: readonly string[],
  authority: Issued,
  validity: Validity,
): Promise<Issued> {
  const x509 = await library();
  return issue(name, authority, validity, [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
    new x509.SubjectAlternativeNameExtension(hosts.map(generalName)),
  ]);
}

function generalName(host: string): X509.JsonGeneralName {
  if (isIP(host) === 0) return { type: "dns", value: host };
  // The library misreads `::ffff:10.0.0.1`, which a URL writes in hexadecimal.
  return { type: "ip", value: isIP(host) === 4 ? host : new URL(`http://[${host}]`).hostname.slice(1, -1) };
}

/** Not the library's SHA-1: the command of 1.4.0 computes an authority's identifier this way when it signs. */
const keyIdOf = ({ rawData }: X509.PublicKey): string =>
  createHash("sha256").update(new Uint8Array(rawData)).digest("hex").slice(0, 40);

/** Without an authority, the certificate signs itself. */
async function issue(
  name: string,
  authority: Issued | null,
  { from, days }: Validity,
  extensions: readonly X509.Extension[],
): Promise<Issued> {
  const x509 = await library();
  const pair = generateKeyPairSync("ec", {
    namedCurve: "P-256",
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
  const publicKey = new x509.PublicKey(pair.publicKey);
  const subject = new x509.Name([{ CN: [{ utf8String: name }] }]);
  const ownId = new x509.SubjectKeyIdentifierExtension(keyIdOf(publicKey));
  const issuer = authority && new x509.X509Certificate(authority.cert);
  // Copied, not computed: a peer finds the authority by this, and authorities derive it from their key in various ways.
  const issuerId = issuer === null ? ownId : issuer.getExtension(x509.SubjectKeyIdentifierExtension);
  const signingKey = await subtle.importKey(
    "pkcs8",
    createPrivateKey(authority?.key ?? pair.privateKey).export({ type: "pkcs8", format: "der" }),
    { ...(issuer?.publicKey ?? publicKey).algorithm, hash: "SHA-256" },
    false,
    ["sign"],
  );
  const certificate = await x509.X509CertificateGenerator.create({
    // A first byte of 1 needs no padding, which the library has got wrong in its own serial numbers.
    serialNumber: `01${randomBytes(15).toString("hex")}`,
    subject,
    issuer: issuer?.subjectName ?? subject,
    notBefore: from,
    notAfter: new Date(from.getTime() + days * DAY_MS),
    publicKey,
    signingKey,
    extensions: [
      ...extensions,
      ownId,
      ...(issuerId === null ? [] : [new x509.AuthorityKeyIdentifierExtension(issuerId.keyId)]),
    ],
  });
  return { cert: `${certificate.toString("pem")}\n`, key: pair.privateKey };
}
