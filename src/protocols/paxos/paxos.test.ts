import { expect, test } from "vitest";
import { extent, seeds } from "../../../test/extent.ts";
import { CodecError } from "../../core/bytes.ts";
import { nodeId } from "../../core/ids.ts";
import { firstAcceptors } from "../../core/replication/per-key.ts";
import { runTranscripts } from "../ordered/transcript.testkit.ts";
import { paxosCodec } from "./codec.ts";
import { PaxosFuzz } from "./fuzz.testkit.ts";
import { born, unapplied } from "./journal.ts";
import type { Entry } from "./messages.ts";
import { runTranscript } from "./transcript.testkit.ts";

test.each(runTranscripts(new URL("./transcripts/", import.meta.url), runTranscript))(
  "transcript %s",
  (_name, replay) => {
    const { before, now } = replay();
    expect(now).toBe(before);
  },
);

const HISTORIES = extent({ gate: 20, soak: 50 });

test.each(seeds(extent({ gate: 1, soak: 10 }), 0))(
  `the invariants hold in ${HISTORIES} fuzzed histories: %i`,
  (run) => {
    const totals = seeds(HISTORIES, HISTORIES * run + 1).map((seed) => {
      const fuzz = new PaxosFuzz(seed, { outsidersPropose: seed % 2 === 0 });
      expect(() => fuzz.run(), `seed ${seed}`).not.toThrow();
      return fuzz.totals;
    });
    for (const name of ["acknowledged", "moves", "forgotten"] as const)
      expect(totals.reduce((sum, each) => sum + each[name], 0)).toBeGreaterThan(50);
  },
);

const base: Entry = { ...born(firstAcceptors([nodeId(1)]))[0]!, index: 4 };
const entry = (index: number): Entry => ({
  ...base,
  type: "changes",
  index,
  changes: [{ type: "delete", key: "k" }],
});

test("a log that does not fit the store is refused", () => {
  expect(unapplied([base, entry(5), entry(6)], 5)).toEqual([entry(6)]);
  expect(() => unapplied([base, entry(5)], 3)).toThrow("begins after entry 4");
  expect(() => unapplied([base, entry(5)], 6)).toThrow("ends with entry 5");
  expect(() => unapplied([base, entry(6)], 4)).toThrow("gap");
  expect(() => unapplied([entry(5)], 5)).toThrow("lost its beginning");
});

test("a record that is cut short anywhere is malformed", () => {
  const bytes = paxosCodec.encodeRecord(entry(5));
  expect(paxosCodec.decodeRecord(bytes)).toEqual(entry(5));
  for (let length = 0; length < bytes.length; length++)
    expect(() => paxosCodec.decodeRecord(bytes.subarray(0, length))).toThrow(CodecError);
});
