import { expect, test } from "vitest";
import { bytesOfText } from "../objects/messages.ts";
import { claimOf, TRIGGER_FORMAT, versionOf } from "../objects/served.ts";
import { claimText, TRIGGER_MARK } from "./trigger-claims.ts";

test("release 0.5.0 reads an object with triggers as of a version that only their servers have", () => {
  const claim = { format: TRIGGER_FORMAT, version: 7, token: 1, server: `web.v7${TRIGGER_MARK}.abc_s_r` };
  const shown = Number(/\.v(\d+)\.\w+$/.exec(claim.server)![1]);
  expect(shown).toBeGreaterThan(7);
  expect(JSON.parse(claimText(claim))).toMatchObject({ format: 2, version: shown });
  expect([claimOf(bytesOfText(claimText(claim))), versionOf(claim.server)]).toEqual([claim, 7]);
});
