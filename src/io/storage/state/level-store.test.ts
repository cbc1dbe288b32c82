import { mkdtempSync, rmSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import type { DiskError, Store } from "../../../core/world.ts";
import { openLevelStore } from "./level-store.ts";

test("where LevelDB does not flush the drive, a write is reported only after a flush that follows it", async () => {
  const root = mkdtempSync(join(tmpdir(), "kvorum-flush-"));
  const handle = await open(root, "r");
  const flush = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, "sync");
  await handle.close();
  onTestFinished(() => {
    flush.mockRestore();
    rmSync(root, { recursive: true });
  });
  const store = await new Promise<Store>((resolve, reject) =>
    openLevelStore(join(root, "state"), (error, opened) => (error ? reject(error) : resolve(opened!)), {
      flushesDrive: false,
    }),
  );
  expect(flush, "of what was recovered").toHaveBeenCalledOnce();

  const key = Uint8Array.of(1);
  const write = (): Promise<DiskError | null> =>
    new Promise((done) => store.write([{ type: "put", key, value: Uint8Array.of(7) }], done));
  const steps: string[] = [];
  flush.mockImplementationOnce(async () => {
    steps.push(`flushing ${store.get(key)?.[0]}`);
    await new Promise((resolve) => setImmediate(resolve));
    steps.push("flushed");
  });
  steps.push(`reported ${String(await write())}`);
  expect(steps).toEqual(["flushing 7", "flushed", "reported null"]);

  // After a failed flush nothing is known of the drive's cache, so no later write counts either.
  flush.mockRejectedValueOnce(new Error("EIO"));
  expect([await write(), await write()]).toMatchObject([{ kind: "io" }, { kind: "io" }]);
  await promisify((done: (error: unknown) => void) => store.close(done))();
});
