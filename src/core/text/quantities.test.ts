import { describe, expect, it } from "vitest";
import {
  ambiguity,
  exactBytes,
  durationAmbiguity,
  exactDuration,
  formatAge,
  formatBytes,
  formatDuration,
  parseBytes,
  parseDuration,
  parseNumber,
  parseSimpleDuration,
} from "./quantities.ts";

describe("reading", () => {
  it.each<[string, number | null]>([
    ["20", 20],
    [" 20_000 ", 20_000],
    ["1.5", 1.5],
    ["0.125", 0.125],
    ["1234.567", 1234.567],
    ["0", 0],
    ["-1", -1],
    ["1e6", 1_000_000],
    ["0x1F", 31],
    ["20.000", null],
    ["20,000", null],
    ["20 000", null],
    ["1.000.000", null],
    ["1,5", null],
    ["0644", null],
    ["_1", null],
    ["1_", null],
    ["", null],
    ["1k", null],
    ["Infinity", null],
  ])("%j as a number", (text, value) => expect(parseNumber(text)).toBe(value));

  it.each<[string, number | null]>([
    ["750", null],
    ["0", 0],
    ["750ms", 750],
    ["5s", 5_000],
    ["5S", 5_000],
    ["1.5s", 1_500],
    ["0.250s", 250],
    ["90 sec", 90_000],
    ["1min", 60_000],
    ["2 Minutes", 120_000],
    ["8.2m", 492_000],
    ["1h30m", 5_400_000],
    ["1 h 30 m", 5_400_000],
    ["PT1M30S", 90_000],
    ["1d", 86_400_000],
    ["5 parsecs", null],
    ["5 constructors", null],
    ["5s5s", null],
    ["30s1m", null],
    ["s", null],
    ["1.500s", null],
    ["1,5s", null],
    ["-5s", null],
    ["", null],
  ])("%j as a duration", (text, value) => expect(parseDuration(text)).toBe(value));

  it.each([
    ["600", "write 600s or 600ms"],
    [" 0.5 ", "write 0.5s or 0.5ms"],
    ["1M", "minutes or months"],
    ["1,5s", "has a comma"],
  ])("%j is an ambiguous duration", (text, why) => {
    expect([parseDuration(text), parseSimpleDuration(text)]).toEqual([null, null]);
    expect(durationAmbiguity(text)).toContain(why);
  });

  it.each<[string, number | null]>([
    ["1048576", 1_048_576],
    ["0", 0],
    ["64MB", 67_108_864],
    ["64 MiB", 67_108_864],
    ["64Mi", 67_108_864],
    ["64m", 67_108_864],
    ["1.5GiB", 1_610_612_736],
    ["1T", 1_099_511_627_776],
    ["512 bytes", 512],
    ["1_000B", 1_000],
    ["1.000", null],
    ["1.000 MB", null],
    ["1.5", null],
    ["MiB", null],
    ["5 apples", null],
    ["-1", null],
  ])("%j as a size", (text, value) => expect(parseBytes(text)).toBe(value));

  it("a simple duration is a whole number with one short unit", () => {
    expect(["0", "1500ms", "30s", "5m", "2h", "7d"].map(parseSimpleDuration)).toEqual([
      0, 1_500, 30_000, 300_000, 7_200_000, 604_800_000,
    ]);
    for (const text of ["", "1M", "1.5s", "-1", "1m30s", "999999999999d"])
      expect(parseSimpleDuration(text)).toBeNull();
  });

  it.each([
    ["20.000", '"20.000" could mean 20 or 20000: write one of these'],
    ["1,234", '"1,234" could mean 1.234 or 1234: write one of these'],
    ["1.500s", '"1.500s" could mean 1.5 or 1500: write one of these'],
    ["1.000.000", '"1.000.000" has separators: write 1000000'],
    ["20 000", '"20 000" has separators: write 20000'],
    ["1,5s", '"1,5s" has a comma: write 1.5'],
    ["0644", '"0644" could be octal: write 644'],
    ["1.5", null],
    ["0.125", null],
    ["10.0.0.1", null],
    ["soon", null],
  ])("%j is explained as ambiguous", (text, why) => expect(ambiguity(text)).toBe(why));
});

describe("writing", () => {
  it.each([
    [0, "0 ms"],
    [0.25, "0.25 ms"],
    [999.7, "1 s"],
    [1_449, "1.45 s"],
    [12_400, "12.4 s"],
    [59_990, "1 min"],
    [125_000, "2 min 5 s"],
    [3_599_900, "1 h"],
    [7_500_000, "2 h 5 min"],
    [187_200_000, "2 d 4 h"],
  ])("%d ms is %s", (milliseconds, text) => expect(formatDuration(milliseconds)).toBe(text));

  it.each([
    [0, "0 B"],
    [1_023, "1023 B"],
    [1_024, "1 KiB"],
    [1_536, "1.5 KiB"],
    [16_777_216, "16 MiB"],
    [3_221_225_472, "3 GiB"],
  ])("%i bytes are %s", (count, text) => expect(formatBytes(count)).toBe(text));

  it("an age is rounded down", () => {
    expect([1_999, 119_999, 179_999, 7_200_000, 172_800_000].map(formatAge).join("|")).toBe(
      "1 second|119 seconds|2 minutes|2 hours|2 days",
    );
  });

  it.each([
    [0, "0ms"],
    [1_500, "1500ms"],
    [90_000, "90s"],
    [300_000, "5min"],
    [7_200_000, "2h"],
    [86_400_000, "1d"],
  ])("%i ms is exactly %s, and is read back", (milliseconds, text) => {
    expect(exactDuration(milliseconds)).toBe(text);
    expect(parseDuration(text)).toBe(milliseconds);
    expect(parseSimpleDuration(exactDuration(milliseconds, "m"))).toBe(milliseconds);
  });

  it.each([
    [0, "0"],
    [1_500, "1500"],
    [1_572_864, "1536KiB"],
    [2 ** 50, "1048576GiB"],
  ])("%i bytes are exactly %s, and are read back", (count, text) => {
    expect(exactBytes(count)).toBe(text);
    expect(parseBytes(text)).toBe(count);
  });
});
