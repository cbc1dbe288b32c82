/** The first program of each guide, as a user runs it: with the installed tarball, against `kvorum dev`. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { delimiter, join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { Postgres } from "../../../examples/shop/postgres.ts";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { EtcdMember } from "../../cluster/etcd/etcd.testkit.ts";
import { extent } from "../../extent.ts";
import { lacksPostgres } from "../../features/postgres/stores.testkit.ts";
import { lacks } from "../../requirements.ts";
import { blocksOf, commandsOf, exchangesOf, ROOT, withPorts } from "../scripts/readme.testkit.ts";
import { filesOf, Project } from "./project.testkit.ts";

const PACKAGES = ["tsx@4", "ioredis@6", "jose@6", "zod@4", "pg@8", "vitest@4", "react@19", "react-dom@19"];
const KVORUM = "node_modules/.bin/kvorum";

let project: Project;
let base: number;
let variables: NodeJS.ProcessEnv;
const running: ChildProcess[] = [];

/** A guide is named by its file, as `redis`, and a section with a program of its own as `redis.Databases`. */
function textOf(guide: string): string {
  const [file, section] = guide.split(".");
  const page = readFileSync(join(ROOT, `docs/guides/${file}.md`), "utf8");
  return section === undefined ? page : page.split(`# ${section}`)[1]!;
}

const codeOf = (guide: string, language: string): string[] =>
  blocksOf(textOf(guide))
    .filter((block) => block.language === language)
    .map(({ code }) => withPorts(code, base));

const shell = async (script: string): Promise<string> =>
  (await project.run("sh", ["-ec", script], variables)).stdout;

/** Leaves a command running, once it has printed `ready`. Returns what it has printed so far. */
function start(command: string, ready: RegExp, more: NodeJS.ProcessEnv = {}): Promise<() => string> {
  const env = { ...process.env, ...variables, ...more };
  const child = spawn("sh", ["-c", `exec ${command}`], { cwd: project.folder, env });
  running.push(child);
  let printed = "";
  return new Promise((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (chunk) => ready.test((printed += String(chunk))) && resolve(() => printed));
    child.once("close", () => reject(new Error(`${command} has ended: ${printed}`)));
  });
}

/** Returns the command that runs the file. */
function saved(file: string, code: string): string {
  project.write(file, code);
  return file.endsWith(".mjs") ? `node ${file}` : `node --import tsx ${file}`;
}

const typeScript = (guide: string): Promise<string> => shell(saved(`${guide}.mts`, codeOf(guide, "ts")[0]!));
const javaScript = (guide: string): Promise<string> => shell(saved(`${guide}.mjs`, codeOf(guide, "js")[0]!));
const commands = (guide: string): Promise<string> => shell(codeOf(guide, "sh")[0]!);

async function session(guide: string): Promise<void> {
  for (const { command, output } of exchangesOf(codeOf(guide, "console")[0]!))
    expect((await shell(command.replace("redis-cli", "redis-cli --no-raw"))).trim()).toBe(output);
}

