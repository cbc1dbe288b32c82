/** Three nodes with TLS, an application, a proxy and `backup --follow`, and the routines of their operator. */
import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { NodeStatus } from "../../../src/api/status.ts";
import { entryArguments, type Ports, serveArguments } from "../../../src/cli/shared/launch/layout.ts";
import { redundancyMissing } from "../../../src/cli/shared/launch/redundancy.ts";
import { RECOVERY_LEAP } from "../../../src/core/replication/recovery-leap.ts";
import { extent } from "../../extent.ts";
import { MAIN } from "../../runner/bundle.ts";
import { SHORT_LIVED, until } from "../cluster.testkit.ts";
import { type Counts, filesIn, recordsIn } from "./counts.testkit.ts";
import { Program } from "./program.testkit.ts";

const NODES = ["n1", "n2", "n3"];
/** These run for the whole year. n3 is the node that is replaced. */
const LONG_LIVED = ["n1", "n2", "application", "users", "proxy", "follower"];
const NODE_FLAGS = [
  // The log reaches its full size within the first half of the year.
  "--storage-log-segment-bytes=1MiB",
  "--storage-log-retain-bytes=4MiB",
  // Eight busy processes may share two cores, and should not spend them on heartbeats and elections.
  "--raft-heartbeat-interval=250ms",
  "--raft-election-timeout-min=1s",
  "--raft-election-timeout-max=1500ms",
];
/** The year has only a few drills, so the first one skips as far as a month of nightly ones. */
const TOKENS_OF_EARLIER_DRILLS = 2 ** 39;

