import { expect, onTestFinished, test, vi } from "vitest";
import { channel } from "../channels/declare.ts";
import { FakeCluster, passing } from "../cluster.testkit.ts";
import type { Keyspaces } from "../connect.ts";
import { list } from "../lists/declare.ts";

test("a client warns once of declarations that another build has made", async () => {
  const logged = vi.spyOn(console, "error").mockImplementation(() => undefined);
  onTestFinished(() => logged.mockRestore());
  const cluster = new FakeCluster(1, {});
  const open = (keyspaces: Keyspaces) => passing(cluster, cluster.open({ keyspaces, ensure: true }));
  await open({ lines: { ...list() }, news: channel() });
  expect(logged).not.toHaveBeenCalled();
  const foreign = { ...list(), open: () => ({}) };
  await open({ lines: foreign, more: foreign });
  expect(logged.mock.calls).toEqual([[expect.stringContaining("mixes two builds")]]);
});
