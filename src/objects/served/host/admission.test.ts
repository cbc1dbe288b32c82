/** The requests that wait before they become tasks (../capacity/SPEC.md, CP5 and CP6). */
import { expect, test } from "vitest";
import type { Request } from "../../../api/objects/messages.ts";
import { CallAdmission } from "./admission.ts";

test("a client's waiting requests are bounded in number, however small they are", () => {
  const host = {
    caller: { driver: { clock: { now: () => 0 }, groupOfKey: () => null, defer: () => undefined } },
    names: { inside: () => "" },
    scheduler: { limits: { callsPerClient: 0 } },
  };
  const admission = new CallAdmission(host as never);
  const send = (from: string, number: number) => admission.receive(from, { number, object: from } as Request);

  for (let number = 0; number < 140_000; number++) send("flood", number);
  send("visitor", 0);

  const waiting = [...admission.waitingFor()];
  expect([waiting.length, waiting.at(-1)]).toEqual([131_074, "visitor"]);
});
