/** What a server does about a grant that was not returned (../capacity/SPEC.md, CP1 and CP2). */
import { expect, onTestFinished, test, vi } from "vitest";
import { play } from "../room.testkit.ts";
import { ObjectGrants } from "./grants.ts";

test.each([
  ["An idle object has a grant.", 60_000],
  ["An idle server has 1 grants.", 100],
])("it reports once, and goes on: %s", (problem, idle) =>
  play(async ({ db, serve, sleep, until }) => {
    onTestFinished(() => void vi.restoreAllMocks());
    const errors: string[] = [];
    const isLeaving = idle < 1000;
    await serve({ idle, onError: (error) => errors.push(String(error)) });
    const { call } = db.rooms.get("lobby");
    vi.spyOn(ObjectGrants.prototype, "keepOnly").mockReturnValue();
    if (isLeaving) vi.spyOn(ObjectGrants.prototype, "isEmpty", "get").mockReturnValue(true);
    await call.say("before");
    await until("it is noticed", () => errors.length > 0);
    vi.restoreAllMocks();

    expect(await call.say("after")).toBe(2);
    await sleep(10_000);
    expect(errors).toEqual([expect.stringContaining(problem)]);
  })(),
);
