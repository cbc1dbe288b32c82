import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { defaultOptions, OPTION_LEAVES } from "../../../server/options/table.ts";
import { createStyle } from "../text/style.ts";
import { explainOptions } from "./explain.ts";
import { loadOptions, type LoadedOptions } from "./load.ts";
import { pathOf, variableOf } from "./names.ts";

const directory = mkdtempSync(join(tmpdir(), "kvorum-options-"));
afterAll(() => rmSync(directory, { recursive: true }));

let files = 0;
function yaml(text: string): string {
  const path = join(directory, `${++files}.yaml`);
  writeFileSync(path, text);
  return path;
}

function load(
  flags: Record<string, unknown>,
  env: Record<string, string> = {},
  file?: string,
): LoadedOptions {
  return loadOptions({ flags: new Map(Object.entries(flags)), env, configFile: file });
}

const address = (host: string, port: number) => ({ host, port });

const sourceOf = (loaded: LoadedOptions, path: string) =>
  loaded.resolved.find(({ leaf }) => leaf.path.join(".") === path)!.source;

describe("an option's value", () => {
  it("is the default when it is set nowhere", () => {
    expect(load({}).options).toEqual(defaultOptions());
    expect(load({}).options).toMatchObject({
      name: "n1",
      host: "127.0.0.1",
      respPort: 7410,
      raft: { lease: false },
    });
  });

  it("is the flag, else the environment, else the file", () => {
    const file = yaml("respPort: 1\nhttpPort: 2\npeerPort: 3\nlimits:\n  requestTimeout: 2s\n");
    const env = { KVORUM_RESP_PORT: "11", KVORUM_HTTP_PORT: "12", KVORUM_CONFIG: "/overridden/by/the/flag" };
    const loaded = load({ respPort: "21" }, env, file);
    expect(loaded.options).toMatchObject({
      respPort: 21,
      httpPort: 12,
      peerPort: 3,
      limits: { requestTimeout: 2_000 },
    });
    expect(sourceOf(loaded, "respPort")).toBe("--resp-port");
    expect(sourceOf(loaded, "httpPort")).toBe("KVORUM_HTTP_PORT");
    expect(sourceOf(loaded, "peerPort")).toBe(`${file}:3`);
    expect(sourceOf(loaded, "limits.requestTimeout")).toBe(`${file}:5`);
    expect(sourceOf(loaded, "name")).toBe("default");
  });

  it("reads lists and switches in every form", () => {
    const expected = [
      { name: "n1", host: "127.0.0.1", port: 7412 },
      { name: "n2", host: "::1", port: 7422 },
    ];
    expect(load({ initial: ["n1=127.0.0.1:7412", "n2=[::1]:7422"] }).options.initial).toEqual(expected);
    expect(load({}, { KVORUM_INITIAL: "n1=127.0.0.1:7412, n2=[::1]:7422" }).options.initial).toEqual(
      expected,
    );
    const map = yaml('initial:\n  n1: 127.0.0.1:7412\n  n2: "[::1]:7422"\n');
    expect(load({}, {}, map).options.initial).toEqual(expected);
    expect(load({ join: "a:1,b:2" }).options.join).toEqual([
      { host: "a", port: 1 },
      { host: "b", port: 2 },
    ]);
    expect(load({ "raft.lease": "false" }).options.raft.lease).toBe(false);
    expect(load({}, { KVORUM_RAFT_LEASE: "0" }).options.raft.lease).toBe(false);
    expect(load({}, {}, yaml("raft: { lease: no }")).options.raft.lease).toBe(false);
  });

  it("is parsed the same way from a flag, a variable and a file", () => {
    const values: readonly (readonly [path: string, text: string, value: unknown])[] = [
      ["raft.lease", "off", false],
      ["insecure", "TRUE", true],
      ["limits.requestTimeout", "5S", 5_000],
      ["limits.idleTimeout", "1min", 60_000],
      ["limits.maxConnections", "20_000", 20_000],
      ["limits.maxCommandBytes", "64 MB", 67_108_864],
      ["logLevel", "WARN", "warn"],
      ["name", "1.10", "1.10"],
      ["host", "LocalHost", "localhost"],
      ["advertiseHost", "[::1]", "::1"],
      ["dataDir", "~/kv", join(homedir(), "kv")],
      ["tls.ca", "$HOME/ca.crt", join(homedir(), "ca.crt")],
      ["join", "tcp://A:1; b:2 [::1]:3", [address("a", 1), address("b", 2), address("::1", 3)]],
      ["corsOrigins", "https://App.example/", ["https://app.example"]],
    ];
    for (const [path, text, value] of values) {
      const leaf = OPTION_LEAVES.find((candidate) => pathOf(candidate) === path)!;
      const valueIn = (loaded: LoadedOptions) =>
        loaded.resolved.find((option) => option.leaf === leaf)!.value;
      // Without the other options that TLS or a founder need.
      const lenient = { insecure: "yes", ...(path === "tls.ca" ? { "tls.cert": "c", "tls.key": "k" } : {}) };
      expect([path, valueIn(load({ ...lenient, [path]: text }))]).toEqual([path, value]);
      expect([path, valueIn(load(lenient, { [variableOf(leaf)]: ` "${text}"\r` }))]).toEqual([path, value]);
      const { insecure, ...others } = lenient;
      const file = yaml(`${path}: ${text}\n`);
      expect([path, valueIn(load(path === "insecure" ? {} : { insecure, ...others }, {}, file))]).toEqual([
        path,
        value,
      ]);
    }
  });

  it("treats an empty variable as unset, as Docker Compose produces them", () => {
    const env = Object.fromEntries(OPTION_LEAVES.map((leaf) => [variableOf(leaf), ""]));
    expect(load({}, { ...env, KVORUM_CONFIG: "", KVORUM_URL: "" }).options).toEqual(defaultOptions());
    expect(load({}, env, yaml("name: n7")).options.name).toBe("n7");
  });

  it("ignores the variables that Kubernetes sets for a Service named kvorum", () => {
    const service = {
      KVORUM_SERVICE_HOST: "10.0.0.5",
      KVORUM_SERVICE_PORT: "7410",
      KVORUM_SERVICE_PORT_RESP: "7410",
      KVORUM_PORT: "tcp://10.0.0.5:7410",
      KVORUM_PORT_7410_TCP: "tcp://10.0.0.5:7410",
      KVORUM_PORT_7410_TCP_ADDR: "10.0.0.5",
      // Of one that is named kvorum-http.
      KVORUM_HTTP_SERVICE_HOST: "10.0.0.6",
      KVORUM_HTTP_PORT: "tcp://10.0.0.6:80",
    };
    const loaded = load({}, { ...service, KVORUM_RESP_PORT: "7500" });
    expect(loaded.options).toEqual(defaultOptions({ respPort: 7500 }));
    expect(loaded.warnings).toEqual([
      expect.stringMatching(/^KVORUM_SERVICE_HOST, .*KVORUM_HTTP_PORT: ignored/),
    ]);
  });

  it("ignores unknown KVORUM_ variables, with a warning", () => {
    const loaded = load({}, { KVORUM_IMAGE: "kvorum:0.1", KVORUM_TAG: "latest", KVORUM_NAME: "n4" });
    expect(loaded.options.name).toBe("n4");
    expect(loaded.warnings).toEqual([
      "KVORUM_IMAGE: ignored, as no option has this variable",
      "KVORUM_TAG: ignored, as no option has this variable",
    ]);
  });

  it("ignores a removed option in a config file, with a warning", () => {
    const { warnings } = load({}, {}, yaml("storage: { drainWhenFull: true }"));
    expect(warnings).toEqual([expect.stringMatching(/^storage.drainWhenFull .*: ignored/)]);
  });

  it("ignores the variable of a removed option, and says that it can go", () => {
    const { warnings } = load({}, { KVORUM_STORAGE_COMPRESSION_TABLES: "false" });
    expect(warnings).toEqual([expect.stringMatching(/^KVORUM_STORAGE_COMPRESSION_TABLES: .* remove it$/)]);
  });

  it("reads config files as editors save them, and alternative YAML syntax", () => {
    const text = "%YAML 1.1\n---\nraft: &raft { lease: no }\ndataDir: /srv/B\u00fccher\n";
    const expected = { dataDir: "/srv/B\u00fccher", raft: { lease: false } };
    const path = yaml("");
    for (const bytes of [
      Buffer.from(`\ufeff${text}`),
      Buffer.from(text.replaceAll("\n", "\r\n")),
      Buffer.from(text.replaceAll("\n", "\r")),
      Buffer.from(text.replaceAll(/^(\w+): /gm, "$1:\u00a0")),
    ]) {
      writeFileSync(path, bytes);
      expect(load({}, {}, path).options).toMatchObject(expected);
    }
    writeFileSync(path, text, "latin1");
    expect(() => load({}, {}, path)).toThrow(/yaml: line 4: is not UTF-8 text; save it as UTF-8/);
  });

  it("treats an empty file, and a key without a value, as unset", () => {
    expect(load({}, {}, yaml("# nothing yet\n")).options).toEqual(defaultOptions());
    expect(load({}, {}, yaml("raft:\njoin:\n")).options).toEqual(defaultOptions());
  });
});