/** Without those of Node.js, which adds nine for each kind of garbage collection when that first occurs. */
const LABELLED_SERIES = /^(?!kvorum_nodejs_)\w+\{/gm;

export class Deployment {
  readonly folder = mkdtempSync(join(tmpdir(), "kvorum-year-"));
  readonly #programs = new Map<string, Program>();
  readonly #ports: readonly Ports[];
  #ageMs = 0;

  /** Takes the ports of four nodes. Those of the fourth are for the application and the proxy. */
  constructor(ports: readonly Ports[]) {
    this.#ports = ports;
  }

  async start(): Promise<void> {
    await this.issueCertificates();
    for (const name of NODES) this.#startNode(name);
    await this.#startScript("operator");
    await this.#untilWhole();
    // A node writes its reserve of disk space after a minute, which must not count as the work of a round.
    await this.#moveClocks(120_000);
    const { http: site, resp: proxy } = this.#ports[3]!;
    await this.#startScript("application", String(site));
    const routing = ["--key=path:/:key", `--backend=127.0.0.1:${site}`, "--forget-after=1s"];
    this.#start("proxy", [MAIN, "proxy", "routes", `--listen=${proxy}`, ...routing]);
    this.#start("follower", [
      MAIN,
      "backup",
      this.#path("followed"),
      "--follow",
      "--resolution=3s",
      "--every=20s",
      "--keep=2",
    ]);
    const urls = [site, proxy].map((port) => `http://127.0.0.1:${port}`);
    await this.#startScript("users", `rediss://127.0.0.1:${this.#ports[0]!.resp}`, ...urls);
    await this.backUp();
  }

  ask<Result>(program: string, task: string, ...args: readonly unknown[]): Promise<Result> {
    return this.#programs.get(program)!.ask(task, ...args);
  }

  /** Moves all clocks of all processes, and waits until the cluster and the proxy serve again. */
  async leap(milliseconds: number): Promise<void> {
    await this.#moveClocks(milliseconds);
    const proxy = `http://127.0.0.1:${this.#ports[3]!.resp}/health`;
    await until(async () => (await this.ask("operator", "get", proxy)) !== null, "the proxy");
  }

  /** OpenSSL reads the machine's clock, so the certificates come from a process whose clocks do not leap. */
  async issueCertificates(): Promise<void> {
    for (const name of NODES) rmSync(this.#path("authority", name), { recursive: true, force: true });
    const issue = ["certs", "issue", ...NODES.map((name) => `${name}=127.0.0.1`)];
    await promisify(execFile)(process.execPath, [MAIN, ...issue, "--directory", this.#path("authority")]);
    cpSync(this.#path("authority"), this.#path("tls"), { recursive: true });
  }

  async replaceNode(): Promise<void> {
    await this.#programs.get("n3")!.kill();
    rmSync(this.#path("n3"), { recursive: true });
    this.#startNode("n3");
    await this.#untilWhole();
  }

  /** One keyspace is cheaper, and the follower backs up all of them. */
  async backUp(): Promise<void> {
    await this.#kvorum("backup", this.#path("backups"), "--keyspace=default", "--keep=3");
  }

  /**
   * Restores `default` under another name. Returns whether the copy's tokens have skipped ahead, as they must after
   * a loss. Merely higher ones would prove nothing, since any new keyspace begins above `default`.
   */
  async restoreDrill(copy: string): Promise<boolean> {
    const tokenOf = async (prefix: string): Promise<number> => {
      const reply = await this.#kvorum("exec", "LOCK.ACQUIRE", prefix + copy, "operator", "1000");
      return Number(/\d+$/m.exec(reply)![0]);
    };
    const issued = await tokenOf("");
    await this.#kvorum(
      "restore",
      this.#path("backups"),
      "--keyspace=default",
      `--as=${copy}`,
      `--tokens-above=${TOKENS_OF_EARLIER_DRILLS}`,
    );
    const restored = await tokenOf(`${copy}:`);
    await this.#kvorum("keyspace", "drop", copy, "--yes");
    return restored > issued + RECOVERY_LEAP / 2;
  }

  async count(): Promise<Counts> {
    await this.#untilFlushed();
    // Only a shard's leader reports its lags and queues, so one node's series come and go with its leaderships.
    const metrics = await Promise.all(NODES.map((name) => this.#get(name, "/metrics")));
    const ofProcess = async (name: string) => [name, await this.ask<Counts>(name, "count")] as const;
    const parts: (readonly [string, Counts])[] = [
      ...(await Promise.all(LONG_LIVED.map(ofProcess))),
      ["nodes", { "labelled series": metrics.flatMap((page) => page!.match(LABELLED_SERIES)!).length }],
      ["n1", await recordsIn(this.#path("n1"), (await this.#status("n1"))!)],
      ...["n1", "backups", "followed"].map((name) => [name, filesIn(this.#path(name))] as const),
    ];
    return Object.fromEntries(
      parts.flatMap(([owner, counts]) =>
        Object.entries(counts).map(([name, count]) => [`${owner} ${name}`, count]),
      ),
    );
  }

  async end(): Promise<void> {
    await Promise.all(Array.from(this.#programs.values(), (each) => each.kill()));
    rmSync(this.folder, { recursive: true });
  }

  async #moveClocks(milliseconds: number): Promise<void> {
    this.#ageMs += milliseconds;
    await Promise.all(Array.from(this.#programs.values(), (each) => each.ask("setAge", this.#ageMs)));
    await this.#untilWhole();
  }

  #path(...names: readonly string[]): string {
    return join(this.folder, ...names);
  }

  #start(name: string, args: readonly string[]): Program {
    const authority = this.#path("authority", "ca.crt");
    const env = {
      NODE_ENV: "production",
      NODE_EXTRA_CA_CERTS: authority,
      YEAR_AGE_MS: String(this.#ageMs),
      ...(!NODES.includes(name) && {
        KVORUM_URL: `kvorums://127.0.0.1:${this.#ports[0]!.resp}`,
        KVORUM_CA: authority,
      }),
    };
    const options = extent({ gate: true, soak: name === "n3" }) ? SHORT_LIVED : [];
    const program = new Program([...options, ...args], env, this.#path(`${name}.log`));
    this.#programs.set(name, program);
    return program;
  }

  async #startScript(name: string, ...args: readonly string[]): Promise<void> {
    const program = this.#start(name, [
      fileURLToPath(new URL(`${name}.testkit.mjs`, import.meta.url)),
      ...args,
    ]);
    await until(async () => program.output.includes("started"), `${name} to start`);
  }

  #startNode(name: string): void {
    const files = Object.entries({ cert: "node.crt", key: "node.key", ca: "ca.crt" });
    this.#start(name, [
      MAIN,
      ...serveArguments({ ...this.#ports[NODES.indexOf(name)]!, name, dataDir: this.#path(name) }),
      ...entryArguments({ initial: NODES.map((each, at) => ({ name: each, peer: this.#ports[at]!.peer })) }),
      ...NODE_FLAGS,
      ...files.map(([flag, file]) => `--tls-${flag}=${this.#path("tls", name, file)}`),
    ]);
  }

  #kvorum(...args: readonly string[]): Promise<string> {
    return this.ask("operator", "kvorum", ...args);
  }

  #get(node: string, path: string): Promise<string | null> {
    return this.ask("operator", "get", `https://127.0.0.1:${this.#ports[NODES.indexOf(node)]!.http}${path}`);
  }

  async #status(node: string): Promise<NodeStatus | null> {
    return JSON.parse((await this.#get(node, "/v1/status")) ?? "null") as NodeStatus | null;
  }

  /** Records are counted in n1's files, which lag by up to two seconds. A fast machine makes all deploys in that time. */
  #untilFlushed(): Promise<void> {
    let most = 0;
    return until(async () => {
      const { overlayBytes } = (await this.#status("n1"))!.storage;
      most = Math.max(most, overlayBytes);
      return overlayBytes <= most / 2;
    }, "n1 to flush");
  }

  #untilWhole(): Promise<void> {
    return until(async () => {
      if ((await this.#get("n3", "/health/ready")) === null) return false;
      const states = await Promise.all(NODES.map((name) => this.#status(name)));
      return (
        states.every((state): state is NodeStatus => state?.ready === true) &&
        redundancyMissing(states) === null
      );
    }, "all shards to have all replicas");
  }
}
