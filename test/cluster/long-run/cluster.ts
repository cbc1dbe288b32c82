/** The processes of the long run: three nodes and two object servers under memory limits, and the load. */
import { execFile } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { NodeStatus } from "../../../src/api/status.ts";
import { entryArguments, HOST, nodeLayout, serveArguments } from "../../../src/cli/shared/launch/layout.ts";
import { ControlGroup } from "../../control-group.testkit.ts";
import { MAIN } from "../../runner/bundle.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { type Counts, filesIn } from "../year/counts.testkit.ts";
import { Program } from "../year/program.testkit.ts";

export const NODE_MEMORY_BYTES = 512 * 2 ** 20;
const SERVER_MEMORY_BYTES = 256 * 2 ** 20;
export const BACKUPS = "backups";
const SERVERS = ["s1", "s2"];
export const MEASURED = ["n1", "n2", "n3", ...SERVERS];
/** Measuring the live heap takes a full collection, which also shrinks the process. So n1 and s1 are left alone. */
const COLLECTED = ["n2", "n3", "s2"];

const script = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

export class Cluster {
  readonly #folder: string;
  readonly #nodes;
  readonly #env: NodeJS.ProcessEnv;
  readonly #arguments = new Map<string, readonly string[]>();
  readonly #groups = new Map<string, ControlGroup>();
  readonly #programs = new Map<string, Program>();
  #starts = 0;

  constructor(folder: string, firstPort: number) {
    this.#folder = folder;
    this.#nodes = [1, 2, 3].map((number) => nodeLayout(number, firstPort, folder));
    const addresses = this.#nodes.map(({ resp }) => `${HOST}:${resp}`);
    this.#env = {
      NODE_ENV: "production",
      YEAR_AGE_MS: "0",
      KVORUM_URL: `kvorum://${addresses.join()}`,
    };
    for (const node of this.#nodes)
      this.#arguments.set(node.name, [
        MAIN,
        ...serveArguments(node),
        ...entryArguments({ initial: this.#nodes }),
      ]);
    const sites = SERVERS.map((name, index) => {
      const port = firstPort + 30 + index;
      this.#arguments.set(name, [script("../year/application.testkit.mjs"), String(port)]);
      return `http://${HOST}:${port}`;
    });
    this.#arguments.set("load", [script("load.testkit.mjs"), addresses.join(), sites.join()]);
  }

  async start(): Promise<void> {
    for (const { name } of this.#nodes) this.#start(name, NODE_MEMORY_BYTES);
    for (const { name, http } of this.#nodes)
      await this.#untilStarted(name, async () => (await statusAt(http))?.ready === true);
    for (const name of [...SERVERS, "load"]) {
      this.#start(name, name === "load" ? Infinity : SERVER_MEMORY_BYTES);
      await this.#untilStarted(name, async () => this.#programs.get(name)!.output.includes("started"));
    }
    await this.load("fill");
  }

  load<Result>(task: string, ...args: readonly unknown[]): Promise<Result> {
    return this.#programs.get("load")!.ask(task, ...args);
  }

  async kvorum(...args: readonly string[]): Promise<void> {
    await promisify(execFile)(process.execPath, [MAIN, ...args], { env: this.#env, cwd: this.#folder });
  }

  async restart(name: string): Promise<void> {
    await this.#programs.get(name)!.kill();
    this.#spawn(name);
  }

  /** Describes each process that has ended by itself. */
  ended(): string[] {
    return [...this.#programs]
      .filter(([, program]) => !program.isRunning)
      .map(
        ([name]) => `${name} ${this.#groups.get(name)!.memoryKills > 0 ? "ran out of memory" : "has ended"}`,
      );
  }

  /** Figures by process and name. A process that does not answer is marked as `unanswered`. */
  async measure(collects: boolean): Promise<Counts> {
    const counts: Counts = {};
    for (const [name, program] of this.#programs) {
      const figures = await this.#measureProcess(name, program, collects).catch(() => ({ unanswered: 1 }));
      for (const [figure, value] of Object.entries(figures)) counts[`${name} ${figure}`] = value;
    }
    for (const { name, dataDir } of this.#nodes)
      for (const [kind, count] of Object.entries(filesIn(dataDir))) counts[`${name} ${kind}`] = count;
    // Every election raises the term of its group.
    const status = await statusAt(this.#nodes[0]!.http);
    if (status !== null) counts["terms"] = status.replicas.reduce((sum, { term }) => sum + term, 0);
    return counts;
  }

  async end(): Promise<void> {
    await Promise.all(Array.from(this.#programs.values(), (each) => each.kill()));
    for (const group of this.#groups.values()) group.remove();
  }

  /** Keeps the samples and logs. */
  removeData(): void {
    for (const folder of [...this.#nodes.map(({ dataDir }) => dataDir), join(this.#folder, BACKUPS)])
      rmSync(folder, { recursive: true, force: true });
  }

  async #measureProcess(name: string, program: Program, collects: boolean): Promise<Counts> {
    const usage = {
      ...(await program.ask<Counts>("usage")),
      anonymous: this.#groups.get(name)!.anonymousBytes,
    };
    return collects && COLLECTED.includes(name)
      ? { ...(await program.ask<Counts>("count")), ...usage }
      : usage;
  }

  #start(name: string, memoryBytes: number): void {
    this.#groups.set(name, new ControlGroup({ memoryBytes }));
    this.#spawn(name);
  }

  #spawn(name: string): void {
    const snapshots = ["--heapsnapshot-signal=SIGUSR2", `--diagnostic-dir=${this.#folder}`];
    const args = [...snapshots, ...this.#arguments.get(name)!];
    const log = join(this.#folder, `${++this.#starts}-${name}.log`);
    this.#programs.set(name, new Program(args, this.#env, log, this.#groups.get(name)));
  }

  async #untilStarted(name: string, hasStarted: () => Promise<boolean>): Promise<void> {
    const program = this.#programs.get(name)!;
    const deadline = performance.now() + WAIT_LIMIT_MS;
    while (!(await hasStarted())) {
      if (!program.isRunning || performance.now() > deadline)
        throw new Error(`${name} did not start:\n${program.output.slice(-1500)}`);
      await sleep(200);
    }
  }
}

function statusAt(port: number): Promise<NodeStatus | null> {
  return fetch(`http://${HOST}:${port}/v1/status`, { signal: AbortSignal.timeout(WAIT_LIMIT_MS) })
    .then((response) => response.json() as Promise<NodeStatus>)
    .catch(() => null);
}
