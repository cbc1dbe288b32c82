/**
 * What a newer version has written is refused with the reason. The directory, the log, the store and the handshakes
 * have tests of their own.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { replicaId } from "../core/ids.ts";
import { decodeShardState } from "../data/engine/state/shard-state.ts";
import { Meta } from "../data/merging/meta.ts";
import { decodeBatch } from "../data/shard/batch-codec.ts";
import { decodeCatalog } from "../node/catalog/state.ts";
import { ProcessBox } from "./diagnostics/process-box.ts";
import { defaultOptions } from "./options/table.ts";
import { memoryLog } from "./resp/client.testkit.ts";
import { startServer } from "./start-server.ts";

const NEWER = '{"format":2}';
const REASON = "written by a newer Kvorum (format 2; this version knows 1)";

test("a catalog in a newer format is refused", () => {
  expect(() => decodeCatalog(Buffer.from(NEWER))).toThrow(REASON);
});

test.each<[string, (bytes: Uint8Array) => unknown]>([
  ["batch", (bytes) => decodeBatch(bytes)],
  ["ordered shard", (bytes) => decodeShardState(bytes, { get: () => undefined, firstByte: () => -1 })],
  ["merging shard", (bytes) => Meta.decode(bytes, replicaId(1))],
])("a %s in a newer format is refused", (_what, decode) => {
  expect(() => decode(Uint8Array.of(31))).toThrow("has format 31, this version knows");
});

test("a quarantine list in a newer format is refused, and not mistaken for damage", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "kvorum-formats-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const options = defaultOptions({ respPort: 0, httpPort: 0, peerPort: 0, dataDir });
  const { log } = memoryLog();
  const first = await startServer(options, log, "test");
  await new Promise<void>((resolve) => first.node.whenReady(resolve));
  await first.close();
  const { instance } = JSON.parse(readFileSync(join(dataDir, "identity.json"), "utf8")) as {
    instance: string;
  };
  new ProcessBox(dataDir, log, false).keep(instance, NEWER);
  const second = await startServer(options, log, "test");
  onTestFinished(() => second.close());
  await expect.poll(() => second.node.status().obstacle?.reason).toContain(REASON);
  expect(second.node.status().obstacle?.problem).not.toBe("damaged");
});
