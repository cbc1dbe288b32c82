/**
 * Real nodes, from the commands of docs/operating/deploying.md and the arguments, environment and probes in deploy/.
 * A container is a process with a loopback address of its own, which only Linux has at hand.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { RESTART_EXIT_CODE } from "../../../src/server/processes/restart.ts";
import { missing } from "../../requirements.ts";
import { MAIN } from "../../runner/bundle.ts";
import { soakTest } from "../../soak.testkit.ts";
import { blocksOf, commandsOf, ROOT, run } from "./readme.testkit.ts";
import {
  composeContainers,
  type Container,
  IMAGE,
  POD,
  podContainers,
  type Probe,
} from "./recipes.testkit.ts";

const BLOCKS = blocksOf(readFileSync(join(ROOT, "docs/operating/deploying.md"), "utf8"));
const PRELOAD = ["--import", new URL("hosts.testkit.mjs", import.meta.url).href];

let folder: string;
/** In place of 7410, 7411 and 7412. */
let ports: readonly number[];
let hosts: Record<string, string>;
const started: Instance[] = [];

class Instance {
  restarts = 0;
  readonly #address: string;
  readonly #env: Record<string, string>;
  #child: ChildProcess;

  constructor({ args, env, mounts }: Container, address: string) {
    const located = (value: string): string => {
      const mount = Object.keys(mounts).find((path) => value.startsWith(path));
      if (mount !== undefined) return join(folder, mounts[mount]!, value.slice(mount.length));
      return value
        .replace("0.0.0.0", address)
        .replaceAll(/:741(\d)/g, (_, last) => `:${ports[Number(last)]}`);
    };
    this.#address = address;
    this.#env = {
      ...Object.fromEntries(Object.entries(env).map(([name, value]) => [name, located(value)])),
      ...Object.fromEntries(
        ["RESP", "HTTP", "PEER"].map((name, i) => [`KVORUM_${name}_PORT`, String(ports[i])]),
      ),
      TEST_HOSTS: join(folder, "hosts.json"),
    };
    hosts[env["KVORUM_ADVERTISE_HOST"]!] = address;
    writeFileSync(join(folder, "hosts.new"), JSON.stringify(hosts));
    renameSync(join(folder, "hosts.new"), join(folder, "hosts.json"));
    this.#child = this.#start(args);
    started.push(this);
  }

  #start(args: readonly string[]): ChildProcess {
    const child = spawn(process.execPath, [...PRELOAD, MAIN, ...args], { env: this.#env, stdio: "ignore" });
    return child.once("exit", (code) => {
      if (code !== RESTART_EXIT_CODE) return;
      this.restarts++;
      this.#child = this.#start(args);
    });
  }

  /** The exit code, then the output. */
  exec(...args: readonly string[]): Promise<string> {
    return new Promise((done) => {
      execFile(process.execPath, [...PRELOAD, ...args], { env: this.#env }, (error, out, err) =>
        done(`${error?.code ?? 0} ${out}${err}`),
      );
    });
  }

  /** Polled: a node is ready before the first administrator exists, and before it has noticed which peers are there. */
  async expect(command: string, outcome: RegExp): Promise<void> {
    await expect.poll(() => this.exec(MAIN, ...command.split(" ")), { interval: 1000 }).toMatch(outcome);
  }

  /** As the kubelet asks: by address, without a login, trusting any certificate. */
  probe({ httpGet: { path, port, scheme } }: Probe): Promise<number | string | undefined> {
    const { containerPort } = POD.ports.find(({ name }) => name === port)!;
    const url = `${scheme}://${this.#address}:${ports[containerPort - 7410]}${path}`;
    return new Promise((done) => {
      get(url, { rejectUnauthorized: false, agent: false }, (response) =>
        done(response.resume().statusCode),
      ).on("error", ({ message }) => done(message));
    });
  }

  async stop(signal: NodeJS.Signals): Promise<number | null> {
    if (this.#child.kill(signal)) await once(this.#child, "exit");
    return this.#child.exitCode;
  }
}

/** Makes the certificates and the password as the page's block with these words does. */
function prepare(words: string): void {
  const script = commandsOf(BLOCKS.find(({ code }) => code.includes(words))!.code)
    .filter((command) => /^(\w+=|kvorum certs|\(umask)/.test(command))
    .map((command) => command.replace(/^kvorum/, `"${process.execPath}" "${MAIN}"`));
  run("/bin/sh", ["-ec", script.join("\n")], folder);
}

async function untilReady(instances: readonly Instance[]): Promise<void> {
  for (const each of instances)
    await expect.poll(() => each.probe(POD.readinessProbe), { interval: 300 }).toBe(200);
}

const stopAll = (instances: readonly Instance[], signal = IMAGE.stopSignal): Promise<(number | null)[]> =>
  Promise.all(instances.map((each) => each.stop(signal)));

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "kvorum-deploy-"));
  ports = await freePorts(3);
  hosts = {};
});

afterEach(async () => {
  await stopAll(started.splice(0), "SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});

describe.skipIf(missing("Linux", process.platform !== "linux"))("the recipe for", () => {
  test("Compose founds a cluster that becomes healthy and stops cleanly", async () => {
    prepare("docker compose up");
    const [first, ...others] = composeContainers();
    const n1 = new Instance(first!, "127.0.0.1");
    const health = (): Promise<string> =>
      n1.exec(IMAGE.healthCheck[1]!.replace("/opt/kvorum", join(ROOT, "deploy/docker")));
    await expect.poll(health, { interval: 1000 }).toMatch(/^1 .*"ready":false/);
    const all = [n1, ...others.map((container, i) => new Instance(container, `127.0.0.${i + 2}`))];
    await untilReady(all);
    await expect.poll(health, { interval: 1000 }).toMatch(/^0 /);
    await n1.expect("status", /^0 .*3 of 3 nodes ready/);
    expect(await stopAll(all)).toEqual([0, 0, 0]);
  });

  soakTest("Kubernetes spares a waiting pod, and survives new addresses and a rolling restart", async () => {
    prepare("kubectl create namespace");
    const containers = podContainers("kvorum", "kvorum-certs/pods");
    const pod = (ordinal: number, subnet: number): Instance =>
      new Instance(containers[ordinal]!, `127.0.${subnet}.${ordinal + 1}`);
    const alone = pod(0, 1);
    await expect.poll(() => alone.probe(POD.startupProbe)).toBe(200);
    await expect.poll(() => alone.probe(POD.livenessProbe)).toBe(200);
    await expect.poll(() => alone.probe(POD.readinessProbe)).toBe(503);
    const founders = [alone, pod(1, 1), pod(2, 1)];
    await untilReady(founders);
    await alone.expect("set greeting hello", /^0 OK/);
    expect(await stopAll(founders)).toEqual([0, 0, 0]);

    const moved = [pod(0, 2), pod(1, 2)];
    await untilReady(moved);
    await moved[0]!.expect("node restart kvorum-1 --timeout 0", /^4 .*needs kvorum-1 while .*kvorum-2/s);
    moved.push(pod(2, 2));
    await untilReady(moved);
    expect(await moved[0]!.exec(MAIN, "node", "restart", "--rolling")).toMatch(
      /^0 (ok {2}kvorum-\d restarted.*\n){3}/,
    );
    expect(moved.map(({ restarts }) => restarts)).not.toContain(0);
    await moved[2]!.expect("get greeting", /^0 "?hello/);
  });
});
