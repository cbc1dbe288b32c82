/** The manual's procedures for a cluster with TLS and users, with the usual mistakes. The tests run in order. */
import { copyFileSync, readFileSync, rmSync } from "node:fs";
import { Redis } from "ioredis";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { freeNodePorts } from "../../src/cli/shared/launch/free-ports.ts";
import { connect, counter } from "../../src/entries/client.ts";
import { blocksOf, commandsOf } from "../release/scripts/readme.testkit.ts";
import { TestNode, until } from "./cluster.testkit.ts";
import { SecuredCluster } from "./secured.testkit.ts";

const page = readFileSync(new URL("../../docs/operating/security.md", import.meta.url), "utf8");
const procedure = (words: string): readonly string[] =>
  commandsOf(blocksOf(page).find(({ code }) => code.includes(words))!.code);

let shared: SecuredCluster | undefined;
afterAll(() => shared?.end());

async function started(): Promise<[SecuredCluster, TestNode, TestNode, TestNode]> {
  if (shared === undefined) {
    shared = await SecuredCluster.create();
    await shared.start();
  }
  const [n1, n2, n3] = shared.cluster.nodes;
  return [shared, n1!, n2!, n3!];
}

test("the CA is rotated while clients write, and the old one is refused afterwards", async () => {
  const [site, n1, n2, n3] = await started();
  const [trust, change, finish, check] = procedure("certs rotate");
  const deployToClients = (): void =>
    copyFileSync(site.path("kvorum-certs", "ca.crt"), site.path("client.crt"));
  deployToClients();
  copyFileSync(site.path("client.crt"), site.path("old.crt"));
  const tls = (): { ca: Buffer } => ({ ca: readFileSync(site.path("client.crt")) });
  const { password } = site;
  const url = site.cluster.url.replace("kvorum:", "kvorums:");
  const db = await connect(url, {
    user: "admin",
    password,
    tls,
    keyspaces: { canaries: counter() },
    ensure: true,
  });
  onTestFinished(() => db.close());
  const redis = [n1, n2, n3].map(
    ({ ports }) => new Redis(ports.resp, "127.0.0.1", { username: "admin", password, tls: tls() }),
  );
  onTestFinished(() => redis.forEach((each) => each.disconnect()));
  const load = { runs: true, rounds: 0, errors: [] as unknown[] };
  onTestFinished(() => void (load.runs = false));
  const writing = (async () => {
    for (; load.runs; load.rounds++)
      await Promise.all([
        db.canaries.increment("canary"),
        ...redis.map((each) => each.incr("canary-count")),
      ]).catch((error: unknown) => load.errors.push(error));
  })();

  await site.ok(trust!);
  deployToClients();
  site.deploy("n1");
  site.deploy("n2");
  expect(await site.fails(`${change} --timeout 0`)).toContain("n3 does not trust the new authority yet");
  await site.untilPrints("kvorum doctor", /trust different authorities: n1 and n2 versus n3/);
  site.deploy("n3");
  await site.ok(change!);
  site.deploy("n1");
  site.deploy("n2");
  expect(await site.fails(`${finish} --timeout 0`)).toContain("n3 still has its old certificate");
  site.deploy("n3");
  await site.ok(finish!);
  expect(await site.fails(`${check} --timeout 0`)).toContain("n1 still trusts another authority");
  deployToClients();
  for (const name of ["n1", "n2", "n3"]) site.deploy(name);
  expect(await site.ok(check!)).toContain("every node trusts only this authority");
  const { rounds } = load;
  await until(async () => load.rounds > rounds + 20, "further writes");
  load.runs = false;
  await writing;
  expect(load.errors).toEqual([]);
  expect(Number(await redis[0]!.get("canary-count"))).toBe(3 * load.rounds);

  expect(await site.fails(`kvorum status --ca ${site.path("old.crt")}`)).toContain("not trusted here");
  // The typed client has to connect anew, to nodes that its first authority did not sign.
  for (const each of redis) each.disconnect();
  await Promise.all([n1, n2, n3].map((node) => node.signal("SIGKILL")));
  site.cluster.start();
  await site.untilPrints("kvorum status", /3 of 3 nodes ready/);
  expect(await db.canaries.get("canary")).toBe(load.rounds);
});

test("the load test logs in with a password file, and warns of nothing", async () => {
  const [site] = await started();
  const line = `kvorum bench --duration 0.2s --warmup 0 --clients 1 --password-file ${site.path("password")}`;
  const warn = vi.spyOn(console, "warn");
  onTestFinished(() => warn.mockRestore());
  await site.ok(line);
  expect(warn).not.toHaveBeenCalled();
});

test("a lost password is replaced through a node's directory, and the old one stops working", async () => {
  const [site, , n2] = await started();
  const reset = procedure("user reset")[0]!.replace("/var/lib/kvorum", n2.directory);
  expect(await site.fails(reset, "short")).toContain("at least 8 characters");
  expect(await site.fails(reset.replace("admin", "root"), "canary-second")).toContain("one of these: admin.");
  await site.ok(reset, "canary-second");
  await site.untilPrints("kvorum user list", /^error: .*password/);
  site.password = "canary-second";
  expect(await site.ok("kvorum user list")).toMatch(/^admin +admin \*/m);
  await site.untilLogs(n2, /"audit":"password-reset","user":"admin","outcome":"ok"/);
});

