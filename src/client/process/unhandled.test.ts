import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";
import { expect, test } from "vitest";

/** A guard lasts as long as its process, so each case has its own. The hook asks for the owner of each new promise. */
const PROGRAM = `
  const { AsyncLocalStorage } = require("node:async_hooks");
  const owners = new AsyncLocalStorage();
  let isHooked = false;
  guardProcess(() => ((isHooked = true), owners.getStore()), console.log);
  owners.run("a method", async () => { await null; throw "has failed"; });
  console.log(isHooked ? "hook" : "no hook");`;

test.each([
  ["", "hook"],
  ["off", "no hook"],
])("with KVORUM_PROMISE_HOOK=%j, a forgotten rejection is reported (%s)", async (value, expected) => {
  const source = fileURLToPath(new URL("unhandled.ts", import.meta.url));
  const { output } = await build({ input: source, write: false, output: { format: "cjs" } });
  const input = output[0].code + PROGRAM;
  const env = { KVORUM_PROMISE_HOOK: value };
  const printed = execFileSync(process.execPath, { input, env, encoding: "utf8" });
  expect(printed).toBe(`${expected}\na method has failed\n`);
});
