import { expect, test } from "vitest";
import { bytesOfText } from "../messages.ts";
import { claimOf, serverLabel, TRIGGER_FORMAT, versionOf } from "../served.ts";

test("a claim that release 1.4.0 has stored for an object with triggers has its true format and version", () => {
  const server = "web.v7.v9999999999.abcdefghijkl_w_s_r";
  const stored = `{"format":2,"version":9999999999,"token":1,"server":"${server}","actual":{"format":3,"version":7}}`;
  expect(claimOf(bytesOfText(stored))).toEqual({ format: TRIGGER_FORMAT, version: 7, token: 1, server });
  expect([versionOf(server), serverLabel(server)]).toEqual([7, "web (abcd)"]);
});
