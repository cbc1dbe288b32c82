/** The command `kvorum chaos`: its options, its exit codes, and what it leaves behind. */
import { execFile, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { MAIN } from "../../runner/bundle.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { SHORT_LIVED } from "../cluster.testkit.ts";
import { temporaryDirectory } from "./chaos.testkit.ts";

test("Ctrl-C in the middle leaves no process and no directory, and the exit code is not 0", async () => {
  const directory = temporaryDirectory();
  const child = spawn(
    process.execPath,
    [...SHORT_LIVED, MAIN, "chaos", "--faults", "pause", "--seconds", "60"],
    {
      stdio: ["ignore", "pipe", "ignore"],
      env: { ...process.env, TMPDIR: directory },
    },
  );
  let out = "";
  const exited = new Promise<number | null>((resolve) => void child.once("exit", resolve));
  await new Promise<void>((resolve) => {
    child.stdout.on("data", (chunk: Buffer) => {
      out += chunk.toString();
      if (out.includes("SIGSTOP")) resolve();
    });
    void exited.then(() => resolve());
  });
  child.kill("SIGINT");
  expect(await exited).toBe(1);
  const data = /data in (\S+)/.exec(out)![1]!;
  expect(data.startsWith(directory)).toBe(true);
  expect(existsSync(data)).toBe(false);
  expect(await processesWith(data)).toEqual([]);
});

test.each(["gossip", "quorum"])(
  "%s replicas converge after a kill, with all adds and removes",
  async (replication) => {
    const args = ["--replication", replication, "--faults", "kill", "--seconds", "3", "--seed", "6"];
    const { code, stdout } = await kvorum("chaos", ...args, "--directory", temporaryDirectory());
    expect(stdout).toMatch(/faults +kill.*ok +replicas converge\nok +what merging-sets promise/s);
    expect(stdout).toMatch(/^verdict +everything holds$/m);
    expect(code).toBe(0);
  },
);

describe("wrong options", () => {
  const cases: readonly (readonly [args: readonly string[], message: RegExp])[] = [
    [["--faults", "kill,quake"], /no fault "quake".*\n.*kill, pause, restart, wipe, partition, delay/],
    [["--workload", "poems"], /no workload "poems".*\n.*registers, counters/],
    [["--replication", "gossip", "--workload", "registers"], /cannot be checked on gossip.*\n.*merging-sets/],
    [["--replication", "quorum", "--workload", "merging-sessions"], /cannot be checked on quorum/],
    [["--replication", "quorum", "--workload", "merging-registers", "--nodes", "5"], /with these --nodes/],
    [["--nodes", "2"], /--nodes must be from 3 to 9/],
    [["--faults", "region-cut"], /--regions is not given/],
    [["--regions", "eu,us"], /--regions takes 3 to 9 regions/],
    [["--regions", "a,b,c,d", "--nodes", "3"], /--nodes must be from 4 to 9/],
    [["--delay", "40ms"], /--delay applies between regions/],
    [["--changes", "shards", "--replication", "paxos"], /cannot change its number of shards/],
    [["--seconds", "soon"], /--seconds must be a number/],
    [["--seed", "1.5"], /--seed must be a whole number/],
    [["--directory", "."], /is not empty/],
  ];

  test.each(cases)("%j exits 2 and says what is accepted", async (args, message) => {
    const { run, err } = fakeProcess();
    expect(await run("chaos", ...args)).toBe(2);
    expect(err()).toMatch(message);
  });

  test("a run too short for any operation has checked nothing, and fails", async () => {
    const args = ["--workload", "idle", "--clients", "1", "--seconds", "1", "--faults", "kill,pause"];
    const { code, stdout } = await kvorum(
      "chaos",
      ...args,
      "--directory",
      join(temporaryDirectory(), "idle"),
    );
    expect(stdout).toMatch(/unknown.*enough to judge/);
    expect(stdout).toMatch(
      /1 s under no faults.*\nleft out: kill, pause, for lack of time.*\nskipped +kill, pause\n/s,
    );
    expect(code).toBe(3);
  });
});

test("a node that is started by hand cannot be made to delay or cut its connections", async () => {
  expect((await kvorum("serve", "--check")).code).toBe(0);
  expect((await kvorum("serve", "--check", "--dev-regions", "{}")).code).toBe(2);
});

function kvorum(...args: readonly string[]): Promise<{ code: number; stdout: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [...SHORT_LIVED, MAIN, ...args], { timeout: WAIT_LIMIT_MS }, (error, stdout) =>
      resolve({ code: error === null ? 0 : Number(error.code), stdout }),
    );
  });
}

/** Command lines of living processes that name this directory. */
function processesWith(path: string): Promise<readonly string[]> {
  return new Promise((resolve, reject) => {
    execFile("ps", ["-eo", "args", "-ww"], (error, stdout) => {
      if (error !== null) reject(error);
      else resolve(stdout.split("\n").filter((line) => line.includes(path)));
    });
  });
}
