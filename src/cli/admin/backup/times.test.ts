import { expect, test } from "vitest";
import { timeOf } from "./times.ts";

const NOW = Date.parse("2026-03-05T23:30Z");

test.each([
  ["2026-03-05t14:00z", "2026-03-05T14:00Z"],
  [" 2026-03-05  14:03:19.123456+01 ", "2026-03-05T13:03:19.123Z"],
  ["2026-03-05 9:00:00,5 GMT-0530", "2026-03-05T14:30:00.500Z"],
  ["2026-03-05 15:00 local", "2026-03-05T15:00"],
  ["14:03:19 UTC", "2026-03-05T14:03:19Z"],
  ["12:10 AM utc+1", "2026-03-05T23:10Z"],
  ["Yesterday 2:03pm Europe/Berlin", "2026-03-05T13:03Z"],
  ["2026-07-01 12:00 America/New_York", "2026-07-01T16:00Z"],
  ["10m ago", "2026-03-05T23:20Z"],
  ["1 hour 30 minutes AGO", "2026-03-05T22:00Z"],
  ["1772719200", "2026-03-05T14:00Z"],
  ["1772719200001", "2026-03-05T14:00:00.001Z"],
])("%s is %s", (text, time) => expect(timeOf(text, NOW)).toBe(Date.parse(time)));

test.each([
  ["2026-03-05", "lacks the time of day"],
  ["yesterday", "lacks the time of day"],
  ["2026-03-05 15:00", "lacks a time zone"],
  ["14:00 Etc/GMT+5", "time zone"],
  ["14:00 CST", "time zone"],
  ["14:00 Europe/Nowhere", "time zone"],
  ["2026-03-29 02:30 Europe/Berlin", "was skipped"],
  ["2026-10-25 02:30 Europe/Berlin", "came twice"],
  ...["", "10 ago", "25:00", "13:00 pm", "03/05/2026 14:00", "2026-02-30 00:00", "99999999999d ago"].map(
    (text) => [text, "neither a time"],
  ),
])("%s is refused: %s", (text, why) => expect(() => timeOf(text, NOW)).toThrow(why));
