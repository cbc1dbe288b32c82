/**
 * A real Prometheus with the shipped configuration scrapes real nodes, with TLS and a token. Two, since one has no
 * replica lag.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { loneNode } from "../../../src/cli/admin/certs/certs.testkit.ts";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { Failure } from "../../../src/core/reply.ts";
import { metricsPage } from "../../../src/server/http/metrics/metrics.ts";
import { defaultOptions } from "../../../src/server/options/table.ts";
import { memoryLog } from "../../../src/server/resp/client.testkit.ts";
import { FULL_ACCESS } from "../../../src/server/security/access.ts";
import { Security } from "../../../src/server/security/security.ts";
import { type RunningServer, startServer } from "../../../src/server/start-server.ts";
import { commandCall } from "../../../src/sim/operations/workload.ts";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { blocksOf, commandsOf, ROOT } from "../scripts/readme.testkit.ts";
import { copyOfFiles, DASHBOARD, found, promtool, RULES, shipped } from "./files.testkit.ts";

const host = "127.0.0.1";
const [setUp] = blocksOf(readFileSync(join(ROOT, "docs/operating/monitoring.md"), "utf8"));

let folder: string;
let address: string;
let prometheus: ChildProcess | undefined;
const servers: RunningServer[] = [];

async function startNodes(ports: readonly number[]): Promise<void> {
  const material = await loneNode();
  const tls = { ca: join(folder, "ca.crt"), cert: join(folder, "node.crt"), key: join(folder, "node.key") };
  for (const part of ["ca", "cert", "key"] as const) writeFileSync(tls[part], material[part]);
  const adminPasswordFile = join(folder, "admin.password");
  writeFileSync(adminPasswordFile, "a long test password", { mode: 0o600 });
  const initial = ports.map((port, i) => ({ name: `n${i + 1}`, host, port }));
  for (const { name, port } of initial) {
    const own = { name, dataDir: join(folder, name), respPort: 0, httpPort: 0, peerPort: port };
    const options = defaultOptions({ ...own, initial, tls, adminPasswordFile });
    servers.push(await startServer(options, memoryLog().log, "test"));
  }
  for (const { administered } of servers) await administered;
}

/** Its exit code. */
async function type(command: string): Promise<unknown> {
  const env = {
    PATH: process.env["PATH"],
    KVORUM_URL: `https://${servers[0]!.addresses.http}`,
    KVORUM_CA: "ca.crt",
    KVORUM_USER: "admin",
    KVORUM_PASSWORD_FILE: "admin.password",
  };
  const line = command.replace(/^kvorum/, `"${process.execPath}" "${join(ROOT, "dist/cli/main.js")}"`);
  return (
    await once(
      spawn("sh", ["-c", line], { cwd: folder, env, stdio: ["ignore", "ignore", "inherit"] }),
      "exit",
    )
  )[0];
}

interface Sample {
  readonly metric: Record<string, string>;
  readonly value: readonly [time: number, value: string];
}

/** Throws if it does not evaluate. */
async function query(expression: string): Promise<Sample[]> {
  const filled = expression
    .replaceAll("$cluster", "main")
    .replaceAll("$instance", ".*")
    .replaceAll("$__rate_interval", "1h");
  const response = await fetch(`http://${address}/api/v1/query?query=${encodeURIComponent(filled)}`);
  const { data, error } = (await response.json()) as { data?: { result: Sample[] }; error?: string };
  if (data === undefined) throw new Error(`${filled}: ${error}`);
  return data.result;
}

/** Waits until it has a result. */
async function labelsOf(expression: string): Promise<string[]> {
  let samples: Sample[] = [];
  await expect
    .poll(async () => (samples = await query(expression)), { message: expression, interval: 250 })
    .not.toEqual([]);
  return samples.flatMap(({ metric }) => Object.keys(metric));
}

async function expectRealSeries(expression: string, mentioned: readonly string[]): Promise<void> {
  await expect.poll(() => query(expression)).toBeDefined();
  const labels: string[] = [];
  for (const selector of found(expression, /\b((?:kvorum_\w+|up)\b(?:\{.*?\})?)/g))
    labels.push(...(await labelsOf(selector)));
  for (const code of found(expression, /code=~"(.*?)"/g).flatMap((codes) => codes.split("|")))
    await labelsOf(`{code="${code}"}`);
  const grouped = found(expression, /\bby \((.*?)\)/g).flatMap((list) => list.split(", "));
  expect(labels).toEqual(expect.arrayContaining(["job", ...grouped, ...mentioned]));
}

