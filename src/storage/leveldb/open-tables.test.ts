import { expect, test } from "vitest";
import { missing } from "../../../test/requirements.ts";
import { mostOpenTables, openTablesUnder } from "./open-tables.ts";

const limits = (soft: number): string =>
  `Max processes             96000                96000                processes\n` +
  `Max open files            ${soft}                 1048576              files\n`;

test("tables take an eighth of the descriptors at most, and bounded memory", () => {
  expect([1024, 20_000, 1_048_576].map(limits).map(openTablesUnder)).toEqual([1128, 3500, 8192]);
  expect(openTablesUnder("")).toBe(1000);
});

test.skipIf(missing("Linux", process.platform !== "linux"))(
  "the limit of this process is found",
  async () => {
    expect(await mostOpenTables()).toBeGreaterThan(1000);
  },
);
