import { expect, test } from "vitest";
import { NO_BALLOT } from "./ballot.ts";
import { born, AcceptorJournal } from "./journal.ts";
import type { Slot } from "./messages.ts";

test("a logged value does not hold the buffer in which it arrived", () => {
  const bytes = new Uint8Array(65_536).fill(7).subarray(100, 200);
  const value = { content: { bytes, version: 1, session: 0, expires: 0, due: 0 }, marks: [], horizon: 0 };
  const slot: Slot = { promised: NO_BALLOT, accepted: NO_BALLOT, value, due: 0 };
  const log = born({ epoch: 1, members: [], next: null, joined: {} });
  const journal = new AcceptorJournal(log, new Map<string, Slot>(), () => undefined);

  journal.put("key", slot);
  journal.seal();

  const [change] = journal.log.at(-1)!.changes;
  expect(change).toEqual({ type: "put", key: "key", slot });
  expect(change?.type === "put" && change.slot.value?.content.bytes.buffer.byteLength).toBe(100);
});
