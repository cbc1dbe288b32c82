import { expect, test } from "vitest";
import { SpaceTrend } from "./space-trend.ts";

test.each<[string, number, number, (hour: number) => number]>([
  ["steady growth", 2, 0, (hour) => hour],
  ["steady growth", 3, 24, (hour) => hour],
  ["growth on working days", 30, 24, (hour) => 120 * Math.floor(hour / 168) + Math.min(hour % 168, 120)],
  ["growth and an enlarged volume", 9, 24, (hour) => hour - (hour > 150 ? 5000 : 0)],
  ["one import", 3, 0, (hour) => (hour > 30 ? 5000 : 0)],
  ["compactions", 9, 0, (hour) => 100 * (hour % 7)],
  ["growth that has ended", 100, 0, (hour) => Math.min(hour, 94 * 24)],
])("with %s, after %i days a volume loses %i bytes a day", (_, days, loss, usedAt) => {
  const trend = new SpaceTrend();
  for (let hour = 0; hour <= 24 * days; hour++) trend.note(hour * 3_600_000, 10_000 - usedAt(hour));
  expect(trend.lossPerDay).toBe(loss);
});
