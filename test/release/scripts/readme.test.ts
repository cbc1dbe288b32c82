/**
 * README.md and the pages for users do what they say: their commands are typed into a cluster as `npm start` runs it,
 * their TypeScript is compiled and run. (What is no whole program in docs/guides/client.md, and docs/guides/http.md,
 * have tests of their own: `guide.test.ts` beside the client and the HTTP endpoint.)
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { connectFirst } from "../../../src/cli/shared/remote/resp-client.ts";
import { formatReply } from "../../../src/cli/shared/resp/format-reply.ts";
import { splitLine } from "../../../src/core/text/split-line.ts";
import { SHORT_LIVED } from "../../cluster/cluster.testkit.ts";
import { MAIN } from "../../runner/bundle.ts";
import {
  blocksOf,
  commandsOf,
  compileTypeScript,
  type Exchange,
  exchangesOf,
  ROOT,
  run,
  runTypeScript,
  withPorts,
} from "./readme.testkit.ts";

/** Begins the last section of docs/guides/transactions.md, whose program runs until it is stopped. */
const TUTORIAL = "\n## Tutorial: kill nodes during transactions\n";

const PAGES = [
  "README.md",
  "docs/concepts/choosing-a-protocol.md",
  "docs/concepts/merging.md",
  "docs/guides/redis.md",
  "docs/guides/channels.md",
  "docs/guides/transactions.md",
].map((name) => ({
  name,
  page: readFileSync(join(ROOT, name), "utf8").split(TUTORIAL)[0]!,
}));
const { scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { scripts: object };

/** Commands that are not typed here, and why. */
const ELSEWHERE = [
  [/^npm start\b/, "this whole test runs what it starts"],
  [/^(npx kvorum init|cd \.\.\/my-app)\b/, "test/release/package/starter.test.ts creates and runs a project"],
  [/^npm test\b/, "this test is a part of it"],
  [/^npm (install|i|ci)\b/, "nothing is downloaded in a test"],
  [/^redis-cli .*SUBSCRIBE\b/, "it listens until Ctrl-C"],
  [/^redis-cli -p \d+ -n\b/, "test/release/package/guides.test.ts runs it with the real redis-cli"],
] as const;

let folder: string;
let base: number;
let cluster: ChildProcess;
let page = "";

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "kvorum-readme-"));
  base = (await freePorts(24))[0]!;
  cluster = spawn(process.execPath, [...SHORT_LIVED, MAIN, "dev", "--base-port", String(base)], {
    cwd: folder,
  });
  cluster.stdout!.on("data", (chunk) => (page += String(chunk)));
  cluster.stderr!.on("data", (chunk) => (page += String(chunk)));
  const gone = new Promise<never>((_, reject) =>
    cluster.once("exit", () => reject(new Error(`the cluster ended: ${page}`))),
  );
  const ready = (async () => {
    while (!/redis-cli -p \d+/.test(page)) await new Promise((done) => void setTimeout(done, 50));
  })();
  await Promise.race([ready, gone]);
});

afterAll(async () => {
  if (cluster.exitCode === null) {
    const gone = new Promise((done) => void cluster.once("exit", done));
    cluster.kill("SIGTERM");
    await gone;
  }
  rmSync(folder, { recursive: true, force: true });
});

/**
 * What the command prints; null: it is tried elsewhere. Throws when it fails, or when nobody has decided how to try
 * it.
 */
async function type(command: string): Promise<string | null> {
  if (ELSEWHERE.some(([pattern]) => pattern.test(command))) return null;
  const typed = splitLine(command);
  if (typed === null) throw new Error(`the quotes of "${command}" do not match`);
  const words = typed.map((word) => Buffer.from(word).toString());
  if (words[0] === "redis-cli") return redisCli(words.slice(1));
  // A cluster of machines that are not there: that its options are understood is all that can be tried.
  if (command.startsWith("kvorum serve ") || command.startsWith("npx kvorum serve "))
    return run(
      process.execPath,
      [MAIN, ...words.slice(words.indexOf("serve")), "--explain-config"].filter(unique),
      folder,
    );
  if (words[0] === "npx" && words[1] === "kvorum")
    return run(process.execPath, [MAIN, ...words.slice(2)], folder, { KVORUM_URL: httpUrl() });
  if (words[0] === "npm" && words[1] === "run") {
    if (!Object.hasOwn(scripts, words[2]!)) throw new Error(`package.json has no script ${words[2]}`);
    return null;
  }
  throw new Error(`a page says "${command}": this test does not know how to try that`);
}

