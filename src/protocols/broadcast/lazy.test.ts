import { expect, test } from "vitest";
import { nodeId, requestId } from "../../core/ids.ts";
import { Broadcast, type BroadcastEffect, DEFAULT_BROADCAST_OPTIONS } from "./index.ts";

function member(id: number): Broadcast {
  const machine = new Broadcast({
    ...DEFAULT_BROADCAST_OPTIONS,
    id: nodeId(id),
    reliability: "reliable",
    order: "fifo",
    lazy: true,
    maxPayloadBytes: 1e7,
  });
  machine.step(0, {
    type: "members",
    view: { epoch: 1, members: [1, 2, 3].map((node) => ({ node: nodeId(node), since: 1 })) },
  });
  return machine;
}

const sent = (effects: readonly BroadcastEffect[]) =>
  effects.flatMap((effect) => (effect.type === "send" ? effect.message : []));

test("a lazy member passes nothing on, and repeats a large message only when it has had the time to arrive", () => {
  const [publisher, near, far] = [member(1), member(2), member(3)];
  const [message] = sent(
    publisher.step(0, { type: "publish", id: requestId(1), payload: new Uint8Array(5e6) }),
  );
  expect(sent(near.step(1, { type: "message", from: nodeId(1), message: message! }))).toEqual([]);

  const repairedAt = [100, 200, 300, 400, 500, 600].filter((now) => {
    const [status] = sent(far.step(now, { type: "timer", timer: "round" }));
    return sent(publisher.step(now, { type: "message", from: nodeId(3), message: status! })).some(
      ({ type }) => type === "items",
    );
  });
  expect(repairedAt).toEqual([300, 600]);
});
