import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { once } from "node:events";
import { connect, createServer, type TLSSocket } from "node:tls";
import { X509Certificate } from "node:crypto";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../../cli/admin/certs/certs.testkit.ts";
import { NODE_NAME, type TlsMaterial, tlsSockets } from "../../io/transport/tls-sockets.ts";
import { NodeClock } from "../../io/world/node-clock.ts";
import { memoryLog } from "../resp/client.testkit.ts";
import { TlsFilesIdentity } from "./tls-files.ts";

const authority = await TestAuthority.create();
let directory: string;
const opened: TlsFilesIdentity[] = [];
const { log, lines } = memoryLog();

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "kvorum-tls-"));
  lines.length = 0;
});

afterEach(() => {
  for (const identity of opened.splice(0)) identity.close();
  rmSync(directory, { recursive: true });
});

const file = (name: string): string => join(directory, name);
const files = () => ({ cert: file("cert"), key: file("key"), ca: file("ca") });

/** Changes of the same instant and size would look like none. */
let writes = 0;

function write(material: Partial<TlsMaterial>): void {
  for (const [name, text] of Object.entries(material)) {
    writeFileSync(file(name), text);
    const time = new Date(1_700_000_000_000 + ++writes * 1000);
    utimesSync(file(name), time, time);
  }
}

function open(): TlsFilesIdentity {
  const identity = new TlsFilesIdentity(files(), log, 10);
  opened.push(identity);
  return identity;
}

test.each([
  ["no file", {}, /TLS: cannot read .*cert/],
  ["no certificate", { ...(await authority.node()), cert: "nonsense" }, /cert is not what it should be/],
  [
    "the key of another",
    { ...(await authority.node()), key: (await authority.node()).key },
    /key is not the key of/,
  ],
  ["a client's", await authority.issue(["localhost"]), /lacks the DNS name node\.kvorum/],
  [
    "an old one",
    await authority.issue(["node.kvorum"], { from: new Date("2020-01-01"), days: 1 }),
    /was valid until Jan {2}2/,
  ],
])("%s is refused, with the file's name", (_what, material, message) => {
  write(material);
  expect(open).toThrow(message);
});

test("a renewed certificate applies to new connections; a partly replaced set is ignored", async () => {
  const [first, second] = [await authority.node(), await authority.node()];
  write(first);
  const identity = open();
  const server = createServer(identity.options, (socket) => socket.end()).listen(0, "127.0.0.1");
  identity.renew(server);
  await once(server, "listening");
  const { port } = server.address() as { port: number };
  const served = async (): Promise<string> => {
    const socket = connect({ port, host: "127.0.0.1", ca: first.ca });
    await once(socket, "secureConnect");
    const { fingerprint256 } = socket.getPeerCertificate();
    socket.destroy();
    return fingerprint256;
  };
  const fingerprintOf = ({ cert }: TlsMaterial): string => new X509Certificate(cert).fingerprint256;
  expect(await served()).toBe(fingerprintOf(first));

  write({ cert: second.cert });
  await expect.poll(() => lines.some(({ level }) => level === "warn")).toBe(true);
  expect(await served(), "the key does not fit").toBe(fingerprintOf(first));

  write({ key: second.key });
  await expect.poll(() => lines.some(({ level }) => level === "info")).toBe(true);
  expect(await served()).toBe(fingerprintOf(second));
  expect(identity.options.cert).toBe(second.cert);
  server.close();
});

test.each([
  ["without the node's own authority", (await TestAuthority.create()).ca, /no authority in .* has issued/],
  [
    "that is cut short",
    authority.ca + (await TestAuthority.create()).ca.slice(0, 200),
    /ca is not what it should be/,
  ],
])("a CA file %s is not loaded", async (_what, ca, reason) => {
  write(await authority.node());
  const identity = open();
  write({ ca });
  await expect.poll(() => JSON.stringify(lines)).toMatch(reason);
  expect(identity.options.ca).toBe(authority.ca);
});

test("a peer of a removed CA is disconnected, and can neither reconnect nor resume its session", async () => {
  const next = await TestAuthority.create();
  const ca = authority.ca + next.ca;
  write({ ...(await next.node()), ca });
  const server = tlsSockets(open(), log, new NodeClock()).server((socket) => {
    socket
      .on("error", () => socket.destroy())
      .resume()
      .write("welcome");
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as { port: number };
  const [ofOld, ofNext] = [await authority.node(), await next.node()];
  const dial = (material: TlsMaterial, session?: Buffer): TLSSocket => {
    const socket = connect({ ...material, ca, host: "127.0.0.1", port, servername: NODE_NAME, session });
    onTestFinished(() => void socket.destroy());
    return socket.on("error", () => socket.destroy());
  };
  const isWelcome = (socket: TLSSocket): Promise<boolean> =>
    new Promise((done) => void socket.on("data", () => done(true)).on("close", () => done(false)));
  const old = dial(ofOld);
  const [[session], wasWelcome] = await Promise.all([once(old, "session"), isWelcome(old)]);
  expect(wasWelcome).toBe(true);

  write({ ca: next.ca });
  await expect.poll(() => lines.some(({ level }) => level === "info")).toBe(true);
  expect(await isWelcome(dial(ofOld))).toBe(false);
  expect(await isWelcome(dial(ofOld, session as Buffer))).toBe(false);
  expect(await isWelcome(dial(ofNext))).toBe(true);
  await expect.poll(() => old.destroyed).toBe(true);
  expect(JSON.stringify(lines)).toContain("not trusted here");
});