/** Of every node: some of them are killed. Otherwise it would be those of a cluster at the usual ports. */
const httpUrl = (): string => [1, 11, 21].map((offset) => `http://127.0.0.1:${base + offset}`).join(",");

const unique = (word: string, i: number, all: readonly string[]): boolean => all.indexOf(word) === i;

async function redisCli(words: readonly string[]): Promise<string> {
  const [flag, port, ...command] = words;
  if (flag !== "-p") throw new Error(`redis-cli ${flag}: this test does not know it`);
  const connection = await connectFirst([{ host: "127.0.0.1", port: Number(port) }], 10_000);
  try {
    return formatReply(await connection.call(command.map((word) => Buffer.from(word))));
  } finally {
    connection.close();
  }
}

/** Of these, what stands in the README is all that they print. */
const isCompared = ({ command, output }: Exchange): boolean =>
  /^redis-cli|^npx kvorum keyspace create/.test(command) && output !== "" && !output.includes("…");

// First, because the tutorial begins with an empty cluster.
test("the tutorial's application sells each seat once, while its commands kill nodes", async () => {
  const tutorial = readFileSync(join(ROOT, "docs/guides/transactions.md"), "utf8").split(TUTORIAL)[1]!;
  const [program] = compileTypeScript(inCluster(tutorial), emptyFolder("tutorial"));
  let printed = "";
  const prints = async (line: RegExp): Promise<void> => {
    const from = printed.length;
    await expect.poll(() => printed.slice(from)).toMatch(line);
  };
  // `status` exits with 4 until every shard that the killed node led has elected another leader.
  const untilElected = async (): Promise<void> => {
    await expect.poll(() => type("npx kvorum status")).toMatch(/unreachable/);
  };

  for (const { language, code } of blocksOf(tutorial)) {
    for (const command of language === "sh" ? commandsOf(code) : []) {
      expect(command).toBe("npx tsx office.mts");
      const office = spawn(process.execPath, [program!]);
      onTestFinished(() => void office.kill());
      for (const stream of [office.stdout, office.stderr])
        stream.on("data", (chunk) => (printed += String(chunk)));
      await prints(/^sold seat 1 /m);
    }
    for (const { command, output } of language === "console" ? exchangesOf(code) : []) {
      if (command === "npx kvorum status") await untilElected();
      expect(await type(command)).toContain(output);
      if (/ dev (kill 1|restart)/.test(command)) await prints(/(^sold seat .*\n){3}/m);
    }
  }

  // A seat may be skipped only after a sale whose outcome is unknown.
  for (const sales of printed.split("outcome unknown")) {
    const seats = [...sales.matchAll(/^sold seat (\d+) /gm)].map(([, seat]) => Number(seat));
    expect(seats).toEqual(seats.map((_, i) => seats[0]! + i));
  }
  const seats = printed.match(/^sold seat \d+ /gm)!;
  expect(new Set(seats).size).toBe(seats.length);
});

describe.each(PAGES)("$name", ({ name, page }) => {
  const blocks = blocksOf(page);
  const ofLanguage = (language: string) => blocks.filter((block) => block.language === language);

  test("every block is tried here, unless it is plain text or a diagram", () => {
    expect(["console", "sh", "ts"].flatMap(ofLanguage).length).toBeGreaterThan(0);
    const others = blocks.filter(
      ({ language }) => !["", "mermaid", "sh", "console", "ts", "tsx"].includes(language),
    );
    expect(others).toEqual([]);
  });

  test("the commands at its prompts work, and print the output shown", async () => {
    const printed: Exchange[] = [];
    const expected: Exchange[] = [];
    for (const { command, output } of ofLanguage("console").flatMap(({ code }) =>
      exchangesOf(withPorts(code, base)),
    )) {
      const text = await type(command);
      if (text === null || !isCompared({ command, output })) continue;
      printed.push({ command, output: text.trim() });
      expected.push({ command, output });
    }
    expect(printed).toEqual(expected);
  });

  test("the commands of its other blocks are understood", async () => {
    for (const { code } of ofLanguage("sh"))
      for (const command of commandsOf(withPorts(code, base)))
        await expect(type(command)).resolves.not.toThrow();
  });

  test("its TypeScript compiles and runs", () => {
    expect(() => runTypeScript(inCluster(page), emptyFolder(name.replaceAll("/", "-")))).not.toThrow();
  });
});

