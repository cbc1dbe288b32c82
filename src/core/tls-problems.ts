/**
 * Explains TLS connection failures in plain words for clients, the CLI and nodes, since OpenSSL's codes are
 * obscure.
 */

const OTHER_AUTHORITY = "its certificate is of an authority that is not trusted here";

const BY_CODE: Readonly<Record<string, string>> = {
  SELF_SIGNED_CERT_IN_CHAIN: OTHER_AUTHORITY,
  DEPTH_ZERO_SELF_SIGNED_CERT: OTHER_AUTHORITY,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: OTHER_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT: OTHER_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: OTHER_AUTHORITY,
  CERT_SIGNATURE_FAILURE: OTHER_AUTHORITY,
  CERT_HAS_EXPIRED: "its certificate has expired",
  CERT_NOT_YET_VALID: "its certificate is not valid yet; compare the clocks",
  ERR_TLS_CERT_ALTNAME_INVALID: "its certificate is for other names than this one",
};

/** The alerts that the other side sends when it refuses, and what OpenSSL says of bytes that are no TLS. */
const BY_MESSAGE: readonly (readonly [RegExp, string])[] = [
  [/wrong version number|packet length too long|record layer failure|http request/i, "it does not speak TLS"],
  [/alert certificate required|alert handshake failure/i, "it wants a certificate from this side"],
  [
    /alert (unknown ca|bad certificate|certificate unknown)/i,
    "it does not trust the certificate of this side",
  ],
  [/alert certificate expired/i, "the certificate of this side has expired"],
  [/before secure TLS connection/, "it ended the connection before TLS began; does it speak TLS?"],
  [/alert protocol version|unsupported protocol/i, "it speaks another version of TLS"],
];

/** Completes "cannot connect to X: …"; null when the error is about something else than TLS. */
export function tlsProblem(error: unknown): string | null {
  if (typeof error !== "object" || error === null) return null;
  const { code, message } = error as { readonly code?: unknown; readonly message?: unknown };
  const known = typeof code === "string" ? BY_CODE[code] : undefined;
  if (known !== undefined) return known;
  const text = typeof message === "string" ? message : "";
  return BY_MESSAGE.find(([pattern]) => pattern.test(text))?.[1] ?? null;
}
