import { expect, test } from "vitest";
import type { Suspect } from "../../../api/objects/crashes.ts";
import { served } from "../../../entries/client.ts";
import { simulate } from "../../../entries/testing.ts";
import { ACCESS, type Accessible } from "../../classes/access.ts";
import type { Backend } from "../base/backend.ts";
import { CrashRecord } from "./record.ts";

class Counter {
  count = 0;
}
const keyspaces = { counters: served(Counter, { shards: 1 }) };

test("a delayed copy of a write does not bring back a mark that was removed", () =>
  simulate({ keyspaces, seeds: 12 }, async ({ db, heal, sleep }) => {
    const { caller, names } = (db.counters as unknown as Accessible)[ACCESS]();
    const errors: unknown[] = [];
    const report = (error: unknown): void => void errors.push(error);
    const host = { caller, names, time: () => Date.now(), report } as Backend;
    const objects = Array.from({ length: 100 }, (_, at) => `counter ${at}`);
    const written: string[] = [];
    for (const name of objects) {
      const startedAt = performance.now();
      const record = new CrashRecord(host, name, new Map());
      const mark: Suspect = {
        kind: "load",
        method: "",
        crashes: 0,
        isRunning: true,
        at: Date.now(),
        code: "",
      };
      await record.set("load", mark);
      await record.set("load", null);
      // A write that has timed out may be lost, or come late.
      if (performance.now() - startedAt < caller.defaultTimeout) written.push(name);
      await sleep(50);
    }
    await heal();
    await sleep(5000);
    const stored = await Promise.all(written.map((name) => CrashRecord.read(host, name)));
    expect(written.length).toBeGreaterThan(90);
    expect([written.filter((_, at) => stored[at]!.size > 0), errors]).toEqual([[], []]);
  }));
