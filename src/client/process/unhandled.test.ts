import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import { expect, test } from "vitest";

/** A guard lasts as long as its process, so each case has its own. The hook asks for the owner of each new promise. */
const PROGRAM = `
  import { AsyncLocalStorage } from "node:async_hooks";
  import { guardProcess } from "./unhandled.ts";
  const owners = new AsyncLocalStorage();
  let isHooked = false;
  guardProcess(() => ((isHooked = true), owners.getStore()), console.log);
  owners.run("a method", async () => { await null; throw "has failed"; });
  console.log(isHooked ? "hook" : "no hook");`;

test.each([
  ["", "hook"],
  ["off", "no hook"],
])("with KVORUM_PROMISE_HOOK=%j, a forgotten rejection is reported (%s)", (value, expected) => {
  const stdin = { contents: PROGRAM, resolveDir: fileURLToPath(new URL(".", import.meta.url)) };
  const input = buildSync({ stdin, bundle: true, platform: "node", write: false }).outputFiles[0]!.text;
  const env = { KVORUM_PROMISE_HOOK: value };
  const printed = execFileSync(process.execPath, { input, env, encoding: "utf8" });
  expect(printed).toBe(`${expected}\na method has failed\n`);
});
