import { createHash, createPrivateKey, X509Certificate } from "node:crypto";
import { describe, expect, test } from "vitest";
import { issueAuthority, issueCertificate } from "./certificate.ts";

const VALIDITY = { from: new Date("2026-01-31T23:59:59Z"), days: 30 };

describe("certificates, as OpenSSL reads them", async () => {
  const authority = await issueAuthority("An Authority", VALIDITY);
  const ca = new X509Certificate(authority.cert);
  const hosts = ["node.kvorum", "localhost", "10.0.0.1", "2001:db8::1"];
  const leaf = await issueCertificate("n1", hosts, authority, VALIDITY);
  const cert = new X509Certificate(leaf.cert);

  test("a CA certificate signs itself and others, and a leaf certificate is not a CA", () => {
    expect([ca.ca, cert.ca]).toEqual([true, false]);
    expect(ca.verify(ca.publicKey)).toBe(true);
    expect(cert.verify(ca.publicKey)).toBe(true);
    expect(cert.checkIssued(ca)).toBe(true);
    expect(cert.checkPrivateKey(createPrivateKey(leaf.key))).toBe(true);
    expect(cert.checkPrivateKey(createPrivateKey(authority.key))).toBe(false);
  });

  test("carry the requested names, addresses, validity and key usages", () => {
    expect([cert.subject, cert.issuer]).toEqual(["CN=n1", "CN=An Authority"]);
    expect(cert.subjectAltName).toBe(
      "DNS:node.kvorum, DNS:localhost, IP Address:10.0.0.1, IP Address:2001:DB8:0:0:0:0:0:1",
    );
    expect(cert.checkHost("node.kvorum")).toBe("node.kvorum");
    expect(cert.checkHost("other.kvorum")).toBeUndefined();
    expect([cert.validFrom, cert.validTo]).toEqual(["Jan 31 23:59:59 2026 GMT", "Mar  2 23:59:59 2026 GMT"]);
    expect(cert.keyUsage).toEqual(["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"]);
  });

  test("an authority has the key identifier that the command of 1.4.0 puts into what it signs", () => {
    const spki = ca.publicKey.export({ type: "spki", format: "der" });
    expect(ca.raw.includes(createHash("sha256").update(spki).digest().subarray(0, 20))).toBe(true);
  });

  test("serial numbers differ", async () => {
    const other = new X509Certificate((await issueCertificate("n1", hosts, authority, VALIDITY)).cert);
    expect(other.serialNumber).not.toBe(cert.serialNumber);
  });

  test.each(["::1", "::ffff:10.0.0.1", "2001:DB8:0:0:0:0:0:1", "fe80::", "1:0:0:2::3"])(
    "carry the address %s",
    async (address) => {
      const issued = await issueCertificate("n1", [address], authority, VALIDITY);
      expect(new X509Certificate(issued.cert).checkIP(address)).toBe(address);
    },
  );

  test("may end after 2049, where dates are written differently", async () => {
    const late = await issueAuthority("Late", { from: new Date("2049-12-31T00:00:00.500Z"), days: 2 });
    const { validFrom, validTo } = new X509Certificate(late.cert);
    expect([validFrom, validTo]).toEqual(["Dec 31 00:00:00 2049 GMT", "Jan  2 00:00:00 2050 GMT"]);
  });
});

const AUTHORITY_OF_1_4_0 = {
  cert: `-----BEGIN CERTIFICATE-----
MIIBnDCCAUGgAwIBAgIQAQbAnJRk7EkqOgg/upJPgDAKBggqhkjOPQQDAjAdMRsw
GQYDVQQDDBJLdm9ydW0gQ0EgYWY2M2IzODMwHhcNMjcwMTA1MDg1MjIyWhcNMzcw
MTAyMDg1MjIyWjAdMRswGQYDVQQDDBJLdm9ydW0gQ0EgYWY2M2IzODMwWTATBgcq
hkjOPQIBBggqhkjOPQMBBwNCAAQ8zCJ1DL4FYXjtGwS/n2YUTEUSfImM5AEtrAD+
vt9HRiUd3Jte7jJEQS0rcePWRAya6Zi7+XjTPShmQ5aiJnbCo2MwYTAPBgNVHRMB
Af8EBTADAQH/MA4GA1UdDwEB/wQEAwIBBjAdBgNVHQ4EFgQUT9e71FJ85rT8cRfj
jE7NdZyaIJYwHwYDVR0jBBgwFoAUT9e71FJ85rT8cRfjjE7NdZyaIJYwCgYIKoZI
zj0EAwIDSQAwRgIhAPar0jQwOktoYkSqWoXTE7c1NInpuR3te2NaErdIT+7FAiEA
hZ8qxrBV6zj9fC5XZeEzPeouzrbIsB6ijQaQ/G6ynUE=
-----END CERTIFICATE-----
`,
  key: createPrivateKey({
    format: "jwk",
    key: {
      kty: "EC",
      x: "PMwidQy-BWF47RsEv59mFExFEnyJjOQBLawA_r7fR0Y",
      y: "JR3cm17uMkRBLStx49ZEDJrpmLv5eNM9KGZDlqImdsI",
      crv: "P-256",
      d: "b-7ACQhhGp63O2yCQuRDzq13LjlyOm2MmgjDwEkt10A",
    },
  }).export({ type: "pkcs8", format: "pem" }) as string,
};

test("an authority that 1.4.0 made issues certificates that lead back to it", async () => {
  const ca = new X509Certificate(AUTHORITY_OF_1_4_0.cert);
  const cert = new X509Certificate((await issueCertificate("n1", ["n1"], AUTHORITY_OF_1_4_0, VALIDITY)).cert);
  expect([cert.checkIssued(ca), cert.verify(ca.publicKey)]).toEqual([true, true]);
});
