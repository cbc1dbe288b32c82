import { X509Certificate } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { fakeProcess } from "../../shared/context.testkit.ts";
import { newAuthority } from "./directory.ts";

let directory: string;
beforeEach(() => (directory = join(mkdtempSync(join(tmpdir(), "kvorum-certs-")), "authority")));
afterEach(() => rmSync(join(directory, ".."), { recursive: true }));

async function issue(...nodes: readonly string[]): Promise<{ code: number; err: string }> {
  const { run, err } = fakeProcess();
  return { code: await run("certs", "issue", ...nodes, "--directory", directory), err: err() };
}

const certificate = (...path: readonly string[]): X509Certificate =>
  new X509Certificate(readFileSync(join(directory, ...path)));

test("each node gets its own directory, and all nodes trust each other, including later ones", async () => {
  expect(await issue("n1=10.0.0.1", "n2=n2.lan,10.0.0.2")).toEqual({ code: 0, err: "" });
  expect(await issue("n3=10.0.0.3")).toEqual({ code: 0, err: "" });
  const { publicKey } = certificate("ca.crt");
  for (const name of ["n1", "n2", "n3"]) {
    expect(readdirSync(join(directory, name)).toSorted()).toEqual(["ca.crt", "node.crt", "node.key"]);
    expect(certificate(name, "ca.crt").publicKey.equals(publicKey)).toBe(true);
    expect(certificate(name, "node.crt").verify(publicKey)).toBe(true);
    expect(certificate(name, "node.crt").checkHost("node.kvorum")).toBe("node.kvorum");
    expect(statSync(join(directory, name, "node.key")).mode & 0o777).toBe(0o600);
  }
  expect(certificate("n2", "node.crt").checkHost("n2.lan")).toBe("n2.lan");
  expect(certificate("n2", "node.crt").checkIP("10.0.0.2")).toBe("10.0.0.2");
});

test("invalid input issues nothing, and existing files are never overwritten", async () => {
  await issue("n1=10.0.0.1");
  const before = certificate("n1", "node.crt").serialNumber;
  for (const [nodes, problem] of [
    [["n2=10.0.0.2", "n1=10.0.0.1"], /n1\/node\.crt exists already/],
    [["n2=10.0.0.2", "n2=n2.lan"], /n2 is named twice/],
    [["n2=10.0.0.2:7412"], /without a port/],
    [["n2=0.0.0.0"], /--advertise-host/],
    [["n2"], /"n2" is not NAME=HOST/],
    [["n2=https://n2.lan"], /"https:\/\/n2\.lan" is not a host/],
  ] as const) {
    const { code, err } = await issue(...nodes);
    expect([code, err]).toEqual([1, expect.stringMatching(problem)]);
  }
  expect(certificate("n1", "node.crt").serialNumber).toBe(before);
  expect(readdirSync(directory).toSorted()).toEqual(["ca.crt", "ca.key", "n1"]);
});

test("reports a missing CA key", async () => {
  await issue("n1=10.0.0.1");
  rmSync(join(directory, "ca.key"));
  expect(await issue("n2=10.0.0.2")).toEqual({ code: 1, err: expect.stringMatching(/ca\.key is missing/) });
});

const rotate = (step: string): Promise<number> =>
  fakeProcess().run("certs", "rotate", step, "--force", "--directory", directory);

test("a rotation goes in order, needs no old key, keeps the hosts, and includes nodes added meanwhile", async () => {
  await issue("n1=10.0.0.1,n1.lan,fd00::1");
  const before = certificate("n1", "node.crt");
  expect([
    await rotate("switch"),
    await rotate("trust"),
    await rotate("trust"),
    await rotate("finish"),
  ]).toEqual([1, 0, 1, 1]);
  await issue("n2=10.0.0.2");
  rmSync(join(directory, "ca.key"));
  expect(await rotate("switch")).toBe(0);
  await issue("n3=10.0.0.3");
  expect(await rotate("finish")).toBe(0);
  const ca = certificate("ca.crt");
  for (const name of ["n1", "n2", "n3"]) {
    expect(readFileSync(join(directory, name, "ca.crt"), "utf8")).toBe(ca.toString());
    expect(certificate(name, "node.crt").checkIssued(ca)).toBe(true);
    expect(statSync(join(directory, name, "node.key")).mode & 0o777).toBe(0o600);
  }
  expect(before.verify(ca.publicKey)).toBe(false);
  expect(certificate("n1", "node.crt").subjectAltName).toBe(before.subjectAltName);
  expect(certificate("n1", "node.crt").publicKey.equals(before.publicKey)).toBe(false);
});

test.each([
  ["next-ca.key", ["trust"]],
  ["ca.key", ["trust", "switch"]],
])("a rotation that loses %s restarts, and still drops the old CA", async (key, steps) => {
  await issue("n1=10.0.0.1");
  const before = certificate("n1", "node.crt");
  for (const step of steps) await rotate(step);
  rmSync(join(directory, key));
  expect(await rotate("finish")).toBe(1);
  for (const step of ["trust", "switch", "finish"]) expect(await rotate(step)).toBe(0);
  const { publicKey } = certificate("ca.crt");
  expect([before.verify(publicKey), certificate("n1", "node.crt").verify(publicKey)]).toEqual([false, true]);
});

test("a CA added by hand is not mistaken for a rotation, and survives one", async () => {
  await issue("n1=10.0.0.1");
  const added = new X509Certificate((await newAuthority()).cert).toString();
  const old = certificate("ca.crt").toString();
  writeFileSync(join(directory, "ca.crt"), added + old);
  expect(await rotate("finish")).toBe(1);
  for (const step of ["trust", "switch", "finish"]) expect(await rotate(step)).toBe(0);
  const trusted = readFileSync(join(directory, "n1", "ca.crt"), "utf8");
  expect([trusted.includes(added), trusted.includes(old)]).toEqual([true, false]);
});
