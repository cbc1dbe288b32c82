import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Cable } from "./cable.ts";
import { peerSockets, plainTcp } from "./sockets.ts";

/** A connection through the cable to a new server. `arrived` lists the bytes that this server has read. */
async function dial(cable: Cable) {
  const arrived: number[] = [];
  const server = plainTcp.server((socket) =>
    socket.on("data", (chunk: Uint8Array) => arrived.push(...chunk)),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const socket = peerSockets(cable.carry(plainTcp)).connect({ host: "127.0.0.1", port });
  onTestFinished(() => {
    socket.end();
    server.close();
  });
  const send = (byte: number): void => void socket.frames.write(Uint8Array.of(byte), 0, 1);
  send(0);
  await expect.poll(() => arrived).toEqual([0]);
  return { address: `127.0.0.1:${port}`, socket, arrived, send };
}

test("a cut link sends nothing until both it and the whole cable are healed, and loses nothing", async () => {
  const cable = new Cable();
  const [cut, other] = [await dial(cable), await dial(cable)];
  cable.setCutLinks([cut.address]);
  cut.send(1);
  other.send(1);
  await expect.poll(() => other.arrived).toEqual([0, 1]);
  expect([cut.arrived, cut.socket.unsentBytes]).toEqual([[0], 1]);

  cable.setCut(true);
  cable.setCutLinks([]);
  cut.send(2);
  other.send(2);
  expect([cut.socket.unsentBytes, other.socket.unsentBytes]).toEqual([2, 1]);

  cable.setCut(false);
  await expect
    .poll(() => [cut.arrived, other.arrived])
    .toEqual([
      [0, 1, 2],
      [0, 1, 2],
    ]);
});
