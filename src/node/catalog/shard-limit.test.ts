import { expect, test } from "vitest";
import { createKeyspace } from "./commands.ts";
import { whyOverShardLimit } from "./shard-limit.ts";
import { founder, founded } from "./catalog.testkit.ts";

test("a keyspace has room as long as no node would hold more shards than the limit", () => {
  const empty = founded([1, 2, 3, 4].map((id) => founder(id)));
  const { catalog } = createKeyspace(empty, { name: "default", shards: 8, replicas: 4 });
  // Twelve shards on two of four nodes each: six more for each node.
  const wanted = { type: "keyspace-create", spec: { name: "many", shards: 12, replicas: 2 } } as const;
  expect(whyOverShardLimit(catalog, wanted, 14)).toBeNull();
  expect(whyOverShardLimit(catalog, wanted, 13)).toMatch(
    /^With the 12 shards of "many", on 2 nodes each, the node n\d would hold 14 shards; its limit is 13\. Ask for fewer/,
  );
  // What is wrong with it otherwise is for the catalog to say.
  expect(whyOverShardLimit(catalog, { ...wanted, spec: { name: "default" } }, 1)).toBeNull();
});
