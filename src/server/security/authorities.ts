/** Reads PEM files that hold several certificates: chains, and the authorities during a rotation. */
import { X509Certificate } from "node:crypto";

/** Throws if there is none or one is incomplete, as in a file that is still being copied. */
export function certificatesIn(pem: string): X509Certificate[] {
  const blocks = pem
    .split(/(?=-----BEGIN )/)
    .filter((block) => /^-----BEGIN [A-Z0-9 ]*CERTIFICATE-/.test(block));
  if (blocks.length === 0) throw new Error("it holds no certificate");
  return blocks.map((block) => new X509Certificate(block));
}

export const fingerprintsIn = (pem: string): string[] =>
  certificatesIn(pem).map(({ fingerprint256 }) => fingerprint256);

/** The authority in `ca` that signed a certificate of the chain. For diagnoses: it does not validate the chain. */
export function issuerOf({
  cert,
  ca,
}: {
  readonly cert: string;
  readonly ca: string;
}): X509Certificate | undefined {
  const chain = certificatesIn(cert);
  return certificatesIn(ca).find(({ publicKey }) => chain.some((link) => link.verify(publicKey)));
}

export type CertificateEnds = Readonly<Record<"cert" | "ca" | "lifetime", number>>;

const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** An intermediate authority is trusted only as long as one of those that have signed it. */
function trustedUntil(authority: X509Certificate, all: readonly X509Certificate[]): number {
  const others = all.filter(({ publicKey }) => !publicKey.equals(authority.publicKey));
  const signers = others.filter(({ publicKey }) => authority.verify(publicKey));
  if (signers.length === 0) return endOf(authority);
  return Math.min(endOf(authority), Math.max(...signers.map((signer) => trustedUntil(signer, others))));
}

/**
 * When the chain in `cert` expires, which it does with its first link, and when its authority in `ca` does.
 * An authority may be listed again with a later end. `lifetime` is the whole period of validity of that link.
 */
export function endsOf(files: { readonly cert: string; readonly ca: string }): CertificateEnds {
  const authorities = certificatesIn(files.ca);
  const { publicKey } = issuerOf(files) ?? authorities[0]!;
  const isIssuer = (each: X509Certificate): boolean => each.publicKey.equals(publicKey);
  const chain = certificatesIn(files.cert).filter((link, at) => at === 0 || !isIssuer(link));
  const first = chain.reduce((a, b) => (endOf(b) < endOf(a) ? b : a));
  return {
    cert: endOf(first),
    ca: Math.max(...authorities.filter(isIssuer).map((issuer) => trustedUntil(issuer, authorities))),
    lifetime: endOf(first) - Date.parse(first.validFrom),
  };
}
