/** One cluster stays one, and its peer port lets nobody past the login. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { AdminResult } from "../api/admin.ts";
import { fakeProcess } from "../cli/shared/context.testkit.ts";
import { freePorts } from "../cli/shared/launch/free-ports.ts";
import { HAS_FILE_MODES } from "../io/world/platform/files.ts";
import { planProcesses, type ProcessOptions } from "./options/process-plan.ts";
import { contradictions, defaultOptions, type ServerOptions } from "./options/table.ts";
import { memoryLog } from "./resp/client.testkit.ts";
import { quickPasswords } from "./security/security.testkit.ts";
import { type RunningServer, startServer } from "./start-server.ts";

const host = "127.0.0.1";
let folder: string;
let ports: readonly number[];
const servers: RunningServer[] = [];

const stopAll = () => Promise.all(servers.splice(0).map((server) => server.close()));

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "kvorum-safeguards-"));
  ports = await freePorts(3);
});
afterEach(async () => {
  await stopAll();
  rmSync(folder, { recursive: true });
});

const optionsOf = (n: number, more: Partial<ServerOptions> = {}): ServerOptions =>
  defaultOptions({ name: `n${n}`, dataDir: join(folder, `n${n}`), peerPort: ports[n - 1]!, ...more });

async function launch(options: ProcessOptions): Promise<RunningServer> {
  const server = await startServer(options, memoryLog().log, "test", { resp: false, http: false });
  servers.push(server);
  return server;
}

const start = (n: number, more?: Partial<ServerOptions>) => launch(optionsOf(n, more));
const viaFirst = () => ({ join: [{ host, port: ports[0]! }] });
const together = () => ({ initial: [1, 2].map((n) => ({ name: `n${n}`, host, port: ports[n - 1]! })) });
const ready = ({ node }: RunningServer) => new Promise<void>((done) => node.whenReady(done));
const reasonOf = ({ node }: RunningServer) => expect.poll(() => node.status().waiting?.reason);
const endOf = (server: RunningServer) => new Promise<Error>((done) => server.onFatal(done));

async function addUser({ node }: RunningServer): Promise<AdminResult> {
  const verifier = await quickPasswords().passwords.verifierOf(Buffer.from("a long password"));
  const grants = [{ keyspace: "*", role: "admin" }] as const;
  return new Promise((done) => node.admin({ type: "user-set", name: "ada", verifier, grants }, done));
}

test("a node that founded its cluster alone has other members only with the cluster's id", async () => {
  const founder = await start(1);
  await ready(founder);
  const clusterId = founder.node.status().cluster!;
  await reasonOf(await start(2, viaFirst())).toContain(`--cluster-id ${clusterId}`);
  expect(founder.node.status().nodes).toHaveLength(1);

  await stopAll();
  await Promise.all([start(1, { clusterId }).then(ready), start(2, viaFirst()).then(ready)]);
  await stopAll();
  expect(await endOf(await start(1))).toMatchObject({ hint: expect.stringContaining(clusterId) });
});

test("the first user closes a peer port without TLS", async () => {
  const founder = await start(1, { peerPort: 0 });
  await ready(founder);
  expect(await addUser(founder)).toMatchObject({ ok: true });
  const port = Number(founder.addresses.peer.split(":")[1]);
  // It is `insecure`, so that it does not hold back by itself.
  const stranger = await start(2, { join: [{ host, port }], insecure: true });
  await reasonOf(stranger).toContain("with users and without TLS admits no node");
  expect(founder.node.status().nodes).toHaveLength(1);
  expect(statSync(join(folder, "n1/peer.key")).mode & (HAS_FILE_MODES ? 0o077 : 0)).toBe(0);
});

test("the first user ends the peer connections that were opened without the secret", async () => {
  const [low, high] = ports.slice(0, 2).toSorted((a, b) => a - b) as [number, number];
  const machine = optionsOf(1, { processes: 2, peerPort: low, processPortStride: high - low });
  const ends: Promise<unknown>[] = [];
  const onDialed = (message: unknown): void => {
    const { socket } = message as { socket: Socket };
    ends.push(new Promise((done) => socket.once("close", done)));
  };
  subscribe("net.client.socket", onDialed);
  const processes = await Promise.all(planProcesses(machine).processes.map(launch));
  await Promise.all(processes.map(ready));
  unsubscribe("net.client.socket", onDialed);
  expect(await addUser(processes[0]!)).toMatchObject({ ok: true });
  expect(ends).not.toEqual([]);
  await Promise.all(ends);
  await expect.poll(() => processes.flatMap(({ node }) => node.nodes()).every(({ up }) => up)).toBe(true);
});

test("several nodes without TLS get no user, and do not start or join with one, unless they are insecure", async () => {
  const plain = await Promise.all([start(1, together()), start(2, together())]);
  await Promise.all(plain.map(ready));
  expect(await addUser(plain[0])).toMatchObject({
    ok: false,
    message: expect.stringContaining("--insecure"),
  });

  await stopAll();
  const [first, second] = await Promise.all([
    start(1, { ...together(), insecure: true }),
    start(2, together()),
  ]);
  await Promise.all([first, second].map(ready));
  expect(await addUser(first)).toMatchObject({ ok: true });
  expect((await endOf(second)).message).toContain("needs TLS");
  await expect.poll(() => first.node.users()).toHaveLength(1);
  await reasonOf(await start(3, viaFirst())).toContain("needs TLS");

  await stopAll();
  await expect(start(1, together())).rejects.toThrow("needs TLS");
  const secured = optionsOf(1, { ...together(), adminPasswordFile: "password" });
  expect(contradictions(secured)).toMatchObject([{ problem: expect.stringContaining("needs TLS") }]);
});

test("a restore of users into several nodes without TLS is refused before it begins", async () => {
  const serve = async (n: number, more: Partial<ServerOptions> = {}) => {
    const options = optionsOf(n, { ...more, httpPort: 0 });
    const server = await startServer(options, memoryLog().log, "test", { resp: false, http: true });
    servers.push(server);
    await ready(server);
    return server;
  };
  const cli = async ({ addresses }: RunningServer, words: string[], login = "") => {
    const { run, out, err } = fakeProcess({ env: { KVORUM_URL: `http://${login}${addresses.http}` } });
    return `${await run(...words)} ${out()}${err()}`;
  };
  const backups = join(folder, "backups");
  const adminPasswordFile = join(folder, "password");
  writeFileSync(adminPasswordFile, "a long password");
  const source = await serve(3, { adminPasswordFile });
  await source.administered;
  expect(await cli(source, ["backup", backups], "admin:a%20long%20password@")).toMatch(/^0 /);

  const [target] = await Promise.all([serve(1, together()), serve(2, together())]);
  for (const flags of [["--dry-run"], []])
    expect(await cli(target, ["restore", backups, ...flags])).toMatch(
      /^1 [^]*needs TLS.*nothing was restored[^]*--no-users[^]*--insecure/,
    );
  expect(target.node.backup!.catalog.restoring ?? []).toEqual([]);
  for (const flag of ["--no-users", "--keyspace=default"])
    expect(await cli(target, ["restore", backups, flag])).toMatch(/^0 /);
});

test("the processes of one machine have users without TLS, and admit no other machine", async () => {
  const adminPasswordFile = join(folder, "password");
  writeFileSync(adminPasswordFile, "a long password");
  const [low, high] = ports.slice(0, 2).toSorted((a, b) => a - b) as [number, number];
  const machine = optionsOf(1, {
    processes: 2,
    peerPort: low,
    processPortStride: high - low,
    adminPasswordFile,
  });
  const processes = await Promise.all(planProcesses(machine).processes.map(launch));
  await Promise.all(processes.map(({ administered }) => administered!));
  expect(processes.map(({ node }) => node.users().length)).toEqual([1, 1]);
  await reasonOf(await start(3, { join: [{ host, port: high }], insecure: true })).toContain(
    "admits no node",
  );
});
