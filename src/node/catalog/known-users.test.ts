import { expect, test } from "vitest";
import { KnownUsers } from "./known-users.ts";

const BEFORE = { version: 3, users: [] };
const AFTER = { version: 4, users: [{ name: "ada", verifier: "v", grants: [], credential: 4 }] };

test.each([
  [{}, BEFORE, "unknown"],
  [{}, AFTER, "unknown"],
  [{ served: true }, BEFORE, "stored"],
  [{ served: true, hasUsers: true }, BEFORE, "expected"],
  [{ served: true, hasUsers: true }, AFTER, "stored"],
] as const)("the directory %j with the catalog %j: %s", (identity, catalog, knowledge) => {
  const users = new KnownUsers({ identity, catalogCurrent: false });
  users.follow(catalog);
  expect(users.knowledge).toBe(knowledge);
});

test.each([{}, { served: true }] as const)(
  "a node that heals or reopens its store keeps its users: %j",
  (identity) => {
    const node = { identity, catalogCurrent: true };
    const users = new KnownUsers(node);
    users.follow(AFTER);
    node.catalogCurrent = false;
    users.follow(BEFORE);
    expect([users.knowledge, users.list]).toEqual(["stored", AFTER.users]);
  },
);
