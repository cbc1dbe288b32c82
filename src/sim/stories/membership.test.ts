/** Membership from peer to peer, as nodes host it. */
import { describe, expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { type MembershipTrial, TRIALS, tryMembership } from "./membership.testkit.ts";

const NAMES = Object.keys(TRIALS) as MembershipTrial[];

describe.each(NAMES)("%s", (name) => {
  test.each(seeds(extent({ gate: 1, soak: 20 })))("seed %i", (seed) =>
    expect(tryMembership(name, seed)).toEqual([]),
  );
});