test("the README's server and page compile together", () => {
  const given = `import { connect, context, served } from "kvorum-client";
    import { gateway, type Visitor } from "kvorum-client/gateway";
    import { connectPage } from "kvorum-client/page";
    import { useView } from "kvorum-client/react";
    import { z } from "zod";
    declare const token: string, userOf: (token: string) => Visitor, httpServer: import("node:http").Server;`;
  const blocks = blocksOf(PAGES[0]!.page).filter(({ language }) => language === "tsx");
  const code = given + blocks.map((block) => block.code).join("");
  expect(blocks).toHaveLength(2);
  expect(() => compileTypeScript([{ ...blocks[0]!, code }], emptyFolder("poll"))).not.toThrow();
});

test("the whole programs in docs/guides/client.md compile and run", () => {
  const programs = inCluster(readFileSync(join(ROOT, "docs/guides/client.md"), "utf8")).filter(({ code }) =>
    code.startsWith("import "),
  );
  expect(programs).toHaveLength(3);
  expect(() => runTypeScript(programs, emptyFolder("client"))).not.toThrow();
});

test("the programs in docs/guides/locks.md compile and run", () => {
  const programs = inCluster(readFileSync(join(ROOT, "docs/guides/locks.md"), "utf8"));
  expect(programs).toHaveLength(3);
  expect(() => runTypeScript(programs, emptyFolder("locks"))).not.toThrow();
});

test("docs/guides/redis.md and docs/reference/commands.md list every command", async () => {
  const page = readFileSync(join(ROOT, "docs/guides/redis.md"), "utf8");
  const table = /^## Commands\n.*?\n(\|.*?)\n\n/ms.exec(page)![1]!;
  const reference = readFileSync(join(ROOT, "docs/reference/commands.md"), "utf8");
  const rows = reference.slice(reference.indexOf("## Group")).matchAll(/(?:^\||`,) `([A-Z.-]+)(?=[ `])/gm);
  const listed = [...new Set([...table.matchAll(/`([A-Z.]+)`/g), ...rows].map(([, name]) => name))];
  const answer = (await type(`redis-cli -p ${base} COMMAND LIST`))!;
  // Subcommands have a bar, and DEBUG is always refused.
  const known = [...answer.matchAll(/"([a-z.-]+)"/g)].map(([, name]) => name!.toUpperCase());
  expect(listed.sort()).toEqual(known.filter((name) => name !== "DEBUG").sort());
});

const inCluster = (page: string) =>
  blocksOf(page)
    .filter(({ language }) => language === "ts")
    .map((block) => ({ ...block, code: withPorts(block.code, base) }));

function emptyFolder(name: string): string {
  const path = join(folder, name);
  mkdirSync(path);
  return path;
}

describe("TypeScript in a page", () => {
  const paged = (code: string): string => `# Page\n\n\`\`\`ts\n${code}\n\`\`\`\n`;
  const SAMPLE = `import { connect, counter } from "kvorum-client";
const db = await connect("kvorum://localhost:7410", { keyspaces: { hits: counter() }, ensure: true });
const times = await db.hits.increment("sample");
if (times !== 1) throw new Error(\`sample has \${times} hits\`);
db.close();`;

  test("is run against the cluster", () => {
    expect(() => runTypeScript(inCluster(paged(SAMPLE)), emptyFolder("fine"))).not.toThrow();
  });

  test("is refused when it does not compile, and when it fails", () => {
    const wrong = SAMPLE.replace("increment(", "incremented(");
    expect(() => runTypeScript(inCluster(paged(wrong)), emptyFolder("wrong"))).toThrow(/incremented/);
    // By now the counter has been used.
    expect(() => runTypeScript(inCluster(paged(SAMPLE)), emptyFolder("again"))).toThrow(/sample has 2 hits/);
  });
});
