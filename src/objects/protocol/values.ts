/**
 * Values between pages and gateways. Each is a JSON scalar, or has a kind and a list of slots. Arrays and
 * objects travel as in JSON, and other kinds as `{"$":[kind, …slots]}`. A page has no classes, so a gateway
 * first replaces each instance (`../views/instances.ts`).
 */

export type Scalar = string | number | boolean | null;
export type Wire = Scalar | readonly Wire[] | { readonly [name: string]: Wire };

export type Kind = "array" | "object" | "map" | "set" | "date" | "bytes" | "bigint" | "number" | "undefined";

const TYPED_ARRAY = /^((Ui|I)nt(8|16|32)|Uint8Clamped|Float(16|32|64)|Big(Ui|I)nt64)Array$/;

export const isScalar = (value: unknown): value is Scalar =>
  typeof value === "string" ||
  typeof value === "boolean" ||
  value === null ||
  (Number.isFinite(value) && !Object.is(value, -0));

const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

/** Takes apart what is not a scalar. Throws a `TypeError` for a function, a promise and the like. */
export function split(value: unknown): [Kind, readonly unknown[]] {
  if (Array.isArray(value)) return ["array", value];
  if (value === undefined) return ["undefined", []];
  if (typeof value === "bigint") return ["bigint", [String(value)]];
  if (typeof value === "number") return ["number", [value === 0 ? "-0" : String(value)]];
  const tag = tagOf(value);
  const slots: unknown[] = [];
  if (tag === "Object") {
    for (const name of Object.keys(value!)) slots.push(name, (value as Record<string, unknown>)[name]);
    return ["object", slots];
  }
  if (tag === "Map") {
    (value as Map<unknown, unknown>).forEach((member, key) => slots.push(key, member));
    return ["map", slots];
  }
  if (tag === "Set") return ["set", [...(value as Set<unknown>)]];
  if (tag === "Date") return ["date", [(value as Date).getTime()]];
  if (!TYPED_ARRAY.test(tag)) throw new TypeError(`A ${tag} cannot travel between a page and a gateway.`);
  const { buffer, byteOffset, byteLength } = value as Uint8Array;
  const bytes = new Uint8Array(buffer, byteOffset, byteLength);
  let binary = "";
  for (let at = 0; at < byteLength; at += 8192)
    binary += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + 8192)) as string;
  return ["bytes", [tag, btoa(binary)]];
}

/** The inverse of `split`. Throws for what that cannot have returned. */
export function join(kind: unknown, slots: readonly unknown[]): unknown {
  const [first, second] = slots;
  if (kind === "array") return slots.slice();
  if (kind === "undefined") return undefined;
  if (kind === "bigint" && typeof first === "string") return BigInt(first);
  if (kind === "number") return Number(first);
  if (kind === "date") return new Date(Number(first));
  if (kind === "bytes" && typeof first === "string" && TYPED_ARRAY.test(first)) {
    const binary = atob(second as string);
    const bytes = new Uint8Array(binary.length);
    for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
    return new (globalThis as unknown as Record<string, Uint8ArrayConstructor>)[first]!(bytes.buffer);
  }
  if (kind !== "object" && kind !== "map" && kind !== "set") throw new TypeError("The value is malformed.");
  const entries = new Map<unknown, unknown>();
  for (let at = 0; at < slots.length; at += kind === "set" ? 1 : 2) {
    const key = slots[at];
    // A difference may name one old part for two equal keys, which have to stay two.
    entries.set(entries.has(key) && !isScalar(key) ? join(...split(key)) : key, slots[at + 1]);
  }
  return kind === "map" ? entries : kind === "set" ? new Set(entries.keys()) : Object.fromEntries(entries);
}

/** The wire form of a value whose slots have theirs. */
export function wireOf(kind: Kind, slots: readonly Wire[]): Wire {
  if (kind === "array") return slots;
  return kind === "object" && !slots.includes("$") ? (join(kind, slots) as Wire) : { $: [kind, ...slots] };
}

/** Throws a `TypeError` for what cannot travel, and a `RangeError` for a value that contains itself. */
export function toWire(value: unknown): Wire {
  if (isScalar(value)) return value;
  const [kind, slots] = split(value);
  return wireOf(kind, Array.from(slots, toWire));
}

/** Throws for a malformed value. `old` resolves the `{"$":["old", …path]}` of a difference. */
export function fromWire(wire: Wire, old?: (path: readonly number[]) => unknown): unknown {
  if (typeof wire !== "object" || wire === null) return wire;
  const read = (slot: Wire): unknown => fromWire(slot, old);
  if (Array.isArray(wire)) return wire.map(read);
  if (!("$" in wire))
    return Object.fromEntries(Object.entries(wire).map(([name, slot]) => [name, read(slot)]));
  const [kind, ...slots] = (wire["$"] as readonly Wire[]).map(read);
  return kind === "old" && old !== undefined ? old(slots as number[]) : join(kind, slots);
}
