import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { DirectWriter } from "./direct-writer.ts";

async function pair(): Promise<{ near: Socket; far: Socket; writer: DirectWriter }> {
  const server = createServer({ pauseOnConnect: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const near = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [[far]] = (await Promise.all([once(server, "connection"), once(near, "connect")])) as [
    [Socket],
    unknown,
  ];
  server.close();
  onTestFinished(() => void [near.destroy(), far.destroy()]);
  return { near, far, writer: new DirectWriter(near) };
}

test("bytes keep their order when the kernel's buffer fills, and those that were not kept may be overwritten", async () => {
  const { near, far, writer } = await pair();
  const sent: Buffer[] = [];
  let bytes = Buffer.alloc(10_007);
  for (let kept = 0; kept < 5;) {
    for (let at = 0; at < bytes.length; at++) bytes[at] = at + sent.length;
    sent.push(Buffer.from(bytes.subarray(3, 10_000)));
    if (!writer.write(bytes, 3, 10_000)) continue;
    bytes = Buffer.alloc(bytes.length);
    kept++;
  }
  near.end();
  expect((await buffer(far)).equals(Buffer.concat(sent))).toBe(true);
});

test("a write does not overtake what waits in the stream", async () => {
  const { near, far, writer } = await pair();
  near.cork();
  near.write("first ");
  expect(writer.write(Buffer.from("second"))).toBe(true);
  near.end();
  expect(String(await buffer(far))).toBe("first second");
});

test("a destroyed socket writes nothing to a reused file descriptor", async () => {
  const old = await pair();
  old.writer.write(Buffer.from("a"));
  old.near.destroy();
  await once(old.near, "close");
  const successor = await pair();
  old.writer.write(Buffer.from("secret"));
  successor.near.end("own");
  expect(String(await buffer(successor.far))).toBe("own");
});

test("a broken connection is an error of the socket", async () => {
  const { near, far, writer } = await pair();
  const failed = once(near, "error");
  far.resetAndDestroy();
  for (let i = 0; i < 3; i++) writer.write(Buffer.from("a"));
  expect(await failed).toMatchObject([{ code: expect.stringMatching(/ECONNRESET|EPIPE/) as unknown }]);
});
