/** Three real nodes under load, as an operator sees them: through `kvorum doctor`, and through the shipped alerts. */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Redis } from "ioredis";
import { expect, onTestFinished } from "vitest";
import type { Diagnosis, Note } from "../../../src/node/report/diagnosis.ts";
import { sleep, TestCluster, type TestNode } from "../../cluster/cluster.testkit.ts";
import { ControlGroup, type Limits } from "../../control-group.testkit.ts";
import { MAIN } from "../../runner/bundle.ts";
import { copyOfFiles, found, promtool, RULES } from "./files.testkit.ts";

const FAULTS = new URL("faults.testkit.mjs", import.meta.url).href;
/** Prometheus' default. */
const SCRAPE_TIMEOUT_MS = 10_000;
const USED_METRICS = new Set(RULES.flatMap(({ expr }) => found(expr, /\b(kvorum_\w+)/g)));

const mountArguments = (folder: string, size: string): string[] => [
  "-t",
  "tmpfs",
  "-o",
  `size=${size}`,
  "none",
  folder,
];

export function canMount(): boolean {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-volume-"));
  const isMounted = spawnSync("mount", mountArguments(folder, "1m")).status === 0;
  if (isMounted) execFileSync("umount", [folder]);
  rmSync(folder, { recursive: true });
  return isMounted;
}

/** The values by series, with the labels that the shipped scrape job adds. */
async function scrapeOf({ name, ports }: TestNode): Promise<[series: string, value: string][]> {
  const target = `job="kvorum",cluster="main",instance="${name}"`;
  const page = await fetch(`http://127.0.0.1:${ports.http}/metrics`, {
    signal: AbortSignal.timeout(SCRAPE_TIMEOUT_MS),
  })
    .then((response) => (response.ok ? response.text() : null))
    .catch(() => null);
  const samples = [...(page ?? "").matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].filter(([, metric]) =>
    USED_METRICS.has(metric!),
  );
  return [
    [`up{${target}}`, page === null ? "0" : "1"],
    ...samples.map(([, metric, labels = "", value]): [string, string] => [
      `${metric}{${target},${labels}}`,
      value!,
    ]),
  ];
}

export class WatchedCluster {
  readonly cluster: TestCluster;
  readonly folder = copyOfFiles();
  readonly #scrapes: Map<string, string>[] = [];
  readonly #clients: Redis[] = [];
  readonly #loops: Promise<void>[] = [];
  readonly #volumes: string[] = [];
  #isOver = false;

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  /** Its nodes do not run yet. It ends with the test. */
  static async create(): Promise<WatchedCluster> {
    const watched = new WatchedCluster(await TestCluster.create(3, { shards: 1, optimised: true }));
    onTestFinished(() => watched.#end());
    return watched;
  }

  /** The node that meets the trouble. */
  get victim(): TestNode {
    return this.cluster.nodes[0]!;
  }

  /** As `faults.testkit.mjs` describes. */
  prepareFault(query: string): void {
    this.victim.execArgv = [`--import=${FAULTS}?${query}`];
  }

  limit(limits: Limits): ControlGroup {
    return (this.victim.group = new ControlGroup(limits));
  }

  mountVolumes(nodes: readonly TestNode[], size: string): void {
    for (const { directory } of nodes) {
      mkdirSync(directory);
      execFileSync("mount", mountArguments(directory, size));
      this.#volumes.push(directory);
    }
  }

  /** Starts the nodes, and clients that write and read through each of them. */
  async start(): Promise<void> {
    this.cluster.start();
    await this.cluster.untilWhole();
    for (const node of this.cluster.nodes) {
      const redis = await node.connected();
      this.#clients.push(redis);
      const keys = Array.from({ length: 20 }, (_, i) => `${node.name}:${i}`);
      this.repeat(async () => {
        // Troubles make requests fail, which the nodes count.
        await Promise.allSettled(
          keys.map((key, i) => (i % 2 === 0 ? redis.set(key, "x".repeat(100)) : redis.get(key))),
        );
        await sleep(10);
      });
    }
  }

  /** Until the test ends. */
  repeat(step: () => Promise<void>): void {
    const loop = async (): Promise<void> => {
      while (!this.#isOver) await step();
    };
    this.#loops.push(loop());
  }

  /** Each scrape stands for one minute, so that the alerts' times pass in seconds. */
  async scrape(minutes = 1): Promise<void> {
    for (let minute = 0; minute < minutes; minute++) {
      const [pages] = await Promise.all([Promise.all(this.cluster.nodes.map(scrapeOf)), sleep(500)]);
      this.#scrapes.push(new Map(pages.flat()));
    }
  }

  /** The alerts that have ever fired, or throughout the last `minutes`. Each is followed by the node that it names. */
  firedAlerts(minutes?: number): string[] {
    const input_series = [...new Set(this.#scrapes.flatMap((scrape) => [...scrape.keys()]))].map(
      (series) => ({
        series,
        values: this.#scrapes.map((scrape) => scrape.get(series) ?? "stale").join(" "),
      }),
    );
    const expr = `count_over_time(ALERTS{alertstate="firing"}[${minutes ?? this.#scrapes.length}m]) >= ${minutes ?? 1}`;
    const promql_expr_test = [{ expr, eval_time: `${this.#scrapes.length - 1}m`, exp_samples: [] }];
    const file = join(this.folder, "tests.yml");
    writeFileSync(
      file,
      JSON.stringify({
        rule_files: ["kvorum.rules.yml"],
        tests: [{ interval: "1m", input_series, promql_expr_test }],
      }),
    );
    // Told to expect none, promtool lists those that it has got.
    const complaint = promtool(["test", "rules", file]);
    const fired = found(complaint, /\{(alertname=.*?)\}/g).map((labels) =>
      found(labels, /\b(?:alertname|instance|peer)="(\w+)"/g).join(" "),
    );
    if (fired.length === 0) expect(complaint).toBe("");
    return fired;
  }

  /** Runs a command against the last node. */
  kvorum(...args: readonly string[]): Promise<{ failure: Error | null; stdout: string }> {
    const env = {
      KVORUM_URL: `127.0.0.1:${this.cluster.nodes.at(-1)!.ports.http}`,
    };
    return new Promise((done) =>
      execFile(process.execPath, [MAIN, ...args], { env }, (failure, stdout) => done({ failure, stdout })),
    );
  }

  async findings(): Promise<Note[]> {
    const { stdout } = await this.kvorum("doctor", "--json", "--ignore=no-users");
    const { problems, notes } = JSON.parse(stdout) as Diagnosis;
    return [...problems, ...notes];
  }

  async #end(): Promise<void> {
    this.#isOver = true;
    for (const redis of this.#clients) redis.disconnect();
    await Promise.all(this.cluster.nodes.map((node) => node.signal("SIGKILL")));
    await Promise.all(this.#loops);
    for (const volume of this.#volumes) execFileSync("umount", [volume]);
    this.victim.group?.remove();
    await this.cluster.end();
    rmSync(this.folder, { recursive: true });
  }
}
