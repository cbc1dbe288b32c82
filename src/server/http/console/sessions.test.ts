import { expect, test } from "vitest";
import { ConsoleSessions, SESSION_MS, UNLOCK_MS } from "./sessions.ts";

const nodeWith = (verifier: string) => ({
  users: () => [{ name: "ada", verifier, grants: [], credential: 1 }],
});

test("an unlock ends by itself, and later the session", () => {
  let now = 0;
  const sessions = new ConsoleSessions(nodeWith("v"), "on", () => now);
  const token = sessions.allowWrites(sessions.open("ada", "pässword"), true);
  const at = (time: number): unknown => {
    now = time;
    return [sessions.writes(token), sessions.credentials(token)?.name];
  };
  expect(at(UNLOCK_MS - 1)).toEqual(["allowed", "ada"]);
  expect(at(UNLOCK_MS)).toEqual(["locked", "ada"]);
  expect(at(SESSION_MS)).toEqual(["locked", undefined]);
});

test("a token holds at other nodes, under their mode, until the password changes", () => {
  const first = new ConsoleSessions(nodeWith("v"), "on");
  const token = first.allowWrites(first.open("ada", "pässword"), true);
  const second = new ConsoleSessions(nodeWith("v"), "on");
  expect(second.credentials(token)).toEqual({ name: "ada", password: Buffer.from("pässword") });
  expect(second.writes(token)).toBe("allowed");
  expect(new ConsoleSessions(nodeWith("v"), "read-only").writes(token)).toBe("never");
  expect(new ConsoleSessions(nodeWith("v"), "off").credentials(token)).toBeNull();
  expect(new ConsoleSessions(nodeWith("new"), "on").credentials(token)).toBeNull();
});

test("a token hides the password, and is worthless when a part of it is missing", () => {
  const sessions = new ConsoleSessions(nodeWith("v"), "on");
  const token = sessions.open("ada", "pässword");
  for (const part of token.split("."))
    expect(Buffer.from(part, "base64url").toString()).not.toContain("pässword");
  for (let at = 0; at < token.length; at++)
    expect(sessions.credentials(token.slice(0, at) + token.slice(at + 1))).toBeNull();
});
