/** The course names files that exist, and its commands print what it shows and leave nothing behind. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import type { NodeStatus } from "../../../src/api/status.ts";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { CHAPTERS } from "../../../src/sim/playground/lessons/lessons.ts";
import { SHORT_LIVED } from "../../cluster/cluster.testkit.ts";
import { lacks } from "../../requirements.ts";
import { MAIN } from "../../runner/bundle.ts";
import { releaseTest } from "../../soak.testkit.ts";
import { blocksOf, exchangesOf, ROOT, withPorts } from "./readme.testkit.ts";

const pageOf = (chapter: string): string => readFileSync(join(ROOT, `docs/course/${chapter}.md`), "utf8");

test.each(CHAPTERS)("$id names only sources and experiments that exist", ({ id }) => {
  const named = [...pageOf(id).matchAll(/`(src\/\S+)`|`npm run experiments (\w+)`/g)];
  const paths = named.map(([, source, experiment]) => source ?? `experiments/results/${experiment}.json`);
  expect(paths).not.toEqual([]);
  expect(paths.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});

describe.skipIf(lacks("redis-cli"))("on a new cluster", () => {
  test("every chapter has commands", () => {
    for (const { id } of CHAPTERS) expect(pageOf(id)).toContain("```console\n$ ");
  });

  for (const { id } of CHAPTERS)
    releaseTest(`the commands of ${id} print what it shows, and leave the cluster as it was`, async () => {
      const { base, type } = await startCluster();
      const found = stateOf(type, base);
      const { code } = blocksOf(pageOf(id)).find(({ language }) => language === "console")!;
      for (const { command, output } of exchangesOf(code)) {
        const printed = (): string => type(withPorts(command, base));
        if (output === "" && code.includes(`${command}    # fails`)) expect(printed()).toMatch(/^\(error\)/);
        else if (code.includes(`${command}    # a moment later\n${output}`))
          await expect.poll(printed).toBe(output);
        else if (output === "") expect(`${command}\n${printed()}`).not.toContain("\n(error)");
        else expect([command, printed()]).toEqual([command, output]);
      }
      await expect.poll(() => stateOf(type, base)).toEqual(found);
    });
});

/** The members, the keyspaces, and the keys that each node can read. */
function stateOf(type: (line: string) => string, base: number): unknown {
  const status = JSON.parse(type(`curl -sf 127.0.0.1:${base + 1}/v1/status`)) as NodeStatus;
  return {
    names: [...status.nodes, ...status.keyspaces].map(({ name }) => name),
    keys: [0, 10, 20].map((offset) => type(`redis-cli -p ${base + offset} keys '*'`)),
  };
}

/** `type` runs a line of the shell, and throws if that fails. */
async function startCluster(): Promise<{ base: number; type: (line: string) => string }> {
  const cwd = mkdtempSync(join(tmpdir(), "kvorum-course-"));
  const base = (await freePorts(34))[0]!;
  const cluster = spawn(process.execPath, [...SHORT_LIVED, MAIN, "dev", "--base-port", String(base)], {
    cwd,
  });
  const exited = once(cluster, "exit");
  onTestFinished(async () => {
    cluster.kill("SIGTERM");
    await exited;
    rmSync(cwd, { recursive: true, force: true });
  });
  let printed = "";
  for (const stream of [cluster.stdout, cluster.stderr]) stream.on("data", (text) => (printed += text));
  await expect.poll(() => printed).toContain("redis-cli -p");
  const urls = [1, 11, 21].map((offset) => `http://127.0.0.1:${base + offset}`);
  const type = (line: string): string => {
    const script = line
      .replace("npx kvorum", `"${process.execPath}" "${MAIN}"`)
      .replace("redis-cli", "redis-cli --no-raw");
    const env = { ...process.env, KVORUM_URL: urls.join() };
    const { status, stdout, stderr } = spawnSync("sh", ["-c", script], { cwd, env, encoding: "utf8" });
    if (status !== 0) throw new Error(`${line}: ${stdout}${stderr}`);
    // redis-cli adds the duration of a slow command.
    return stdout.replaceAll(/^\([\d.]+s\)\n/gm, "").trim();
  };
  return { base, type };
}
