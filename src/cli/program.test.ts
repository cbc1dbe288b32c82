/** The command line as people meet it: help, refusals, and what all commands have in common. */
import { setImmediate as turn } from "node:timers/promises";
import { afterEach, describe, expect, it } from "vitest";
import { fakeNode, fakeStatus, type FakeNode } from "../server/http/fake-node.testkit.ts";
import type { RunningServer } from "../server/start-server.ts";
import { cleanUp, cluster, http, resp } from "./program.testkit.ts";
import { fakeProcess } from "./shared/context.testkit.ts";

afterEach(cleanUp);

describe("a repeated flag", () => {
  it.each([
    ["export -", "match keyspace db kvorum-db"],
    ["import -", "match db"],
    ["scan a", "prefix"],
    ["object ls", "prefix"],
    ["keyspace create a", "regions read-replicas"],
    ["keyspace promote a", "shard"],
    ["explain a", "key"],
    ["directory keys a", "server"],
    ["ledger append a", "file"],
    ["ledger verify", "file"],
    ["user revoke ada a", "role"],
    ["status", "shards node"],
    ["verify", "prefer"],
    ["lost", "data"],
  ])("is refused where it selects: %s with %s", async (line, names) => {
    for (const name of names.split(" ")) {
      const { run, err } = fakeProcess();
      // With --help, a command that wrongly takes both values does not run.
      expect(await run(...line.split(" "), `--${name}`, "1", `--${name}=2`, "--help")).toBe(2);
      expect(err()).toContain(`--${name} is given more than once: "1" and "2"`);
    }
  });

  it.each(["scan a --from", "object rows a:b c --by", "dev --regions", "sim --seeds", "bench --workload"])(
    "may override what a script has set: %s",
    async (line) => {
      const words = line.split(" ");
      expect(await fakeProcess().run(...words, "1", words.at(-1)!, "2", "--help")).toBe(0);
    },
  );

  it("overrides a setting, and may select the same again", async () => {
    const { url } = await cluster();
    const line = `status --url ${url} --wait never --wait 0 --shards default --shards default`;
    expect(await fakeProcess().run(...line.split(" "))).toBe(0);
  });
});

describe("help", () => {
  it("lists every command, with examples and exit codes", async () => {
    const { run, out } = fakeProcess();
    expect(await run("--help")).toBe(0);
    for (const word of [
      "dev",
      "serve",
      "status",
      "members",
      "keyspace",
      "node",
      "get",
      "set",
      "del",
      "exec",
      "shell",
      "bench",
    ]) {
      expect(out()).toMatch(new RegExp(`^  ${word}\\b`, "m"));
    }
    expect(out()).toMatch(/^Key commands:\n {2}get [^]*^Test commands:\n(.+\n)+ {2}check /m);
    expect(out()).not.toMatch(/^Commands:/m);
    expect(out()).toContain("Examples:");
    expect(out()).toContain("Exit codes:");
  });

  it.each([
    ["dev"],
    ["dev", "kill"],
    ["serve"],
    ["status"],
    ["keyspace"],
    ["keyspace", "create"],
    ["keyspace", "describe"],
    ["node"],
    ["node", "transfer-leader"],
    ["playground"],
    ["proxy"],
    ["import"],
    ["export"],
    ["quarantine"],
    ["quarantine", "release"],
    ["get"],
    ["exec"],
    ["shell"],
    ["bench"],
  ])("has examples for %s %s", async (...words) => {
    const { run, out } = fakeProcess();
    expect(await run(...words, "--help")).toBe(0);
    expect(out()).toMatch(/Usage: kvorum [^]*Examples:\n {2}/);
  });

  it("tells the version", async () => {
    const { run, out } = fakeProcess();
    expect(await run("--version")).toBe(0);
    expect(out()).toBe("9.9.9\n");
  });
});

