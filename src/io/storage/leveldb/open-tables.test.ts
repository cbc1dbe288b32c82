import { expect, test } from "vitest";
import { missing } from "../../../../test/requirements.ts";
import { descriptorLimit, limitIn } from "../descriptors.ts";
import { openTablesUnder } from "./open-tables.ts";

const limits = (soft: number): string =>
  `Max processes             96000                96000                processes\n` +
  `Max open files            ${soft}                 1048576              files\n`;

test("tables take a sixteenth of the descriptors at most, and bounded memory", () => {
  expect([1024, 20_000, 1_048_576].map(limits).map(limitIn).map(openTablesUnder)).toEqual([1064, 2250, 8192]);
  expect(openTablesUnder(limitIn(""))).toBe(1000);
});

test.skipIf(missing("Linux", process.platform !== "linux"))("the limit of this process is found", () => {
  expect(descriptorLimit()).toBeGreaterThan(100);
});
