/** A real cluster for tests: one process per node, on free loopback ports, with data in a temporary directory. */
import { type ChildProcess, spawn } from "node:child_process";
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import type { AdminRequest, AdminResult } from "../../src/api/admin.ts";
import type { NodeStatus } from "../../src/api/status.ts";
import { freeNodePorts } from "../../src/cli/shared/launch/free-ports.ts";
import { entryArguments, type Ports, serveArguments } from "../../src/cli/shared/launch/layout.ts";
import { redundancyMissing } from "../../src/cli/shared/launch/redundancy.ts";
import type { ControlGroup } from "../control-group.testkit.ts";
import { MAIN } from "../runner/bundle.ts";
import { WAIT_LIMIT_MS } from "../timeout.ts";

export interface ClusterOptions {
  /** Opens the ports for cluster-aware clients. */
  readonly clusterPorts?: boolean;
  /** Of the default keyspace. */
  readonly shards?: number;
  /** Further options of every node. */
  readonly args?: readonly string[];
  /** For long runs under load: V8 optimises the nodes, as it does for users. */
  readonly optimised?: boolean;
  /** Nodes get names, directories and ports only, as a new user's do. */
  readonly defaults?: boolean;
}

/** Several, so that every node leads some. */
const SHARDS = 8;

/**
 * Options of Node for a node that lives too briefly to repay V8's optimising compiler: without it, the
 * start and the first thousand writes take a third less processor time.
 */
export const SHORT_LIVED: readonly string[] = ["--no-opt"];

export class TestNode {
  readonly name: string;
  ports: Required<Ports>;
  readonly directory: string;
  args: readonly string[];
  /** What the kit chooses for the node. `args` override it. */
  presets: readonly string[] = [];
  /** Options of Node itself. */
  execArgv: readonly string[] = SHORT_LIVED;
  /** Which version runs. */
  main = MAIN;
  /** The control group in which it starts. */
  group: ControlGroup | null = null;
  #process: ChildProcess | null = null;

  constructor(name: string, ports: Required<Ports>, directory: string, args: readonly string[]) {
    this.name = name;
    this.ports = ports;
    this.directory = directory;
    this.args = args;
  }

  get isRunning(): boolean {
    return this.#process !== null;
  }

  start(): void {
    const serve = serveArguments({ ...this.ports, name: this.name, dataDir: this.directory });
    const args = [...this.execArgv, this.main, ...serve, ...this.presets, ...this.args];
    const [program, rest] = this.group?.command([process.execPath, ...args]) ?? [process.execPath, args];
    const child = spawn(program, rest, { stdio: ["ignore", "pipe", "pipe"] });
    const log = createWriteStream(`${this.directory}.log`, { flags: "a" });
    child.stdout.pipe(log, { end: false });
    child.stderr.pipe(log, { end: false });
    this.#process = child;
    // The pipes can still hold output when the process has exited.
    child.once("close", () => log.end());
    child.once("exit", () => {
      if (this.#process === child) this.#process = null;
    });
  }

  /** Sends a signal; after SIGKILL or SIGTERM resolves once the process is gone. */
  async signal(signal: NodeJS.Signals): Promise<void> {
    const child = this.#process;
    if (child === null) return;
    const ends = signal === "SIGKILL" || signal === "SIGTERM";
    child.kill(signal);
    if (ends) await new Promise((done) => child.once("exit", done));
  }

  async status(): Promise<NodeStatus | null> {
    try {
      const response = await fetch(`http://127.0.0.1:${this.ports.http}/v1/status`, {
        signal: AbortSignal.timeout(10_000),
      });
      return (await response.json()) as NodeStatus;
    } catch {
      // It does not run, or not yet.
      return null;
    }
  }

  /** A number of its `/metrics`. */
  async metric(name: string): Promise<number> {
    const page = await fetch(`http://127.0.0.1:${this.ports.http}/metrics`);
    return Number(new RegExp(`^kvorum_${name} (.*)$`, "m").exec(await page.text())?.[1]);
  }

  async admin(request: AdminRequest): Promise<AdminResult> {
    const response = await fetch(`http://127.0.0.1:${this.ports.http}/v1/admin`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(request),
    });
    return (await response.json()) as AdminResult;
  }

  /** A client that fails a command at once when its connection is lost, instead of sending it again. */
  client(): Redis {
    const redis = new Redis(this.ports.resp, "127.0.0.1", {
      maxRetriesPerRequest: 0,
      retryStrategy: () => 50,
      enableOfflineQueue: false,
      lazyConnect: false,
    });
    redis.on("error", () => undefined);
    return redis;
  }

  /** Such a client, once it is connected. */
  async connected(): Promise<Redis> {
    const redis = this.client();
    try {
      await until(async () => redis.status === "ready", `a connection to ${this.name}`);
    } catch (error) {
      redis.disconnect();
      throw error;
    }
    return redis;
  }
}

