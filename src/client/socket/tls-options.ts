/** The options of Node's `tls.connect`, declared without Node's types, which web projects lack. */
type Bytes = string | Uint8Array;

interface ServerCertificate {
  readonly subject: object;
  readonly issuer: object;
  readonly subjectaltname?: string;
  readonly valid_from: string;
  readonly valid_to: string;
  readonly serialNumber: string;
  readonly fingerprint256: string;
  readonly raw: Uint8Array;
}

/** Declared as methods, so that an implementation may narrow its parameter types. */
interface Checks {
  checkServerIdentity(hostname: string, certificate: ServerCertificate): Error | undefined;
}

type Version = "TLSv1.3" | "TLSv1.2" | "TLSv1.1" | "TLSv1";

export interface TlsOptions extends Readonly<Partial<Record<Rare, unknown>>> {
  /** PEM: the authorities that are trusted, instead of the well-known ones. */
  readonly ca?: Bytes | readonly Bytes[] | undefined;
  /** PEM: the client's own certificate, where the nodes want one. */
  readonly cert?: Bytes | readonly Bytes[] | undefined;
  readonly key?: Bytes | readonly (Bytes | object)[] | undefined;
  /** The passphrase of `key`. */
  readonly passphrase?: string | undefined;
  readonly pfx?: Bytes | readonly (Bytes | object)[] | undefined;
  /** The name that the node's certificate has to have, where it is not that of the address. */
  readonly servername?: string | undefined;
  readonly checkServerIdentity?: Checks["checkServerIdentity"] | undefined;
  /** False: any certificate will do, an attacker's included. */
  readonly rejectUnauthorized?: boolean | undefined;
  readonly minVersion?: Version | undefined;
  readonly maxVersion?: Version | undefined;
  readonly ciphers?: string | undefined;
}

type Rare =
  | "ALPNCallback"
  | "ALPNProtocols"
  | "SNICallback"
  | "allowPartialTrustChain"
  | "clientCertEngine"
  | "crl"
  | "dhparam"
  | "ecdhCurve"
  | "enableTrace"
  | "honorCipherOrder"
  | "host"
  | "lookup"
  | "minDHSize"
  | "path"
  | "port"
  | "privateKeyEngine"
  | "privateKeyIdentifier"
  | "pskCallback"
  | "requestCert"
  | "secureContext"
  | "secureOptions"
  | "secureProtocol"
  | "session"
  | "sessionIdContext"
  | "sessionTimeout"
  | "sigalgs"
  | "socket"
  | "ticketKeys"
  | "timeout";
