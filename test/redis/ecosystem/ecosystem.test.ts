/**
 * Packages from npm, unchanged, on Redis and on three nodes of Kvorum. Each has a file in `uses/`, and a row in
 * docs/reference/packages.md that must say what happened here. UPDATE_PACKAGES=1 writes the rows instead.
 */
import { execFile, fork } from "node:child_process";
import { on } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { extent } from "../../extent.ts";
import { lacks } from "../../requirements.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import { kvorumStore, redisStore, type Store } from "./stores.testkit.ts";

const here = (path: string): string => join(import.meta.dirname, path);
const PAGE = here("../../../docs/reference/packages.md");
const page = (): string => readFileSync(PAGE, "utf8");
const ALL = [...page().matchAll(/^\| `(.+?)` \|/gm)].map(([, name]) => name!);

let kvorum: Store;
let redis: Store | undefined;

beforeAll(async () => {
  await promisify(execFile)(process.execPath, [here("install.mjs")]);
  kvorum = await kvorumStore();
  if (!lacks("redis-server")) redis = await redisStore();
});

afterAll(() => Promise.all([kvorum?.close(), redis?.close()]));

type Message = { readonly kill: true } | { readonly passed: readonly string[] };

/** Answers the names of the uses if all have passed, and otherwise throws with the output. */
async function run(name: string, part: "uses" | "failover", store: Store): Promise<readonly string[]> {
  const file = name.replace("@", "").replace("/", "-");
  const ports = (await store.prepare()).map(String);
  const child = fork(here("run.mjs"), [file, part, ...ports], {
    execArgv: [],
    env: { ...process.env, UPSTASH_REDIS_REST_URL: store.httpUrl?.(), UPSTASH_REDIS_REST_TOKEN: "unused" },
    silent: true,
    timeout: WAIT_LIMIT_MS,
  });
  let output = "";
  for (const stream of [child.stdout!, child.stderr!])
    stream.on("data", (text: Buffer) => (output = `${output}${text.toString()}`.slice(-3000)));
  let passed: readonly string[] | undefined;
  for await (const [message] of on(child, "message", { close: ["close"] }) as AsyncIterable<[Message]>) {
    if ("passed" in message) passed = message.passed;
    else {
      await store.killLeader();
      if (child.connected) child.send("killed");
    }
  }
  if (passed !== undefined) return passed;
  throw new Error(
    `${name} ${child.killed ? "hangs" : "fails"} on ${store === kvorum ? "Kvorum" : "Redis"}:\n${output}`,
  );
}

test.each(extent({ gate: ["ioredis", "bullmq"], soak: ALL }))("npm package %s", async (name) => {
  if (redis !== undefined && !name.startsWith("@upstash/")) await run(name, "uses", redis);
  const works = await run(name, "uses", kvorum);
  const holds = await run(name, "failover", kvorum);
  const manifest = readFileSync(here(`node_modules/${name}/package.json`), "utf8");
  const { version } = JSON.parse(manifest) as { readonly version: string };
  const results = `| \`${name}\` | ${version} | ${works.join(", ")} | ${holds.join(", ") || "not tried"} |`;
  const row = new RegExp(`^\\| \`${name}\` \\|(?:[^|]*\\|){3}`, "m");
  if (process.env["UPDATE_PACKAGES"] !== undefined) writeFileSync(PAGE, page().replace(row, results));
  expect(row.exec(page())?.[0]).toBe(results);
});