export class TestCluster {
  readonly nodes: TestNode[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), "kvorum-cluster-"));
  readonly #options: ClusterOptions;

  private constructor(options: ClusterOptions) {
    this.#options = options;
  }

  static async create(size: number, options: ClusterOptions = {}): Promise<TestCluster> {
    const cluster = new TestCluster(options);
    const ports = await freeNodePorts(size);
    const initial = ports.map(({ peer }, i) => ({ name: `n${i + 1}`, peer }));
    ports.forEach((own, i) => {
      const more = options.clusterPorts === true ? [`--cluster-port=${own.cluster}`] : [];
      cluster.#add(`n${i + 1}`, own, [...entryArguments({ initial }), ...more]);
    });
    return cluster;
  }

  /** Starts the nodes that do not run. */
  start(): void {
    for (const node of this.nodes) if (!node.isRunning) node.start();
  }

  /** For the typed client. */
  get url(): string {
    return `kvorum://${this.nodes.map(({ ports }) => `127.0.0.1:${ports.resp}`).join(",")}`;
  }

  /** With -9; resolves when all are ready again. */
  async killAndRestart(nodes: readonly TestNode[]): Promise<void> {
    await Promise.all(nodes.map((node) => node.signal("SIGKILL")));
    for (const node of nodes) node.start();
    await this.untilReady();
  }

  /** A further node, started with the addresses of the present ones. */
  async join(name: string): Promise<TestNode> {
    const [own] = await freeNodePorts(1);
    const members = this.nodes.map((node) => ({ name: node.name, peer: node.ports.peer }));
    const node = this.#add(name, own!, entryArguments({ join: members }));
    node.start();
    return node;
  }

  /** All nodes end, and are started where `ports` says, by their places in the cluster. */
  async move(ports: readonly Required<Ports>[]): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.signal("SIGTERM")));
    const initial = this.nodes.map(({ name }, i) => ({ name, peer: ports[i]!.peer }));
    this.nodes.forEach((node, i) => {
      node.ports = ports[i]!;
      // Each has the list in another order.
      node.args = entryArguments({ initial: [...initial.slice(i), ...initial.slice(0, i)] });
      node.start();
    });
  }

  #add(name: string, ports: Required<Ports>, args: readonly string[]): TestNode {
    const node = new TestNode(name, ports, join(this.#directory, name), args);
    const { shards = SHARDS, args: common = [], optimised = false, defaults = false } = this.#options;
    if (defaults || optimised) node.execArgv = [];
    if (!defaults) node.presets = [`--default-shards=${shards}`, ...common];
    this.nodes.push(node);
    return node;
  }

  /** Until each node that runs has been ready. It asks one node at a time, to leave the processor to them. */
  async untilReady(): Promise<void> {
    for (const node of this.nodes) {
      const isDone = async (): Promise<boolean> => !node.isRunning || (await node.status())?.ready === true;
      await until(isDone, `${node.name} to be ready`);
    }
    if (!this.nodes.some((node) => node.isRunning)) throw new Error("all nodes have ended");
  }

  /** Until the cluster can spare a node again. */
  async untilWhole(): Promise<void> {
    await until(async () => {
      const states = await Promise.all(this.nodes.map((node) => node.status()));
      return (
        states.every((state): state is NodeStatus => state?.ready === true) &&
        redundancyMissing(states) === null
      );
    }, "all shards to have all replicas");
  }

  /** The node that leads the first shard of a keyspace. Waits for the end of an election. */
  async leaderOf(keyspace: string): Promise<TestNode> {
    let leader: TestNode | undefined;
    await until(async () => {
      const states = await Promise.all(this.nodes.map((node) => node.status()));
      leader = this.nodes.find((_, i) => {
        const shard = states[i]?.keyspaces.find(({ name }) => name === keyspace)?.shardList[0];
        return shard !== undefined && shard.leader === states[i]?.id;
      });
      return leader !== undefined;
    }, `a leader of ${keyspace}`);
    return leader!;
  }

  /** The node that leads most shards right now. */
  async busiestLeader(): Promise<TestNode> {
    const running = this.nodes.filter((node) => node.isRunning);
    const leads = await Promise.all(
      running.map(async (node) => {
        const status = await node.status();
        return status?.replicas.filter((replica) => replica.role === "leader").length ?? 0;
      }),
    );
    return running[leads.indexOf(Math.max(...leads))]!;
  }

  async end(): Promise<void> {
    await Promise.all(
      this.nodes.map(async (node) => {
        await node.signal("SIGCONT");
        await node.signal("SIGKILL");
      }),
    );
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** Waits for what surely comes, on slow and busy machines too. */
export async function until(condition: () => Promise<boolean>, what: string): Promise<void> {
  const deadline = performance.now() + WAIT_LIMIT_MS;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`waited ${WAIT_LIMIT_MS} ms for ${what}`);
    await sleep(100);
  }
}

export const sleep = (milliseconds: number): Promise<void> =>
  new Promise((done) => void setTimeout(done, milliseconds));