describe("invalid options", () => {
  it.each<[string, () => LoadedOptions, RegExp]>([
    [
      "a port out of range",
      () => load({ respPort: "70000" }),
      /respPort \(--resp-port\): "70000" is not valid; expected a port/,
    ],
    [
      "a duration without sense",
      () => load({}, { KVORUM_RAFT_HEARTBEAT_INTERVAL: "soon" }),
      /KVORUM_RAFT_HEARTBEAT_INTERVAL\): "soon".*from 5ms to 30s/,
    ],
    [
      "a malformed member",
      () => load({ initial: "n1" }),
      /initial \(--initial\): "n1" is not NAME=HOST:PORT/,
    ],
    ["a malformed address", () => load({ join: "nowhere" }), /"nowhere" is not HOST:PORT/],
    [
      "a value that a flag overrides",
      () => load({ respPort: 1 }, { KVORUM_RESP_PORT: "x" }),
      /KVORUM_RESP_PORT\): "x"/,
    ],
    [
      "a misspelt variable",
      () => load({}, { KVORUM_RESPPORT: "1" }),
      /KVORUM_RESPPORT.*did you mean KVORUM_RESP_PORT\?/,
    ],
    [
      "a variable that is the end of an option's",
      () => load({}, { KVORUM_PORT: "7500" }),
      /KVORUM_PORT .*did you mean KVORUM_\w+_PORT\?/,
    ],
    [
      "an unknown key",
      () => load({}, {}, yaml("name: a\nrespport: 1")),
      /yaml:2\): no such option; did you mean respPort\?/,
    ],
    [
      "an unknown key of a section",
      () => load({}, {}, yaml("raft: { leese: 1 }")),
      /raft\.leese.*did you mean raft\.lease\?/,
    ],
    ["a value for a section", () => load({}, {}, yaml("raft: 5")), /raft .*a section of options/],
    ["a list for a value", () => load({}, {}, yaml("name: [a]")), /yaml:1\): \["a"\] is not valid/],
    [
      "broken YAML",
      () => load({}, {}, yaml("name: a\n  host: b")),
      /yaml:1:7: not valid YAML: Nested mappings/,
    ],
    [
      "a key given twice",
      () => load({}, {}, yaml("name: a\nname: b")),
      /not valid YAML: Map keys must be unique/,
    ],
    ["YAML that is no map", () => load({}, {}, yaml("- a")), /expected a map of options/],
    [
      "a missing file",
      () => load({}, {}, "/does/not/exist.yaml"),
      /cannot read .*exist\.yaml: there is no such file/,
    ],
    [
      "a foreign address",
      () => load({ host: "10.0.0.1" }),
      /"10\.0\.0\.1" can be reached from other machines.*host from --host.*insecure: true/,
    ],
    [
      "a wildcard nobody can call",
      () => load({ host: "0.0.0.0", insecure: true }),
      /every interface.*advertiseHost/,
    ],
    ["equal ports", () => load({ respPort: 7411 }), /not all different \(respPort from --resp-port\)/],
    [
      "founding and joining",
      () => load({ initial: "n1=a:1", join: "b:2" }),
      /either founds a new cluster or joins/,
    ],
    ["a founder that is not listed", () => load({ initial: "n2=a:1" }), /not this node, n1/],
    [
      "a pod that would found a cluster of its own",
      () =>
        load({
          "kubernetes.statefulSet": "https://localhost/statefulsets/a",
          "kubernetes.credentials": "api",
        }),
      /needs credentials and the list of founders/,
    ],
    ["a founder listed twice", () => load({ initial: "n1=a:1,n1=b:1" }), /names a node twice/],
    [
      "timeouts upside down",
      () => load({ "raft.electionTimeoutMax": 200 }),
      /300 ms is over raft\.electionTimeoutMax 200 ms/,
    ],
    [
      "a number with two meanings",
      () => load({}, {}, yaml("limits: { maxConnections: 20.000 }")),
      /"20\.000" could mean 20 or 20000/,
    ],
    ["a number that may be octal", () => load({}, {}, yaml("respPort: 07410")), /"07410" could be octal/],
    ["a path of Windows", () => load({ dataDir: "C:\\kv" }), /that is a path of Windows/],
    [
      "a path with a variable",
      () => load({}, {}, yaml("dataDir: /srv/$NODE")),
      /variables other than \$HOME/,
    ],
    ["a path as a URL", () => load({ dataDir: "file:///srv/kv" }), /that is a URL/],
    ["letters that the shell garbled", () => load({ dataDir: "B\ufffdcher" }), /letters that are not UTF-8/],
    ["a host with a port", () => load({ host: "localhost:7410" }), /is not a host; .*without a port/],
    ["an IPv6 address without brackets", () => load({ join: "::1:7412" }), /goes in brackets/],
    [
      "an option given twice",
      () => load({}, {}, yaml("raft.lease: no\nraft: { lease: yes }")),
      /given twice/,
    ],
    ["a tag that nobody knows", () => load({}, {}, yaml("name: !secret x")), /Unresolved tag: !secret/],
    ["another spelling of a key", () => load({}, {}, yaml("resp_port: 1")), /did you mean respPort/],
    ["a slow heartbeat", () => load({ "raft.heartbeatInterval": 200 }), /one late heartbeat/],
  ])("%s", (_what, attempt, message) => {
    expect(attempt).toThrow(message);
  });

  it("are all reported at once", () => {
    const attempt = () => load({ respPort: "a" }, { KVORUM_HTTP_PORT: "b" }, yaml("peerPort: c\n"));
    expect(attempt).toThrow(/respPort[^]*httpPort[^]*peerPort/);
  });
});