const run = (name: string, ...args: string[]): Promise<unknown> =>
  new Promise((done) => servers[0]!.node.execute(commandCall(name, ...args), {}, done));

describe.skipIf(lacks("prometheus", "promtool"))("in Prometheus", () => {
  beforeAll(async () => {
    folder = copyOfFiles();
    const [port, ...peers] = await freePorts(3);
    address = `${host}:${port}`;
    await startNodes(peers);
    const targets = JSON.stringify(servers.map(({ addresses }) => addresses.http));
    const configuration = shipped("prometheus.yml")
      .replace(/\["10\..*\]/, targets)
      .replace("15s", "2s");
    expect(configuration).not.toContain("10.0.0.");
    writeFileSync(join(folder, "prometheus.yml"), configuration);
    const [token, check, start] = commandsOf(setUp!.code);
    // A node is ready a moment before the first administrator exists.
    await vi.waitUntil(async () => (await type(token!)) === 0, { timeout: WAIT_LIMIT_MS });
    expect(await type(check!)).toBe(0);
    const [program, ...args] = start!.split(" ");
    prometheus = spawn(program!, [...args, `--web.listen-address=${address}`], {
      cwd: folder,
      stdio: "ignore",
    });
    // Queues are refused until both nodes have committed to their version.
    await vi.waitUntil(async () => !((await run("queue.add", "jobs", "x")) instanceof Failure), {
      timeout: WAIT_LIMIT_MS,
    });
    await vi.waitUntil(
      () =>
        query("kvorum_ready").then(
          ({ length }) => length === 2,
          () => false,
        ),
      { timeout: WAIT_LIMIT_MS, interval: 250 },
    );
    const { node } = servers[0]!;
    const page = await metricsPage(node, new Security({ node, log: memoryLog().log }), null).render(
      FULL_ACCESS,
    );
    expect(page).toContain('kvorum_backup_age_seconds{keyspace="*"} +Inf');
    const backup = { keyspaces: [], time: Date.now(), tested: false, follows: true, interval: 3_600_000 };
    await new Promise((done) =>
      servers[0]!.node.backup!.recordBackup({ type: "backup-finished", backup }, done),
    );
    // An error, after the first scrape.
    await run("get", "jobs");
  });

  afterAll(async () => {
    if (prometheus?.kill("SIGKILL")) await once(prometheus, "exit");
    await Promise.all(servers.map((server) => server.close()));
    rmSync(folder, { recursive: true });
  });

  test("every rule evaluates, on metrics and labels that exist", async () => {
    expect(RULES).not.toEqual([]);
    // An application serves the metrics of its outbox, which test/features/postgres checks.
    for (const { expr, annotations } of RULES.filter(({ alert }) => !alert.startsWith("KvorumOutbox")))
      await expectRealSeries(expr, found(annotations.summary, /\$labels\.(\w+)/g));
  });

  test("every panel and variable of the dashboard has data, with the labels of its legend", async () => {
    for (const { expr, legendFormat = "" } of DASHBOARD.panels.flatMap(({ targets }) => targets ?? [])) {
      await expectRealSeries(expr, []);
      expect(await labelsOf(expr)).toEqual(expect.arrayContaining(found(legendFormat, /\{\{(\w+)/g)));
    }
    for (const variable of DASHBOARD.templating.list.filter((each) => each.type === "query")) {
      const [, selector, label] = /^label_values\((.*), (\w+)\)$/.exec(variable.query)!;
      expect(await labelsOf(selector!)).toContain(label);
    }
  });

  test("values are in the units that the rules assume", async () => {
    const { blocks, bsize } = statfsSync(folder);
    for (const truth of [
      `round(kvorum_disk_size_bytes / ${blocks * bsize}) == 1`,
      "round((kvorum_certificate_expiry_timestamp_seconds - time()) / 86400) == 1",
      "kvorum_backup_max_age_seconds == 7800",
      "min(kvorum_replica_has_leader) == 1",
      'kvorum_request_duration_seconds_bucket{le="+Inf"} == ignoring (le) kvorum_requests_total > 0',
    ])
      await expect.poll(() => query(truth), { message: truth }).not.toEqual([]);
  });

  test("metrics pass promtool", async () => {
    const { node } = servers[0]!;
    const page = metricsPage(node, new Security({ node, log: memoryLog().log }), null);
    expect(promtool(["check", "metrics"], await page.render(FULL_ACCESS))).toBe("");
    await labelsOf("kvorum_nodejs_active_handles");
    expect(await query("kvorum_nodejs_active_handles_total")).toEqual([]);
  });
});
