/** Says within seconds, in every gate, that a bug has lost its place in the source or has no record. */
import { expect, test } from "vitest";
import { PLANTED_BUGS } from "./bugs.ts";
import { readCatches } from "./catches.ts";
import { locate } from "./locate.ts";
import { SAFEGUARDS } from "./safeguards.ts";
import { sampleOf } from "./sample.ts";
import { withSwitches } from "./schemata.ts";
import { readSources } from "./sources.ts";
import { checkSyntax } from "./syntax.ts";

const SOURCES = readSources();

test("every bug can be planted, and every safeguard switched off", () => {
  const patched = withSwitches([...PLANTED_BUGS, ...SAFEGUARDS], SOURCES);
  expect(() => patched.forEach((text, path) => checkSyntax(path, text))).not.toThrow();
});

test("every bug has a name and a change of its own", () => {
  const changes = PLANTED_BUGS.map((bug) => {
    const { source, start, end } = locate(bug, SOURCES);
    return [source.path, start, end, bug.replace].join();
  });
  expect(new Set(changes).size).toBe(PLANTED_BUGS.length);
  expect(new Set(PLANTED_BUGS.map(({ name }) => name)).size).toBe(PLANTED_BUGS.length);
});

test("every bug has a record, and CI has a sample", () => {
  const catches = readCatches();
  expect(Object.keys(catches), "run `npm run planted`").toEqual(PLANTED_BUGS.map(({ name }) => name));
  expect(sampleOf(PLANTED_BUGS, catches).length).toBeGreaterThan(5);
});
