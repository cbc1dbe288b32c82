import { describe, expect, test } from "vitest";
import { groupId } from "../../core/ids.ts";
import type { KeyspaceDeclaration, KeyspaceSpec } from "../../api/keyspaces.ts";
import { createKeyspace } from "./commands.ts";
import { keyspaceSpec, summaryOf } from "./keyspace.ts";
import { decodeCatalog } from "./state.ts";
import { founder, founded } from "./catalog.testkit.ts";

const declare = (declared: Omit<KeyspaceDeclaration, "name">, nodes = 5) =>
  keyspaceSpec({ name: "likes", ...declared }, nodes);

const refusal = (declared: Omit<KeyspaceDeclaration, "name">, nodes?: number) => {
  const spec = declare(declared, nodes);
  return "code" in spec ? spec : null;
};

describe("defaults of a declaration", () => {
  test("quorum: three replicas, majority R and W, sloppy as in old logs, latest write wins", () => {
    expect(declare({ replication: "quorum" })).toMatchObject({
      replication: "quorum",
      replicas: 3,
      quorum: { r: 2, w: 2, sloppy: true },
      conflicts: "latest",
    });
    expect(declare({ replication: "quorum", replicas: 5 })).toMatchObject({ quorum: { r: 3, w: 3 } });
    expect(declare({ replication: "quorum", replicas: 4, quorum: { r: 1 } })).toMatchObject({
      quorum: { r: 1, w: 3, sloppy: true },
    });
  });

  test("a small cluster gets no more replicas than it has nodes", () => {
    expect(declare({ replication: "quorum" }, 1)).toMatchObject({ replicas: 1, quorum: { r: 1, w: 1 } });
    expect(declare({ replication: "gossip" }, 2)).toMatchObject({ replicas: 2 });
  });

  test("gossip has no quorum settings, and raft no conflict policy either", () => {
    expect(declare({ replication: "gossip" })).toMatchObject({ quorum: null, conflicts: "latest" });
    expect(declare({})).toMatchObject({ replication: "raft", quorum: null, conflicts: null });
  });

  test("an existing keyspace's spec, with its nulls, is a valid declaration", () => {
    const there = declare({ replication: "gossip", conflicts: "siblings" }) as KeyspaceSpec;
    expect(declare(there)).toEqual(there);
  });
});

describe("a contradictory declaration is refused with advice", () => {
  test.each<[Omit<KeyspaceDeclaration, "name">, RegExp]>([
    [{ quorum: { w: 1 } }, /w cannot be chosen with raft.*choose replication quorum/],
    [{ replication: "gossip", quorum: { r: 2, w: 2 } }, /r, w cannot be chosen with gossip/],
    [{ replication: "gossip", quorum: { sloppy: false } }, /sloppy cannot be chosen with gossip/],
    [{ conflicts: "siblings" }, /conflicts cannot be chosen with raft.*choose replication gossip or quorum/],
    [{ replication: "quorum", quorum: { r: 4 } }, /r = 4 .* choose r up to 3, or 4 replicas/],
    [{ replication: "quorum", replicas: 2, quorum: { w: 3 } }, /w = 3 .* choose w up to 2/],
    [{ replication: "quorum", replicas: 6 }, /6 nodes, and the cluster has 5/],
    [{ answer: "first" }, /answer cannot be chosen with raft.*replication active/],
    [{ replication: "chain", order: "agreed" }, /order cannot be chosen with chain/],
    [{ replication: "active", ack: "all" }, /ack cannot be chosen with active/],
    [{ replication: "active", quorum: { w: 2 } }, /has answer for that/],
    [{ replication: "hope" as "raft" }, /choose one of raft, primary, chain, active, gossip, quorum/],
  ])("%o", (declared, message) => {
    expect(refusal(declared)).toEqual({
      code: "contradiction",
      message: expect.stringMatching(message) as string,
    });
  });

  test.each<Omit<KeyspaceDeclaration, "name">>([
    { replication: "quorum", quorum: { r: 0 } },
    { replication: "quorum", quorum: { w: 1.5 } },
    { replication: "quorum", quorum: { sloppy: "no" as unknown as boolean } },
    { replication: "gossip", conflicts: "first" as "latest" },
  ])("%o is malformed", (declared) => {
    expect(refusal(declared)?.code).toBe("bad-request");
  });
});

describe("a merging keyspace", () => {
  const catalog = founded([1, 2, 3].map((id) => founder(id)));

  test("has its options in the catalog and in the reply to its creation", () => {
    const spec = { name: "likes", replication: "quorum", quorum: { w: 3, sloppy: false } } as const;
    const created = createKeyspace(catalog, spec);
    expect(created.result).toEqual({
      ok: true,
      detail: "keyspace likes: quorum (r 2, w 3, strict), 3 replicas, 8 shards",
    });
    expect(created.catalog.keyspaces[0]).toMatchObject({
      name: "likes",
      quorum: { r: 2, w: 3, sloppy: false },
      conflicts: "latest",
      groups: [1, 2, 3, 4, 5, 6, 7, 8],
    });
    expect(created.catalog.groups[0]).toMatchObject({ id: groupId(1), founders: [1, 2, 3] });
  });

  test("is described in short", () => {
    expect(summaryOf(declare({ replication: "gossip", conflicts: "siblings" }) as KeyspaceSpec)).toBe(
      "gossip (siblings), 3 replicas, 8 shards",
    );
  });
});

test("a keyspace of an earlier catalog is replicated by raft", () => {
  const limits = { maxKeyBytes: 1, maxValueBytes: 1 };
  const earlier = { name: "default", replication: "raft", replicas: 3, shards: 1, limits, groups: [1] };
  const bytes = new TextEncoder().encode(JSON.stringify({ version: 3, keyspaces: [earlier] }));
  expect(decodeCatalog(bytes).keyspaces).toEqual([
    { ...earlier, quorum: null, conflicts: null, placement: "spread" },
  ]);
});

test("active answers uniformly unless first is asked for, or the command was logged before version 6", () => {
  const wanted = { name: "a", replication: "active" } as const;
  expect(keyspaceSpec(wanted, 3, 6)).toMatchObject({ answer: "uniform" });
  expect(keyspaceSpec({ ...wanted, answer: "first" }, 3, 6)).toMatchObject({ answer: "first" });
  expect(keyspaceSpec(wanted, 3, 5)).toMatchObject({ answer: "first" });
});