it("do not include the environment variables of other commands", () => {
  expect(load({}, { KVORUM_USER: "root", KVORUM_PASSWORD: "x", KVORUM_CA: "ca.crt" }).options.name).toBe(
    "n1",
  );
});

it("allows a non-loopback address with TLS, and requires all TLS files", () => {
  const files = { "tls.cert": "c", "tls.key": "k", "tls.ca": "a" };
  expect(load({ host: "10.0.0.1", ...files }).options.tls).toEqual({ cert: "c", key: "k", ca: "a" });
  expect(() => load({ "tls.cert": "c" })).toThrow(/tls\.key and tls\.ca is missing.*kvorum certs dev/);
});

it("allows a non-loopback address if insecure is set explicitly", () => {
  const { options } = load({ host: "10.0.0.1", insecure: true });
  expect(options).toMatchObject({ host: "10.0.0.1", insecure: true });
  expect(load({ host: "0.0.0.0", insecure: true, advertiseHost: "kv1.lan" }).options.advertiseHost).toBe(
    "kv1.lan",
  );
});

it("explains every value, its source and its meaning", () => {
  const text = explainOptions(load({ initial: "n1=a:1", "limits.requestTimeout": "2s" }), createStyle(false));
  expect(text).toContain("limits.requestTimeout = 2 s  (--limits-request-timeout, default 5 s)");
  expect(text).toContain("initial = n1=a:1  (--initial, default none)");
  expect(text).toContain("name = n1  (default)\n    The node's name");
  expect(text).toContain("KVORUM_RAFT_ELECTION_TIMEOUT_MIN");
});
