import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import type * as Compiler from "./compile.ts";

/** A new instance of the module, since other tests of this process compile large chunks. */
const UNUSED_COMPILER = "./compile.ts?unused";

test("largeChunkCompiled resolves for a large chunk, and not for a small one", async () => {
  const { compile, largeChunkCompiled } = (await import(UNUSED_COMPILER)) as typeof Compiler;
  const isResolved = (): Promise<boolean> =>
    Promise.race([largeChunkCompiled.then(() => true), setImmediate(false)]);

  compile("x = 1\n".repeat(100), "small");
  expect(await isResolved()).toBe(false);
  compile("x = 1\n".repeat(1000), "large");
  expect(await isResolved()).toBe(true);
});
