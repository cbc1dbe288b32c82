import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { reportAbandoned } from "./native-memory.ts";

test("abandoned pages bring about a full collection", async () => {
  const page = { entries: [{ key: new Uint8Array(1), value: new Uint8Array(1024 * 1024) }], more: true };
  let isCollected = false;
  const registry = new FinalizationRegistry<null>(() => (isCollected = true));
  registry.register({}, null, page);
  for (let pages = 0; pages < 2000; pages++) {
    reportAbandoned(page);
    await setImmediate();
    if (isCollected) break;
  }
  registry.unregister(page);
  expect(isCollected).toBe(true);
});
