import { afterEach, expect, test, vi } from "vitest";
import { BEHIND } from "../../../node/requests/catalog-reader.ts";
import { cleanUp, cluster } from "../../program.testkit.ts";
import { fakeProcess } from "../context.testkit.ts";

afterEach(cleanUp);

test("keyspaces are listed by a node whose catalog is current, or else with a note", async () => {
  const { url, nodes } = await cluster();
  const listAfterLagOf = async (at: number): Promise<string[]> => {
    vi.spyOn(nodes[at]!.catalog, "catchUp").mockImplementation((done) => done(BEHIND));
    const { run, out, err } = fakeProcess();
    expect(await run("keyspace", "list", "--url", url)).toBe(0);
    return [out(), err()];
  };
  const { state } = nodes[1]!;
  nodes[1]!.state = { ...state, keyspaces: [{ ...state.keyspaces[0]!, name: "newest" }] };
  expect(await listAfterLagOf(0)).toEqual([expect.stringContaining("newest"), ""]);
  expect((await listAfterLagOf(1))[1]).toContain("may be out of date");
  const { headers } = await fetch(`http://${state.nodes[0]!.http}/v1/keyspaces`);
  expect(headers.get("kvorum-catalog")).toBe("unconfirmed");
});