describe("a wrong command line is refused with what is wrong and what to do", () => {
  it.each<[string[], RegExp]>([
    [["staus"], /error: unknown command 'staus'\n.*Did you mean status\?.*--help/],
    [["status", "--colour"], /error: unknown option '--colour'\n.*kvorum status --help/],
    [["status", "--url", "not a url"], /--url: "not a url" is not a node's address/],
    [["status", "--watch", "often"], /--watch must be a duration.*"often" is none/],
    [["sim", "--replication", "raft", "--duration", "5"], /\n.*See `kvorum sim --help`/],
    [["keyspace", "show"], /unknown command 'show'\n.*See `kvorum keyspace --help`/],
    [["keyspace"], /kvorum keyspace needs a subcommand/],
    [["keyspace", "create"], /missing required argument 'name'/],
    [["keyspace", "create", "a", "--shards", "none"], /--shards: "none" is not a whole number/],
    [["keyspace", "create", "a", "--max-value-bytes", "huge"], /--max-value-bytes: "huge" is not a size/],
    [
      ["keyspace", "create", "a", "--replication", "hope"],
      /there is no "hope"[^]*raft, primary, chain, active, gossip, quorum/,
    ],
    [["keyspace", "alter", "a"], /nothing to change/],
    [["node", "transfer-leader", "1"], /required option '--to <node>' not specified/],
    [["get"], /missing required argument 'key'/],
    [["get", "a", "--address", "nowhere"], /--address: "nowhere" is not a node's address/],
    [["get", "a", "--url", "nowhere"], /--url: "nowhere" is not a node's address/],
    [["set", "a", "-1", "EX", "5", "--url", "nowhere"], /--url: "nowhere" is not a node's address/],
    [["user", "list", "-a", "nowhere"], /--address: "nowhere" is not a node's address/],
    [["status", "--url", "127.0.0.1:2", "-a", "127.0.0.1:3"], /both name the cluster/],
    [["serve", "--resp-port", "x"], /respPort \(--resp-port\): "x" is not valid; expected a port number/],
    [["serve", "--host", "0.0.0.0"], /can be reached from other machines/],
    [["serve", "--storage-drain-when-full"], /--storage-drain-when-full no longer exists\n.*Remove it/],
    [["serve", "--storage-compression-tables=false"], /--storage-compression-tables no longer exists/],
    [["serve", "--no-storage-compression-tables"], /--no-storage-compression-tables no longer exists/],
    [["backup", "b", "--strict"], /--strict no longer exists\n.*Write --test/],
    [["doctor", "--strict"], /--strict no longer exists\n.*every warning counts/],
    [["import", "f.jsonl", "--strict"], /--strict no longer exists\n.*every import is strict/],
    [["sim", "--strict"], /--strict no longer exists\n.*without --sloppy/],
    [["status", "--strict"], /unknown option '--strict'/],
    [["serve", "--resp-prt", "1"], /unknown option '--resp-prt'\n.*Did you mean --resp-port\?/],
  ])("%j", async (args, message) => {
    const { run, err } = fakeProcess();
    expect(await run(...args)).toBe(2);
    expect(err()).toMatch(message);
    expect(err()).not.toContain("    at ");
  });

  it("shows where an error comes from only with --debug", async () => {
    const { run, err } = fakeProcess();
    await run("status", "--url", "not a url", "--debug");
    expect(err()).toContain("    at ");
  });
});

describe("KVORUM_URL selects the cluster", () => {
  const bulk = (value: unknown): string => {
    const text = JSON.stringify(value);
    return `$${Buffer.byteLength(text)}\r\n${text}\r\n`;
  };

  /** A node of which both ports are real, as far as these commands look. */
  async function node(...replies: string[]) {
    const redis = await resp(...replies);
    const fake = fakeNode();
    const web = await http(fake);
    const nodes = fake.state.nodes.map((info) =>
      info.id === fake.state.id ? { ...info, resp: redis.address, http: web } : info,
    );
    fake.state = { ...fake.state, nodes };
    return { redis, web, state: fake.state };
  }

  it("as does either flag, for both RESP and HTTP commands", async () => {
    const { redis, web } = await node("+OK\r\n");
    const { run, out } = fakeProcess({ env: { KVORUM_URL: "127.0.0.1:2" } });
    expect(await run("set", "k", "-v", "--url", redis.address, "NX")).toBe(0);
    expect(redis.received()).toContain("*4\r\n$3\r\nset\r\n$1\r\nk\r\n$2\r\n-v\r\n$2\r\nNX\r\n");
    expect(await run("keyspace", "list", "--address", web)).toBe(0);
    expect(out()).toContain("default");
  });

  it("a node that has not joined is reported as not ready, and the next one is tried", async () => {
    const joining = await http(fakeNode({ id: null, cluster: null, ready: false, nodes: [] }));
    const { run, err } = fakeProcess();
    expect(await run("get", "a", "--url", joining)).toBe(3);
    expect(err()).toMatch(/no node is ready at .*has not joined a cluster yet.*\n.*Try again later/);
    const { redis } = await node("$1\r\n1\r\n");
    expect(await run("get", "a", "--url", `${joining},${redis.address}`)).toBe(0);
  });

  it("for set and get, given the HTTP port", async () => {
    const { redis, web, state } = await node(bulk(fakeStatus()), "+OK\r\n");
    const { run, out } = fakeProcess({ env: { KVORUM_URL: `http://${web}` } });
    expect(await run("set", "k", "v")).toBe(0);
    expect(out()).toBe("OK\n");
    expect(redis.received()).toContain("$3\r\nset\r\n$1\r\nk\r\n$1\r\nv\r\n");
    expect(state.cluster).toBe(fakeStatus().cluster);
  });

  it.each(["kvorum://", ""])("for status, given the Redis port as %sHOST:PORT", async (scheme) => {
    const refused = "-ERR wrong number of arguments\r\n";
    const { redis, web } = await node();
    const self = fakeStatus().nodes.map((info) => ({ ...info, http: web }));
    const endpoint = await resp(refused, refused, bulk({ ...fakeStatus(), nodes: self }));
    const { run, out } = fakeProcess({ env: { KVORUM_URL: scheme + endpoint.address } });
    expect(await run("keyspace", "list")).toBe(0);
    expect(out()).toContain("default");
    expect(redis.received()).toBe("");
    expect(endpoint.received(), "a node would log a warning").not.toContain("HTTP/");
  });

  it("and nothing is written if a node advertises an address of another cluster", async () => {
    const { redis, web } = await node(bulk({ ...fakeStatus(), cluster: "another" }), "+OK\r\n");
    const { run, err } = fakeProcess({ env: { KVORUM_URL: web } });
    expect(await run("set", "k", "v")).toBe(3);
    expect(err()).toContain("is not of that cluster");
    expect(redis.received()).not.toContain("set");
  });
});

describe("untrusted text", () => {
  const nasty = "\u001b]0;title\u0007\u202eabc";

  it("cannot send escape sequences to the terminal", async () => {
    const node = await resp(`-ERR unknown command '${nasty}'\r\n`, `+${nasty}\r\n`);
    const refused = fakeProcess({ isTTY: true, env: { NO_COLOR: "1" } });
    expect(await refused.run("exec", "--address", node.address, "x")).toBe(1);
    const shown = fakeProcess({ isTTY: true });
    expect(await shown.run("exec", "--address", node.address, "x")).toBe(0);
    const { url } = await cluster();
    const explained = fakeProcess();
    expect(await explained.run("explain", nasty, "--url", url)).toBe(1);
    for (const text of [refused.err(), shown.out(), explained.err()]) {
      expect(text).toContain("\\u001b]0;title\\u0007");
      expect(text.trimEnd().replaceAll("\n", "")).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u);
    }
  });

  it("is refused as an argument if it is not valid UTF-8", async () => {
    const node = await resp("+OK\r\n");
    const { run, err } = fakeProcess();
    expect(await run("set", "--address", node.address, "name", "M\ufffdller")).toBe(2);
    expect(err()).toMatch(/not UTF-8[^]*--stdin/);
    expect(node.received()).toBe("");
  });
});

describe("kvorum serve", () => {
  function server(node: FakeNode): RunningServer & { closed: boolean; fail: (error: Error) => void } {
    let fatal: (error: Error) => void = () => undefined;
    const running = {
      node,
      addresses: { resp: "127.0.0.1:1", cluster: null, http: "127.0.0.1:2", peer: "127.0.0.1:3" },
      closed: false,
      take: () => undefined,
      fail: (error: Error) => fatal(error),
      onFatal: (callback: (error: Error) => void) => void (fatal = callback),
      close: async () => void (running.closed = true),
    };
    return running;
  }

  it("runs until a signal, then closes and ends with 0", async () => {
    const running = server(fakeNode());
    const names: string[] = [];
    const terminal = fakeProcess({
      startServer: async (options, _log, version) => {
        names.push(`${options.name} ${version}`);
        return running;
      },
    });
    const done = terminal.run("serve", "--name", "kv1", "--peer-port", "9999");
    await terminal.printed(
      /n1 is ready .*redis 127\.0\.0\.1:1 {2}http:\/\/127\.0\.0\.1:2 {2}peers 127\.0\.0\.1:3/,
    );
    expect(running.closed).toBe(false);
    terminal.signal("SIGTERM");
    expect(await done).toBe(0);
    expect(running.closed).toBe(true);
    expect(names).toEqual(["kv1 9.9.9"]);
  });

  it("says what it waits for, and can be stopped meanwhile", async () => {
    const node = fakeNode({ ready: false, waiting: { reason: "n2 to answer", milliseconds: 1 } });
    node.whenReady = () => undefined;
    const running = server(node);
    const terminal = fakeProcess({ startServer: async () => running });
    const done = terminal.run("serve");
    await terminal.printed(/waiting for n2 to answer \(\d/);
    terminal.signal("SIGINT");
    expect(await done).toBe(0);
    expect(running.closed).toBe(true);
  });

  it("tells why it cannot start, and what to do", async () => {
    const locked = Object.assign(new Error("kvorum-data/lock: held by process 42"), { kind: "locked" });
    const { run, err } = fakeProcess({ startServer: () => Promise.reject(locked) });
    expect(await run("serve")).toBe(1);
    expect(err()).toMatch(/held by process 42\n +Stop the process that uses kvorum-data/);
  });

  it("ends with 1 when its directory can never serve again", async () => {
    const running = server(fakeNode());
    const terminal = fakeProcess({ startServer: async () => running });
    const done = terminal.run("serve");
    await terminal.printed(/is ready/);
    await turn();
    running.fail(Object.assign(new Error("log/000001.log: checksum of record 7"), { kind: "corrupt" }));
    expect(await done).toBe(1);
    expect(running.closed).toBe(true);
    expect(terminal.err()).toMatch(/checksum of record 7\n +The directory is kvorum-data; keep a copy/);
  });

  it("explains its options without starting", async () => {
    const { run, out } = fakeProcess({ env: { KVORUM_NAME: "kv1" } });
    expect(
      await run("serve", "--explain-config", "--raft-lease", "true", "--join", "a:1", "--join", "b:2"),
    ).toBe(0);
    expect(out()).toContain("name = kv1  (KVORUM_NAME, default n1)");
    expect(out()).toContain("raft.lease = true  (--raft-lease, default false)");
    expect(out()).toContain("join = a:1,b:2  (--join, default none)");
  });
});