const PROGRAMS: Readonly<Record<string, (guide: string) => Promise<unknown>>> = {
  // First, because it lists the keys of a new cluster.
  http: session,
  caching: commands,
  client: typeScript,
  ledgers: commands,
  locks: typeScript,
  ranges: commands,
  redis: session,
  "redis.Cluster": typeScript,
  "redis.Databases": session,
  "redis.Sentinel": typeScript,
  transactions: typeScript,
  directories: async (guide) =>
    expect(await javaScript(guide)).toBe("http://localhost:8080\nserved by the owner\n"),
  queues: async (guide) => expect(await javaScript(guide)).toBe("sent to ada\n"),
  "http.Upstash": async (guide) =>
    expect(await commands(guide)).toContain('[{"result":"hello"},{"result":1}]'),
  "replicated-classes": (guide) => start(saved("lobby.mjs", codeOf(guide, "js")[0]!), /seat 1/),
  async channels(guide) {
    const [subscribe, publish] = commandsOf(codeOf(guide, "sh")[0]!);
    const heard = await start(subscribe!, /news/);
    await shell(publish!);
    await expect.poll(heard).toContain("paid 17");
  },
  async etcd(guide) {
    const [client, peer, resp, http, own] = await freePorts(5);
    const etcd = new EtcdMember(`http://127.0.0.1:${client}`, join(project.folder, "etcd"), [
      `--listen-peer-urls=http://127.0.0.1:${peer}`,
    ]);
    etcd.start();
    onTestFinished(() => etcd.kill());
    await etcd.ready();
    const ports = `--resp-port ${resp} --http-port ${http} --peer-port ${own}`;
    await start(`${KVORUM} serve --etcd-endpoints ${etcd.url} ${ports}`, /\bready\b/i);
    await shell(saved("etcd.mts", codeOf(guide, "ts")[0]!.replace(`:${base}`, `:${resp}`)));
  },
  async gateway(guide) {
    const server = saved("server.mts", `${codeOf(guide, "ts")[0]}console.log("listening");`);
    await start(server, /^listening/m, {
      KVORUM_URL: `kvorum://127.0.0.1:${base}`,
      SECRET: "s".repeat(32),
      PORT: "site.sock",
    });
    expect(await shell("curl --unix-socket site.sock http://localhost/")).toBe("Your site");
  },
  // Its first check is meant to fail.
  histories: async (guide) =>
    expect(await shell(`set +e\n${codeOf(guide, "sh")[0]}`)).toMatch(/violated[^]*\bok\b/i),
  async pages(guide) {
    await shell("kvorum init my-app");
    const render = `import React from "react";
      import { renderToString } from "react-dom/server";
      console.log(renderToString(<Lunch />));`;
    expect(await shell(saved("my-app/page/lunch.tsx", codeOf(guide, "tsx")[0] + render))).toBe(
      "connecting\n",
    );
  },
  async "course.Playground"() {
    const course = readFileSync(join(ROOT, "docs/course/README.md"), "utf8");
    await shell(/^npx kvorum playground --out .*/m.exec(course)![0]);
    expect(existsSync(join(project.folder, "site/index.html"))).toBe(true);
  },
  async postgres(guide) {
    const postgres = await Postgres.create();
    onTestFinished(() => postgres.close());
    const [setUp, enqueue] = codeOf(guide, "ts");
    const code = `${setUp} await sql.query("CREATE TABLE orders (id integer)"); ${enqueue} process.exit();`;
    await shell(`DATABASE_URL='${postgres.url}' ${saved("postgres.mts", code)}`);
  },
  async proxy(guide) {
    const [port, ...backends] = await freePorts(3);
    for (const backend of backends) {
      const server = createServer(({ url }, response) => response.end(url)).listen(backend, "127.0.0.1");
      onTestFinished(() => void server.close());
    }
    const ports: Record<string, number | undefined> = {
      3001: backends[0],
      3002: backends[1],
      [withPorts("7480", base)]: port,
    };
    const [proxy, request, lookUp] = commandsOf(
      codeOf(guide, "sh")[0]!.replaceAll(/(?<=localhost:)\d+/g, (given) => String(ports[given])),
    );
    await start(`${proxy} --listen 127.0.0.1:${port}`, /./);
    await expect.poll(() => shell(request!)).toBe("/rooms/42/messages");
    expect(await shell(lookUp!)).toMatch(new RegExp(backends.join("|")));
  },
  async scripts(guide) {
    project.write("limit.lua", codeOf(guide, "lua")[0]!);
    await session(guide);
  },
  async "served-classes"(guide) {
    await shell("kvorum init tutorial");
    const pages = ["start/tutorial", `guides/${guide}`].map((page) => join(ROOT, `docs/${page}.md`));
    for (const { file, code } of pages.flatMap((page) => filesOf(readFileSync(page, "utf8"))))
      project.write(`tutorial/${file}`, withPorts(code, base));
    await start("node tutorial/server/worker.ts", /serving/);
    expect(await shell("node tutorial/server/announce.ts")).toBe(codeOf(guide, "text")[0]);
    expect(await commands(guide)).toMatch(/1[^]*2/);
  },
  async tables(guide) {
    const use = `import { connect } from "kvorum-client";
      const db = await connect("kvorum://127.0.0.1:${base}", { keyspaces, ensure: true });
      await db.channels.serve();
      const { call } = db.channels.get("general");
      await call.edit(await call.post("ada", "a #typo"), "mended");
      console.log((await call.tagged("#typo"))[0]!.value.text);
      process.exit();`;
    expect(await shell(saved("tables.mts", codeOf(guide, "ts")[0] + use))).toBe("mended\n");
  },
  async testing(guide) {
    project.write("auction.test.mts", codeOf(guide, "ts").slice(0, 2).join(""));
    await shell("vitest run --globals");
  },
};

/** These have no program of their own: they continue that of served-classes.md or gateway.md. */
const CONTINUATIONS = [
  "fleets",
  "payments",
  "presence",
  "second-deploy",
  "streams",
  "tenants",
  "timers-and-messages",
];

test("every guide has a program here, or continues another one", () => {
  const guides = [...Object.keys(PROGRAMS), ...CONTINUATIONS].filter((guide) => !guide.includes("."));
  const listed = guides.map((guide) => `${guide}.md`);
  expect(listed.sort()).toEqual(readdirSync(join(ROOT, "docs/guides")).sort());
});

describe
  .skipIf(lacks("redis-cli", "etcd") || lacksPostgres())
  .each(extent<string[]>({ gate: [], release: ["the tarball"], soak: ["the tarball"] }))("with %s", () => {
  beforeAll(async () => {
    project = new Project();
    const flags = ["--no-audit", "--no-fund", "--prefer-offline", "--ignore-scripts"];
    await project.run("npm", ["install", ...flags, await project.pack(), ...PACKAGES]);
    await project.run("npm", ["install", ...flags, await project.packClient()]);
    base = (await freePorts(24))[0]!;
    variables = {
      PATH: join(project.folder, "node_modules/.bin") + delimiter + process.env["PATH"]!,
      KVORUM_URL: `http://127.0.0.1:${base + 1}`,
      NO_COLOR: "1",
    };
    await start(`${KVORUM} dev --base-port ${base}`, /redis-cli -p \d+/);
  });

  afterAll(async () => {
    for (const child of running.toReversed()) if (child.kill()) await once(child, "exit");
    project.remove();
  });

  test.each(Object.entries(PROGRAMS))("the first program of the guide %s runs", async (guide, run) => {
    await expect(run(guide).then(() => "done")).resolves.toBe("done");
  });
});
