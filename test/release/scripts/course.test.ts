/** The course names files that exist, and its commands print what it shows and leave nothing behind. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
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
import { blocksOf, type Exchange, exchangesOf, ROOT, withPorts } from "./readme.testkit.ts";

const pageOf = (chapter: string): string => readFileSync(join(ROOT, `docs/course/${chapter}.md`), "utf8");

const consolesOf = (chapter: string): readonly string[] =>
  blocksOf(pageOf(chapter)).flatMap(({ language, code }) => (language === "console" ? [code] : []));

/** The comments behind commands, which the course's first page explains. */
const COMMENTS = ["a moment later", "roughly", "or higher", "fails", "keeps running"];

test("each command in the list of chapters is run by the chapter that it links to", () => {
  const links = [...pageOf("README").matchAll(/\[`(.+?)`\]\(([\w-]+)\.md#/g)];
  expect(new Set(links.map(([, , id]) => id))).toEqual(new Set(CHAPTERS.map(({ id }) => id)));
  const missing = links.filter(([, command, id]) => !consolesOf(id!).join().includes(command!));
  expect(missing.map(([link]) => link)).toEqual([]);
});

test.each([...CHAPTERS, { id: "README" }])("$id names only sources and experiments that exist", ({ id }) => {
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
      const shell = await startCluster();
      const found = stateOf(shell);
      // A command that keeps running does so until the end of the next block of other commands.
      const running: (() => Promise<void>)[] = [];
      for (const code of consolesOf(id)) {
        const exchanges = exchangesOf(code);
        if (commentOf(exchanges[0]!, code) === "keeps running") running.push(await shell.keep(exchanges[0]!));
        else {
          for (const exchange of exchanges) await check(exchange, commentOf(exchange, code), shell.type);
          for (const finish of running.splice(0).reverse()) await finish();
        }
      }
      await expect.poll(() => stateOf(shell)).toEqual(found);
    });
});

const commentOf = ({ command, output }: Exchange, code: string): string | undefined =>
  COMMENTS.find((comment) => code.includes(`$ ${command}    # ${comment}\n${output}`));

/** Runs a command, and repeats it if its comment says that the output takes a while or varies. */
async function check(
  { command, output }: Exchange,
  comment: string | undefined,
  type: Shell["type"],
): Promise<void> {
  const printed = (): string => type(command);
  if (comment === "fails") expect(printed()).toMatch(/^\(error\)/);
  else if (comment !== undefined)
    await expect.poll(() => withNumbersOf(output, printed(), comment), { message: command }).toBe(output);
  else if (output === "") expect(`${command}\n${printed()}`).not.toContain("\n(error)");
  else expect([command, printed()]).toEqual([command, output]);
}

/** Replaces each printed number by the one shown in its place, if the comment allows the difference. */
function withNumbersOf(shown: string, printed: string, comment: string): string {
  const numbers = shown.match(/\d+/g) ?? [];
  return printed.replaceAll(/\d+/g, (digits) => {
    const [actual, wanted] = [Number(digits), Number(numbers.shift())];
    const fits =
      (comment === "roughly" && actual >= wanted / 4 && actual <= wanted * 4) ||
      (comment === "or higher" && actual >= wanted);
    return fits ? String(wanted) : digits;
  });
}

/** The members, the keyspaces, and the keys that each node can read. */
function stateOf({ type }: Shell): unknown {
  const status = JSON.parse(type("curl -sf 127.0.0.1:7411/v1/status")) as NodeStatus;
  return {
    names: [...status.nodes, ...status.keyspaces].map(({ name }) => name),
    keys: [7410, 7420, 7430].map((port) => type(`redis-cli -p ${port} keys '*'`)),
  };
}

interface Shell {
  /** Runs a line with the ports of this cluster, and throws if that fails. */
  readonly type: (line: string) => string;
  /** Starts a command in a terminal of its own. The result checks all that it has printed, and presses Ctrl-C. */
  readonly keep: (exchange: Exchange) => Promise<() => Promise<void>>;
}

async function startCluster(): Promise<Shell> {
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
  const env: NodeJS.ProcessEnv = { ...process.env, KVORUM_URL: urls.join() };
  const scriptOf = (line: string): string =>
    withPorts(line, base)
      .replaceAll("npx kvorum", `"${process.execPath}" "${MAIN}"`)
      // redis-cli formats its replies for a terminal, but not for a pipe or a variable.
      .replaceAll(/(?<!\$\()redis-cli(?![^;&]* \| )/g, "redis-cli --no-raw");
  const type = (line: string): string => {
    // Each line gets a new shell, so variables are kept in the environment.
    const variable = /^(\w+)=\$\(.*\)$/.exec(line)?.[1];
    const script = scriptOf(variable === undefined ? line : `${line} && echo "$${variable}"`);
    const { status, stdout, stderr } = spawnSync("sh", ["-c", script], { cwd, env, encoding: "utf8" });
    if (status !== 0) throw new Error(`${line}: ${stdout}${stderr}`);
    if (variable !== undefined) env[variable] = stdout.trim();
    // redis-cli adds the duration of a slow command.
    return stdout.replaceAll(/^\([\d.]+s\)\n/gm, "").trim();
  };
  const keep = async ({ command, output }: Exchange): Promise<() => Promise<void>> => {
    // The output goes to a file, since nobody would empty a pipe while `type` waits.
    const file = join(mkdtempSync(join(cwd, "terminal-")), "output");
    writeFileSync(file, "");
    const child = spawn("sh", ["-c", `exec ${scriptOf(command)} > "${file}"`], { cwd, env, stdio: "ignore" });
    const ended = once(child, "exit");
    onTestFinished(() => void child.kill("SIGKILL"));
    const said = (): string =>
      readFileSync(file, "utf8")
        .replace(/^Reading messages.*/, "")
        .trim();
    await expect.poll(said, { message: command }).not.toBe("");
    return async () => {
      if (output !== "") await expect.poll(said, { message: command }).toBe(output);
      child.kill("SIGINT");
      await ended;
    };
  };
  return { type, keep };
}
