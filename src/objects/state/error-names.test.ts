import { expect, onTestFinished, test, vi } from "vitest";
import { MethodError, recordOf } from "./errors.ts";

test("an error without a name or a code is named after its class, with one warning", () => {
  const warn = vi.spyOn(console, "warn").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  class TooLow extends Error {}
  class Named extends Error {
    override name = "TooHigh";
  }
  const errors = [
    new TooLow(),
    new TooLow(),
    new Named(),
    new Error("plain"),
    new MethodError(recordOf("nested")),
  ];
  expect(errors.map((error) => recordOf(error).name)).toEqual([
    "TooLow",
    "TooLow",
    "TooHigh",
    "Error",
    "MethodError",
  ]);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("the error TooLow")]]);
});
