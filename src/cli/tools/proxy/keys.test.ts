import { expect, test } from "vitest";
import { encodedKey, keyOf, parseKeySource } from "./keys.ts";
import { ProxyRefusal } from "./refusal.ts";

const SOURCES = ["path:/*/räume/{key}/*", "Header:X-Room", "cookie=room", "query:room"].map((text) =>
  parseKeySource(text)!,
);

test.each<[string, string[], string | null]>([
  ["/v1/r%C3%A4ume/a%2Fb+/x?room=other", [], "a/b+"],
  ["//v1//R%c3%a4ume/50%", [], "50%"],
  ["/v1/r%C3%A4ume/", [], null],
  ["/", ["x-ROOM", Buffer.from("Küche").toString("latin1")], "Küche"],
  ["/", ["Cookie", "bedroom=1", "Cookie", 'a=b; room="c=d"; room=e'], "c=d"],
  ["/?bedroom=1&r%6Fom=a+b%26", ["X-Room", ""], "a b&"],
  ["/?room=1&room=2", [], "The request has several keys."],
  ["/?room=%E4", [], "The key is not UTF-8."],
  ["/", ["X-Room", "%C3%A4".repeat(513)], "A key has at most 1024 bytes."],
])("the key of %s", (target, fields, expected) => {
  const key = keyOf(SOURCES, target, fields, "192.0.2.1");
  expect(key instanceof ProxyRefusal ? key.message : key).toBe(expected);
});

test("a key stays within its header", () => {
  expect(encodedKey("a:1\r\n%=,😀")).toBe("a:1%0D%0A%25%3D%2C%F0%9F%98%80");
});
