import { expect, test } from "vitest";
import { sameBytes } from "../../core/bytes.ts";
import { MAX_PACKET_BYTES } from "../wire/relay-messages.ts";
import { Packets, WINDOW_BYTES } from "./packets.ts";

function connected() {
  const clock = { time: 0, now: () => clock.time };
  const flying: { readonly to: string; readonly packet: Uint8Array }[] = [];
  const received: Uint8Array[] = [];
  const sender = new Packets(clock, (to, packet) => void flying.push({ to, packet }));
  const recipient = new Packets(clock, (_to, packet) => void sender.receive("slow", packet));
  const deliver = (): void => {
    while (flying.length > 0) {
      const reader = recipient.receive("sender", flying.shift()!.packet);
      if (reader !== null) received.push(reader.raw(reader.remaining));
    }
  };
  return { clock, flying, received, sender, deliver };
}

const LARGE = new Uint8Array(2 * WINDOW_BYTES).fill(1, 100_000).fill(2, 1_500_000);
const SMALL = Uint8Array.of(7);

test("a slow recipient is sent one window, holds up no other, and gets its batches whole and in order", () => {
  const { flying, received, sender, deliver } = connected();
  sender.send("slow", LARGE);
  sender.send("slow", SMALL);
  sender.send("other", SMALL);
  expect(flying.pop()!.to).toBe("other");
  expect(flying.length).toBe(WINDOW_BYTES / MAX_PACKET_BYTES + 1);
  deliver();
  expect([sameBytes(received[0]!, LARGE), received.slice(1)]).toEqual([true, [SMALL]]);
});

test.each([1, Infinity])(
  "after the loss of %d packets their batch is dropped, and the next arrives",
  (lost) => {
    const { clock, flying, received, sender, deliver } = connected();
    sender.send("slow", LARGE);
    sender.send("slow", SMALL);
    flying.splice(1, lost);
    clock.time += 1000;
    sender.tick();
    deliver();
    expect(received.map(({ length }) => length)).toEqual([1]);
  },
);

test("what waits for a silent recipient is bounded, and dropped in the end", () => {
  const { clock, sender } = connected();
  for (let batch = 0; batch < 100; batch++) sender.send("slow", LARGE);
  expect(sender.waitingBytes).toBeLessThan(67 * 2 ** 20);
  clock.time += 31_000;
  sender.tick();
  expect(sender.waitingBytes).toBe(0);
});
