import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import {
  election,
  ledger,
  list,
  map,
  queue,
  register,
  richJson,
  set,
  sortedSet,
  stream,
} from "../../entries/client.ts";
import { json } from "./codec.ts";
import { decodeText, encodeText } from "../calls/utf8.ts";
import type { FitsJson } from "./json-type.ts";

const { encode, decode } = richJson<unknown>();

test.each<[string, unknown]>([
  ["dates", [new Date(1), new Date(-8.64e15), new Date(NaN)]],
  ["numbers", [-(2n ** 70n), NaN, Infinity, -Infinity, 1.5]],
  ["bytes", [new Uint8Array(0), Uint8Array.of(0, 255, 128).subarray(1)]],
  [
    "nesting",
    new Map<unknown, unknown>([[{ at: new Date(0) }, new Set([new Map([[1n, undefined]]), [undefined]])]]),
  ],
  ["what looks like tags", [{ $date: "x" }, { $$set: [1] }, { $map: new Map() }, { $bigint: 1n, more: 1 }]],
  ["tags within tags", { $undefined: { $number: { $bytes: null } } }],
  ["a member named __proto__", JSON.parse('{"__proto__":{"$date":1}}')],
])("%s round-trip, and encode to the same bytes", (_, value) => {
  const bytes = encode(value);
  expect(decode(bytes)).toStrictEqual(value);
  expect(encode(decode(bytes))).toEqual(bytes);
});

test("plain values are those of json(), and maps keep their order", () => {
  const plain = { b: [1, null], a: { $ref: "x" }, left: undefined };
  expect(encode(plain)).toEqual(json().encode(plain));
  expect(decode(encode({ $date: "x", left: undefined }))).toStrictEqual({ $date: "x" });
  expect(
    decodeText(
      encode(
        new Map([
          ["b", Buffer.of(1)],
          ["a", Buffer.of()],
        ]),
      ),
    ),
  ).toBe('{"$map":[["b",{"$bytes":"AQ=="}],["a",{"$bytes":""}]]}');
});

test("values that would not round-trip are refused, and so are malformed tags", () => {
  const cycle = new Set<unknown>();
  for (const value of [
    new (class Registry extends Map {})(),
    new Float64Array(1),
    () => 1,
    /x/,
    cycle.add(cycle),
  ])
    expect(() => encode({ value })).toThrow(expect.objectContaining({ code: "invalid-value" }));
  for (const stored of [
    '{"$date":"soon"}',
    '{"$bigint":""}',
    '{"$map":[1]}',
    '{"$set":"ab"}',
    '{"$number":"1"}',
  ])
    expect(() => decode(encodeText(stored))).toThrow("malformed");
});

test("json() suggests the right codec for values that it cannot hold", () => {
  for (const at of [new Date(), new Map(), new Set(), 1n, Buffer.of(1)])
    expect(() => json().encode({ at })).toThrow(/^at: JSON has no \w+\. .*richJson\(\)/);
});

interface Tree {
  readonly name?: string | undefined;
  readonly children: readonly Tree[];
  readonly parent: Tree | null;
}
type Json = string | number | boolean | null | Json[] | { [name: string]: Json };
interface Visit {
  readonly meta: unknown;
  readonly times: readonly { readonly at?: Date }[];
}

test("types that JSON cannot hold compile only with a codec", () => {
  const generic = <T>() => [
    register<T>(),
    list<{ item: T }>({ shards: 1 }),
    set<T>({ replication: "gossip" }),
    queue<T, T>(),
  ];
  const accepted = [
    register<Tree>(),
    register<Json>(),
    register<unknown>(),
    register<ReturnType<typeof JSON.parse>>(),
    register<[string & { readonly brand: "id" }, Record<string, unknown>, object]>(),
    queue<Tree, void>(),
    register<Visit>({ codec: json() }),
    list<Visit>({ replication: "primary", codec: richJson() }),
    register({ schema: z.object({ at: z.date() }), codec: richJson() }),
    register({ schema: z.date().transform(String) }),
    queue<string, Date>({ results: richJson() }),
    ...generic<string>(),
  ];
  const refused = () => [
    // @ts-expect-error a Date
    register<Visit>(),
    // @ts-expect-error whatever the protocol
    register<Visit>({ replication: "gossip" }),
    // @ts-expect-error also where a schema gives the type
    register({ schema: z.object({ at: z.date() }) }),
    // @ts-expect-error a bigint
    set<bigint>(),
    // @ts-expect-error a Map
    map<Map<string, number>>({ replication: "primary" }),
    // @ts-expect-error a Set
    list<{ tags: ReadonlySet<string> }>(),
    // @ts-expect-error bytes
    stream<Record<string, Buffer>>(),
    // @ts-expect-error methods
    sortedSet<URL>(),
    // @ts-expect-error one member of a union
    ledger<string | Date>(),
    // @ts-expect-error a Date
    election<Date>(),
    // @ts-expect-error the data of jobs
    queue<Visit>(),
    // @ts-expect-error their results
    queue<string, Date>({ codec: json() }),
  ];
  expectTypeOf<
    FitsJson<Visit>
  >().toEqualTypeOf<"JSON cannot hold a Date: declare the keyspace with { codec: richJson() }">();
  expect([...accepted, ...refused()].map(({ kind }) => kind)).not.toContain(undefined);
});
