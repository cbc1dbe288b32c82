import { describe, expect, it } from "vitest";
import { loginOf, namedCluster, targetsOf } from "./target.ts";

const named = (text: string) => ({ text, source: "KVORUM_URL" });

describe("a cluster URL", () => {
  it.each<[string, readonly (readonly [string, number, boolean | null])[]]>([
    ["127.0.0.1:7411", [["127.0.0.1", 7411, null]]],
    ["http://KV1.lan:7411/", [["kv1.lan", 7411, false]]],
    ["https://kv1.lan", [["kv1.lan", 443, true]]],
    ["redis://kv1:7410/0", [["kv1", 7410, false]]],
    [
      "kvorums://ada:p,w%40d@a,b:7777, [::1]:9",
      [
        ["a", 7410, true],
        ["b", 7777, true],
        ["::1", 9, true],
      ],
    ],
    [
      "http://a:1;b:2",
      [
        ["a", 1, false],
        ["b", 2, false],
      ],
    ],
  ])("%s", (text, expected) => {
    expect(targetsOf(named(text)).map(({ host, port, encrypted }) => [host, port, encrypted])).toEqual(
      expected,
    );
  });

  it.each(["nowhere", "redis://kv1", "ftp://kv1:21", "kv1:0", "kvorum://u:secret@"])(
    "%s is refused, and the error hides the password",
    (text) => {
      expect(() => targetsOf(named(text))).toThrow(/^KVORUM_URL: ".*" is not a node's address$/);
      expect(() => targetsOf(named(text))).not.toThrow(/secret/);
    },
  );

  it("may contain a login", () => {
    expect(loginOf(named("kvorum://ada:p%40%3Ass@a:1"))).toEqual({ user: "ada", password: "p@:ss" });
    expect(loginOf(named("redis://:pw@a:1"))).toEqual({ user: "default", password: "pw" });
    expect(loginOf(named("https://ada@a:1"))).toEqual({ user: "ada" });
    expect(loginOf(named("a:1"))).toBe(null);
    expect(() => loginOf(named("kvorum://a:100%@a:1"))).toThrow(/percent-encoded/);
  });

  it("comes from the flag, else the command's own variable, else the other variable", () => {
    const both = { KVORUM_URL: "http://u:1", KVORUM_ADDRESS: "a:1" };
    expect(namedCluster({ url: "f:1" }, both, "url")).toEqual({ text: "f:1", source: "--url" });
    expect(namedCluster({}, both, "url")?.source).toBe("KVORUM_URL");
    expect(namedCluster({}, both, "address")?.source).toBe("KVORUM_ADDRESS");
    expect(namedCluster({}, { ...both, KVORUM_ADDRESS: "" }, "address")?.source).toBe("KVORUM_URL");
    expect(namedCluster({}, { KVORUM_ADDRESS: "a:1" }, "url")?.source).toBe("KVORUM_ADDRESS");
    expect(namedCluster({}, { KVORUM_URL: " " }, "url")).toBe(null);
    expect(() => namedCluster({}, { KVORUM_URI: "a:1" }, "url")).toThrow("KVORUM_URI is set");
  });
});
