import { afterEach, expect, test } from "vitest";
import { cleanUp, cluster } from "../../program.testkit.ts";
import { fakeProcess } from "../../shared/context.testkit.ts";

afterEach(cleanUp);

test("status shows an upgrade hold known only to another node, and who cannot roll back", async () => {
  const { url, nodes } = await cluster();
  const node = nodes.at(-1)!;
  node.state = {
    ...node.state,
    upgrade: { state: "held", clusterVersion: 12, nodeVersion: 13, waitsFor: ["n1"], committed: ["n2"] },
  };
  const { run, out } = fakeProcess();
  await run("status", "--all", "--url", url);
  expect(out()).toMatch(/12 to 13 is held.*n2 only with an empty data directory.*not upgraded: n1/);
});
