import { expect, it } from "vitest";
import { ERRORS, KvorumError } from "./errors.ts";

it("gives a row's hint only where it is true", () => {
  expect(new KvorumError("contradiction").hint).toBe(ERRORS.contradiction.hint);
  expect(new KvorumError("contradiction", '"default" cannot be dropped.').hint).toBe("");
  expect(new KvorumError("timeout", "The change was not confirmed.").hint).not.toContain("key");
  expect(new KvorumError("locked", '"a" is held.').hint).toBe(ERRORS.locked.hint);
  expect(new KvorumError("timeout", "The job is not finished.", "Wait.").hint).toBe("Wait.");
});

it("takes the hint that an error reply brings, unless an older node has just appended the row's", () => {
  const hintOf = (hint: string) =>
    new KvorumError("too-large", `ERR A key is long. It was not done. ${hint}`).hint;
  expect(hintOf("Choose a shorter key.")).toBe("Choose a shorter key.");
  expect(hintOf(ERRORS["too-large"].hint)).toBe("");
});

it("does not advise to repeat what may have been done, although it quotes a refusal that does", () => {
  const refusal = "OVERLOADED Too many requests wait. It was not done. Try again later.";
  const error = new KvorumError("unknown", `The first 2 of 3 jobs were enqueued. Then: ${refusal}`);
  expect(error.hint).toBe(ERRORS.unknown.generalHint);
});
