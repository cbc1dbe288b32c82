import { expect, test } from "vitest";
import { PEER_VERSION } from "../../core/world.ts";
import type { MissingStep } from "../cluster/safeguards.ts";
import type { Inquiries } from "../network/peers/inquiries.ts";
import type { Running } from "../running/running.ts";
import { checkOldFounder } from "./old-founder.ts";

/** What n2 finds in a cluster of that version. Its link to n1 comes up a moment after it has a majority. */
function adviceAt(peerVersion: number, loneFounder: boolean, clusterId?: string) {
  let isUp = false;
  const nodes = [1, 2].map((id) => ({ id, name: `n${id}`, peerVersion }));
  const context = {
    options: { safeguards: {}, clusterId },
    table: () => ({ catalog: { nodes } }),
    isUp: () => isUp,
    clock: {
      setTimer(_delay: number, fire: () => void) {
        isUp = true;
        fire();
      },
    },
  };
  const running = { identity: { cluster: "c0ffee00", node: 2, served: true, founding: false }, context };
  const ask = (_node: number, _topic: string, _question: null, done: (status: object | null) => void) =>
    done(isUp ? { name: "n1", loneFounder } : null);
  return new Promise<MissingStep | null>((done) =>
    checkOldFounder(running as unknown as Running, { ask } as unknown as Inquiries, done),
  ).then((missing) => missing?.hint);
}

test("the first upgraded node names the id that an old lone founder lacks, until it has the id itself", async () => {
  expect(await adviceAt(PEER_VERSION - 1, true)).toContain("--cluster-id c0ffee00");
  expect(await adviceAt(PEER_VERSION - 1, true, "c0ffee00")).toBeUndefined();
  expect(await adviceAt(PEER_VERSION - 1, false)).toBeUndefined();
  expect(await adviceAt(PEER_VERSION, true)).toBeUndefined();
});
