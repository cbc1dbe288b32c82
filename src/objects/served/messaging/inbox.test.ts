import { expect, test } from "vitest";
import type { Delivery } from "../../classes/receiver.ts";
import { Records } from "../base/records.ts";
import { ChannelInbox } from "./inbox.ts";

const FIRST: Delivery = {
  origin: "a",
  stamp: 100,
  sequence: 1,
  acknowledged: 1,
  method: "m",
  args: "[]",
  awaitsMethod: false,
};

test("an inbox answers a repeated message with its stored error, and runs only the next message of an open channel", () => {
  const inbox = new ChannelInbox(new Records(), new Map());
  expect(inbox.verdictOn(FIRST, 0)).toBeNull();
  const refused = inbox.add(FIRST, { name: "Error", message: "no" });
  expect(inbox.verdictOn({ ...FIRST, sequence: 3 }, 0)?.kind).toBe("later");
  expect(inbox.verdictOn({ ...FIRST, sequence: 2 }, 0)?.kind).toBe("later");
  expect(inbox.verdictOn({ ...FIRST, sequence: 2, acknowledged: 2 }, 0)).toBeNull();
  expect(inbox.verdictOn({ ...FIRST, sequence: 2, mayPass: true }, 0)).toBeNull();
  inbox.add({ ...FIRST, sequence: 2 }, null);
  expect(inbox.verdictOn(FIRST, Infinity)).toEqual({ ...refused, isLast: false });
  inbox.release(FIRST);
  expect(inbox.isEmpty).toBe(true);
  expect(inbox.verdictOn(FIRST, 0)).toEqual({ kind: "too-old", horizon: 100 });
});