test("mistakes in adding, replacing and removing a node are named, and the advice works", async () => {
  const [site, n1] = await started();
  const [issue, serve, wait] = (await site.ok("kvorum node add n4")).match(/(?<=^ {2})kvorum .*/gm)!;
  const printed = serve!
    .replace(/^kvorum serve| --(name|data-dir|\w+-port) \S+/g, "")
    .replaceAll(" n4/", ` ${site.path("n4")}/`)
    .trim()
    .split(" ");
  const n4 = new TestNode("n4", (await freeNodePorts(1))[0]!, site.path("n4-data"), []);
  onTestFinished(() => n4.signal("SIGKILL"));
  const restart = async (args: readonly string[]): Promise<void> => {
    await n4.signal("SIGKILL");
    n4.args = args;
    n4.start();
  };

  await restart([`--join=127.0.0.1:${n1.ports.peer}`]);
  await site.untilLogs(n4, /if the cluster has TLS, that --tls-cert/);
  expect(await site.fails(wait!.replace("--wait", "--wait 0"))).toMatch(/n4 to join\n.*its output/);

  expect(await site.ok(`${issue} --directory ${site.path("other")}`)).toContain(
    "existing cluster will not trust it",
  );
  site.deploy("n4", "other");
  await restart([`--join=127.0.0.1:${n1.ports.http}`, ...site.tlsFlags("n4")]);
  await site.untilLogs(n4, /not trusted here\. Run `kvorum certs issue` where/);
  expect(await site.ok(issue)).not.toContain("new authority");
  site.deploy("n4");
  await site.untilLogs(n4, /shows the addresses under PEERS/);

  await restart(printed);
  expect(await site.ok(wait!)).toMatch(/of 4 nodes ready/);

  await n4.signal("SIGKILL");
  await site.untilPrints("kvorum node add n4", /which is down\n.*empty data directory/);
  expect(await site.fails(wait!.replace("--wait", "--wait 0"))).toMatch(/down: n4.*\n.*Start n4/);
  rmSync(n4.directory, { recursive: true });
  await restart([...printed, "--host=127.0.0.2"]);
  await site.untilLogs(n4, /is not for 127\.0\.0\.2/);
  await site.untilPrints("kvorum doctor", /for other names[^]*certs issue n4=127\.0\.0\.2/);
  expect(await site.fails("kvorum certs issue n4=127.0.0.2")).toContain(
    `delete ${site.path("kvorum-certs", "n4")}`,
  );
  rmSync(site.path("kvorum-certs", "n4"), { recursive: true });
  await site.ok("kvorum certs issue n4=127.0.0.2");
  site.deploy("n4");
  await site.untilPrints(wait!, /4 of 4 nodes ready/);

  expect(await site.ok("kvorum node remove n4")).toContain("n4 has left the cluster");
  const atN4 = `--url 127.0.0.2:${n4.ports.http}`;
  const removed = /n4 was removed from the cluster[^]*empty directory/;
  await site.untilLogs(n4, /this node was removed from the cluster/);
  for (const command of ["status", "status --wait", "doctor"])
    expect(await site.fails(`kvorum ${command} ${atN4}`)).toMatch(removed);
  expect(await site.ok(`kvorum status ${atN4},127.0.0.1:${n1.ports.http}`)).toContain("3 of 3 nodes ready");
  await restart(n4.args);
  await site.untilPrints(`kvorum status ${atN4}`, removed);

  await n4.signal("SIGKILL");
  rmSync(n4.directory, { recursive: true });
  n4.start();
  await site.untilPrints(wait!, /4 of 4 nodes ready/);
  await site.ok("kvorum node remove n4");
});

test("a bug report has no keys, values, names or secrets, with all, some or no nodes up", async () => {
  const [site, n1, n2, n3] = await started();
  await site.ok("kvorum keyspace create canary-space");
  await site.ok("kvorum set canary-space:canary-key canary-value");
  await site.ok("kvorum user token canary-user --grant read:canary-*");
  const report = async (...more: readonly string[]): Promise<unknown> => {
    const file = site.path("report.json");
    rmSync(file, { force: true });
    await site.ok(["kvorum doctor --report", file, ...more].join(" "));
    const text = readFileSync(file, "utf8");
    expect(text).not.toMatch(/canar|admin"|scrypt|BEGIN|127\.0\.0|"n\d"|\//);
    return JSON.parse(text);
  };
  const up = { status: { version: expect.any(String) }, metrics: { commands_total: expect.any(Number) } };
  const down = { missing: "connection refused" };
  const some = (fields: object): unknown => expect.arrayContaining([expect.objectContaining(fields)]);
  expect(await report()).toMatchObject({ cluster: { nodes: [up, up, up], events: some({ kind: "node" }) } });
  await Promise.all([n2.signal("SIGKILL"), n3.signal("SIGKILL")]);
  expect(await report(n2.directory, `--url 127.0.0.1:${n1.ports.http}`)).toMatchObject({
    cluster: { nodes: [up, down, down], findings: some({ code: "node-down" }) },
    directories: [{ holds: { node: 2 } }],
  });
  await n1.signal("SIGKILL");
  expect(await report()).toMatchObject({ cluster: down });
});
