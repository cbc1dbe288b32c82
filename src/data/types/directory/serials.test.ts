import { describe, expect, test } from "vitest";
import * as calls from "../../../api/types/directory/calls.ts";
import { SINCE } from "../../../core/versions.ts";
import { call } from "../../data.testkit.ts";
import { TestDirectory } from "./directory.testkit.ts";
import { commandAtSerial, FIRST_DENSE_SERIAL, MAX_COMMAND_NUMBER } from "./serials.ts";

function directoryAt(command: number): TestDirectory {
  const d = new TestDirectory();
  d.run(".restore", command, "token");
  return d;
}

describe.each([2 ** 32 - 2, 2 ** 40, commandAtSerial(FIRST_DENSE_SERIAL) - 2, MAX_COMMAND_NUMBER - 1e7])(
  "from command %i on, tokens grow",
  (command) => {
    test("across deletions and a new history", () => {
      const d = directoryAt(command);
      let highest = 0;
      for (let round = 0; round < 4; round++) {
        const lease = d.join(`server-${round}`);
        expect(lease).toBeGreaterThan(highest);
        d.fill(300);
        highest = d.owner(`last-${round}`).token;
        d.ask(calls.leave(lease));
        if (round === 2) d.run(".new-history", d.machine.commandNumber + 1000);
        else d.run("del", "d");
        expect(d.run("exists", "d")).toBe(round === 2 ? 1 : 0);
      }
      expect(highest).toBeLessThan(Number.MAX_SAFE_INTEGER);
    });

    test("across a deletion within a transaction", () => {
      const d = directoryAt(command);
      const first = d.join("a");
      const lookup = calls.lookup(Array.from({ length: 100 }, (_, i) => `room:${i}`));
      const join = calls.join({ url: "b", ttl: 60_000 });
      d.transaction([
        call(lookup.name, "d", ...lookup.rest),
        call("directory.leave", "d", first),
        call("del", "d"),
        call(join.name, "d", ...join.rest),
      ]);
      expect(d.ask(calls.info()).servers[0]!.lease).toBeGreaterThan(first + 100);
    });
  },
);

test("a shard that had run out of tokens creates directories again once it is upgraded", () => {
  const d = directoryAt(2 ** 40 - 1);
  d.clusterVersion = SINCE.denseSerials - 1;
  const lease = d.join("a");
  d.ask(calls.leave(lease));
  d.run("del", "d");
  expect(() => d.join("a")).toThrow("run out of fencing tokens");
  d.clusterVersion = SINCE.denseSerials;
  expect(d.join("a")).toBeGreaterThan(lease);
});
