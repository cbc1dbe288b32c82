/** Commands that speak RESP with a node. */
import { afterEach, describe, expect, it } from "vitest";
import { parseAddress } from "../../../server/options/notation.ts";
import { cleanUp, resp } from "../../program.testkit.ts";
import { fakeProcess } from "../../shared/context.testkit.ts";
import { connectFirst } from "../../shared/remote/resp-client.ts";
import { ShellSession } from "./shell-session.ts";

afterEach(cleanUp);

describe("commands over RESP", () => {
  it("are sent as typed, also when they start with a dash", async () => {
    const node = await resp("+OK\r\n", ":2\r\n", ":3\r\n");
    const at = ["--address", node.address];
    const set = fakeProcess();
    expect(await set.run("set", ...at, "k", "v", "EX", "9")).toBe(0);
    expect(set.out()).toBe("OK\n");
    await fakeProcess().run("del", ...at, "a", "b");
    await fakeProcess().run("exec", ...at, "zrange", "z", "--raw", "-1");
    expect(node.received()).toBe(
      "*5\r\n$3\r\nset\r\n$1\r\nk\r\n$1\r\nv\r\n$2\r\nEX\r\n$1\r\n9\r\n" +
        "*3\r\n$3\r\ndel\r\n$1\r\na\r\n$1\r\nb\r\n" +
        "*4\r\n$6\r\nzrange\r\n$1\r\nz\r\n$5\r\n--raw\r\n$2\r\n-1\r\n",
    );
  });

  it("show bytes as they are in a pipe, and quoted on a terminal", async () => {
    const node = await resp("$2\r\n\u0000\u00ff\r\n", "$2\r\n\u0000\u00ff\r\n");
    const pipe = fakeProcess();
    await pipe.run("get", "k", "--address", node.address);
    expect(Buffer.from(pipe.out())).toEqual(Buffer.from("\u0000\uFFFD\n"));
    const terminal = fakeProcess({ isTTY: true });
    await terminal.run("get", "k", "--address", node.address);
    expect(terminal.out()).toBe('"\\x00\\xff"\n');
  });

  it("take a value of any bytes from standard input", async () => {
    const node = await resp("+OK\r\n");
    const input = Uint8Array.of(0, 13, 10, 255);
    expect(await fakeProcess({ input }).run("set", "--stdin", "--address", node.address, "picture")).toBe(0);
    expect(node.received()).toBe("*3\r\n$3\r\nset\r\n$7\r\npicture\r\n$4\r\n\u0000\r\n\u00ff\r\n");
  });

  it("end with 1 when the reply is an error", async () => {
    const node = await resp("-WRONGTYPE not that\r\n");
    const { run, err } = fakeProcess();
    expect(await run("get", "k", "--address", node.address)).toBe(1);
    expect(err()).toMatch(/error: WRONGTYPE not that\n +See the key's type/);
  });

  it("end with 1 when a condition keeps set from writing", async () => {
    const node = await resp("$-1\r\n", "$1\r\nw\r\n", "$-1\r\n", "$-1\r\n");
    expect(await fakeProcess().run("set", "-a", node.address, "k", "v", "NX")).toBe(1);
    expect(await fakeProcess().run("set", "-a", node.address, "k", "v", "NX", "GET")).toBe(1);
    expect(await fakeProcess().run("set", "-a", node.address, "k", "v", "XX", "GET")).toBe(1);
    expect(await fakeProcess().run("set", "-a", node.address, "k", "v", "NX", "GET")).toBe(0);
  });

  it("say that the outcome is unknown when the connection is lost before the answer", async () => {
    const node = await resp();
    const { run, err } = fakeProcess();
    expect(await run("set", "--address", node.address, "k", "v")).toBe(3);
    expect(err()).toMatch(/connection closed; the command may or may not have been carried out/);
  });

  it("time out on a node that has stopped responding", async () => {
    const node = await resp("");
    const connection = await connectFirst([parseAddress(node.address)!], 100);
    await expect(connection.call([Buffer.from("ping")])).rejects.toThrow(
      /no answer for 0\.1 s; the command may or may not/,
    );
    expect(connection.open).toBe(false);
  });

  it("fail over to the next node when the first is down, and report when all are", async () => {
    const node = await resp("$1\r\n1\r\n");
    const second = fakeProcess({ env: { KVORUM_ADDRESS: `127.0.0.1:2,${node.address}` } });
    expect(await second.run("get", "a")).toBe(0);
    expect(second.out()).toBe("1\n");
    const none = fakeProcess();
    expect(await none.run("get", "a", "--address", "127.0.0.1:2")).toBe(3);
    expect(none.err()).toContain("no node answers at 127.0.0.1:2 (connection refused)");
  });
});

describe("kvorum shell", () => {
  it("takes the lines of a file as Notepad saves it, and other bytes as escapes", async () => {
    const node = await resp("+OK\r\n");
    const { run, out } = fakeProcess({ input: '\ufeffset ü "\\xfc"\r\n' });
    expect(await run("shell", "--address", node.address)).toBe(0);
    expect(out()).toBe("OK\n");
    expect(node.received()).toBe("*3\r\n$3\r\nset\r\n$2\r\n\xc3\xbc\r\n$1\r\n\xfc\r\n");
  });

  it.each<[string, Buffer, string, RegExp]>([
    [
      "UTF-16",
      Buffer.from("\ufeffset a 1\r\n", "utf16le"),
      "",
      /line 1: .*save it as UTF-8.*Nothing has run/s,
    ],
    ["UTF-16 without a mark", Buffer.from("set a 1\r\n", "utf16le"), "", /line 1: .*save it as UTF-8/],
    [
      "Windows-1252",
      Buffer.from("ping\nset a M\xfcller\nping\n", "latin1"),
      "*1\r\n$4\r\nping\r\n",
      /standard input: line 2: .*The lines before it have run/s,
    ],
  ])("stops at the first line in %s", async (_, input, sent, message) => {
    const node = await resp("+OK\r\n");
    const { run, err } = fakeProcess({ input });
    expect(await run("shell", "--address", node.address)).toBe(2);
    expect(err()).toMatch(message);
    expect(node.received()).toBe(sent);
  });

  it.each<[string, string, (string | null)[], string]>([
    ["an error", 'set a "1 2"\n\n# a remark\nselect 16', ["+OK\r\n", "-ERR no\r\n"], "line 4 failed"],
    ["open quotes", 'set "open', [], "line 1 failed"],
    ["a lost connection", "multi\nincr a", ["+OK\r\n", null], "Nothing since MULTI has run"],
    ["an error within EXEC", "multi\nexec", ["+OK\r\n", "*1\r\n-ERR no\r\n"], "line 2 failed"],
    ["an EXEC that WATCH has stopped, in RESP3", "multi\nexec", ["+OK\r\n", "_\r\n"], "line 2 failed"],
    ["an EXEC that WATCH has stopped", "multi\nexec", ["+OK\r\n", "*-1\r\n"], "line 2 failed"],
    ["an exit within MULTI", "multi\nexit", ["+OK\r\n"], "ends inside a transaction"],
  ])("stops a file at %s", async (_, input, replies, message) => {
    const node = await resp(...replies, "+OK\r\n");
    const { run, err } = fakeProcess({ input: `${input}\nflushdb\n` });
    expect(await run("shell", "--address", node.address)).toBe(1);
    expect(err()).toContain(message);
    expect(node.received()).not.toContain("flushdb");
  });

  it.each([
    ["select 1", "select 1", "Send SELECT again"],
    ["multi", "discard", "End it with DISCARD"],
    ["watch a", "discard", "End it with DISCARD"],
  ])("refuses commands after losing a connection that had %s, until %s", async (first, last, message) => {
    const node = await resp("+OK\r\n", null, "+OK\r\n", "+OK\r\n");
    const addresses = [parseAddress(node.address)!];
    const session = new ShellSession(await connectFirst(addresses), addresses);
    const send = (line: string) => {
      const words = line.split(" ");
      return session.send(
        words[0]!,
        words.map((word) => Buffer.from(word)),
      );
    };
    await send(first);
    await expect(send("get a")).rejects.toThrow("may or may not");
    expect(await send("flushdb")).toMatchObject({ message: expect.stringContaining(message) });
    await send(last);
    await send("del a");
    expect(node.received()).toMatch(/del\r\n\$1\r\na\r\n$/);
    expect(node.received()).not.toContain("flushdb");
  });
});
