/** Certificates for tests. */
import { NODE_NAME, type TlsIdentity, type TlsMaterial } from "../../../io/transport/tls-sockets.ts";
import { issueAuthority, issueCertificate, type Issued, type Validity } from "./certificate.ts";

const VALIDITY: Validity = { from: new Date(Date.now() - 60_000), days: 1 };

export class TestAuthority {
  readonly ca: string;
  readonly #authority: Issued;

  static async create(name = "Test CA"): Promise<TestAuthority> {
    return new TestAuthority(await issueAuthority(name, VALIDITY));
  }

  private constructor(authority: Issued) {
    this.ca = authority.cert;
    this.#authority = authority;
  }

  async issue(hosts: readonly string[], validity = VALIDITY): Promise<TlsMaterial> {
    return { ca: this.ca, ...(await issueCertificate("test", hosts, this.#authority, validity)) };
  }

  node(): Promise<TlsMaterial> {
    return this.issue([NODE_NAME, "localhost", "127.0.0.1"]);
  }
}

/** A node's certificate from an authority of its own. */
export const loneNode = async (authority?: string): Promise<TlsMaterial> =>
  (await TestAuthority.create(authority)).node();

/** Certificates that stay as they are. */
export const identityOf = (material: TlsMaterial): TlsIdentity => ({
  options: { ...material, minVersion: "TLSv1.2" },
  renew: () => undefined,
  onDistrust: () => undefined,
});
