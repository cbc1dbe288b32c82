import { expect, test } from "vitest";
import { nodeId } from "../ids.ts";
import { subsetOrder } from "./subsets.ts";

const serversOf = (count: number) => Array.from({ length: count }, (_, at) => nodeId(3 * at + 1));

test.each([
  [7, 3, 0],
  [10, 3, 500],
  [31, 5, 0],
  [100, 3, 12_345],
])(
  "%i servers in subsets of %i are within a tenth of even, with ten clients each from index %i",
  (count, size, first) => {
    const servers = serversOf(count);
    const chosen = Array.from({ length: 10 * count }, (_, at) =>
      subsetOrder(servers, first + at).slice(0, size),
    ).flat();
    for (const server of servers)
      expect(Math.abs(chosen.filter((node) => node === server).length - 10 * size)).toBeLessThanOrEqual(size);
  },
);

test("a server that comes or goes displaces at most one other of a subset, however servers are listed", () => {
  const servers = serversOf(20);
  for (let client = 0; client < 100; client++) {
    const before = subsetOrder(servers, client).slice(0, 4);
    for (const gone of servers) {
      const after = subsetOrder(servers.filter((node) => node !== gone).reverse(), client).slice(0, 4);
      expect(before.filter((node) => node !== gone && !after.includes(node)).length).toBeLessThanOrEqual(1);
    }
  }
});
