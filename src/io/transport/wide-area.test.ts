import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { PeerSocket, SocketReader } from "./peer-socket.ts";
import { type RegionMap, WideArea } from "./wide-area.ts";

const MAP: RegionMap = { own: "eu", delayMs: 40, regionAt: { "h:1": "eu", "h:2": "us" }, cut: [] };

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A connection to this port. `far` acts as the other end, and `seen` lists what both ends have received. */
function dial(port: number) {
  const seen: string[] = [];
  let far!: SocketReader;
  const real: PeerSocket = {
    remote: "",
    unsentBytes: 0,
    frames: { write: () => false, writeAll: () => undefined },
    read: (reader) => void (far = reader),
    write: (packet) => void seen.push(`there ${packet.join()}`),
    end: () => void seen.push("there end"),
    destroy: () => undefined,
    onClose: () => undefined,
  };
  const area = new WideArea(MAP);
  const socket = area.carry({ listen: () => undefined, connect: () => real }).connect({ host: "h", port });
  socket.read({
    onData: (chunk) => seen.push(`here ${chunk.join()}`),
    onEnd: () => seen.push("here end"),
    onBroken: (reason) => seen.push(`here ${reason}`),
  });
  return { area, socket, far, seen };
}

test("nothing is delayed within a region", () => {
  const { socket, seen } = dial(1);
  socket.write(Uint8Array.of(1));
  expect(seen).toEqual(["there 1"]);
});

test("both directions to another region are delayed, in order, and the writer may reuse its buffer", () => {
  const { socket, far, seen } = dial(2);
  const buffer = Buffer.from([1, 2, 3]);
  socket.frames.write(buffer, 0, 2);
  buffer.fill(0);
  vi.advanceTimersByTime(10);
  far.onData(Uint8Array.of(9));
  socket.end();
  vi.advanceTimersByTime(29);
  expect([seen, socket.unsentBytes]).toEqual([[], 2]);
  vi.advanceTimersByTime(1);
  expect([seen, socket.unsentBytes]).toEqual([["there 1,2"], 0]);
  vi.advanceTimersByTime(10);
  expect(seen).toEqual(["there 1,2", "here 9", "there end"]);
});

test.each(["eu", "us"])(
  "while %s is cut off nothing passes, not even a failure, and nothing is lost",
  (cut) => {
    const { area, socket, far, seen } = dial(2);
    socket.write(Uint8Array.of(1));
    area.update({ ...MAP, cut: [cut] });
    far.onBroken("reset");
    vi.advanceTimersByTime(1000);
    expect(seen).toEqual([]);
    area.update({ ...MAP, cut: ["asia"] });
    expect(seen).toEqual(["there 1", "here reset"]);
  },
);

test("a destroyed socket drops what is under way, and leaves no timer", () => {
  const { socket, far } = dial(2);
  socket.write(Uint8Array.of(1));
  socket.destroy();
  far.onBroken("closed");
  expect(vi.getTimerCount()).toBe(0);
});
