/**
 * Finds the writes that go past a proxy: to the elements of a typed array, or as `Map.prototype.set.call(map)`.
 * Such a proxy mirrors the contents of its part, and is compared with them after each call that has reached it.
 */
import { bytesIn, sameMemory } from "../values/binary.ts";
import { Change, type Part } from "./part.ts";
import { Usage } from "./usage.ts";

type AnyMap = Map<unknown, unknown>;

const nativeOf = ({ kind }: Part): AnyMap => (kind === "map" ? Map : Set).prototype as AnyMap;

/** What the states of one class share. */
export interface NativeWrites {
  /** Whether its code matches `NATIVE_WRITE`. */
  readonly writesNatively: boolean;
}

/** The classes that have been seen to write past the proxy of a map or set. */
const caught = new WeakSet<NativeWrites>();

/** The mirrors that a call has reached. Those of a generator outlast its commits, since it may keep the proxies. */
export class Mirrors {
  readonly reached = new Map<Part, Usage>();
  readonly #class: NativeWrites;
  readonly #method: string | undefined;

  constructor(ofClass: NativeWrites, method: string | undefined) {
    this.#method = method;
    this.#class = ofClass;
  }

  /** Called before the call first gets the proxy. */
  add(part: Part): Usage {
    const usage = new Usage();
    this.reached.set(part, usage);
    // Discards what was written to the proxy outside a call.
    if (part.kind === "bytes") resetMirror(part);
    else if (part.raw === part.proxy) part.raw = part.copy().raw;
    return usage;
  }

  /** The parts whose proxies differ from their contents. */
  written(): Part[] {
    const parts: Part[] = [];
    this.reached.forEach((usage, part) => this.#differs(part, usage) && parts.push(part));
    return parts;
  }

  forgetRemoved(): void {
    for (const part of this.reached.keys()) if (part.references === 0) this.reached.delete(part);
  }

  /** Whether `written` would find a write to the part in any process, however large the part grew. */
  isSureToFind(part: Part): boolean {
    const usage = this.reached.get(part);
    if (usage === undefined) return false;
    const keys = isCollection(part) && !this.#class.writesNatively ? usage.namedKeys : null;
    return keys === null || collectionDiffers(part, keys);
  }

  #differs(part: Part, usage: Usage): boolean {
    if (!isCollection(part)) return isWritten(part);
    const comparesAll = this.#class.writesNatively || caught.has(this.#class);
    const differs = collectionDiffers(part, comparesAll ? null : usage.keysToCompare(part, this.#method));
    if (differs) caught.add(this.#class);
    return differs;
  }
}

const isCollection = ({ kind }: Part): boolean => kind === "map" || kind === "set";

/** Compares all of a proxy with its contents. */
export function isWritten(part: Part): boolean {
  const { kind, raw, proxy } = part;
  if (kind === "bytes") return !sameMemory(raw as Uint8Array, bytesIn(proxy as ArrayBufferView));
  if (kind === "date") return !Object.is((proxy as Date).getTime(), (raw as Date).getTime());
  return collectionDiffers(part, null);
}

function collectionDiffers(part: Part, someKeys: Iterable<unknown> | null): boolean {
  const [raw, proxy, native] = [part.raw as AnyMap, part.proxy as AnyMap, nativeOf(part)];
  if (raw.size !== Reflect.get(native, "size", proxy)) return true;
  if (someKeys !== null) {
    const lookUp: (key: unknown) => unknown = part.kind === "map" ? native.get : native.has;
    for (const key of someKeys) if (!Object.is(lookUp.call(raw, key), lookUp.call(proxy, key))) return true;
    return false;
  }
  if (!sameItems(raw.keys(), native.keys.call(proxy))) return true;
  return part.kind === "map" && !sameItems(raw.values(), native.values.call(proxy));
}

function sameItems(one: Iterable<unknown>, other: Iterator<unknown>): boolean {
  for (const item of one) if (!Object.is(item, other.next().value)) return false;
  return true;
}

/** Makes the proxy equal to the contents. */
export function resetMirror(part: Part): void {
  const { kind, raw, proxy } = part;
  if (kind === "bytes") bytesIn(proxy as ArrayBufferView).set(raw as Uint8Array);
  else if (kind === "date") Date.prototype.setTime.call(proxy, (raw as Date).getTime());
  else {
    nativeOf(part).clear.call(proxy);
    part.fill(part.slots());
  }
}

/** Records the changes that make the contents equal to a proxy that was written to. */
export function recordMirror(part: Part): void {
  if (part.kind === "bytes") recordBytes(part);
  else if (part.kind === "date")
    part.tracker.record(new Change("time", part, [(part.proxy as Date).getTime()]));
  else recordCollection(part);
}

function recordBytes(part: Part): void {
  const [raw, proxy] = [part.raw as Uint8Array, bytesIn(part.proxy as ArrayBufferView)];
  let [start, end] = [0, raw.length];
  while (start < end && raw[start] === proxy[start]) start++;
  while (start < end && raw[end - 1] === proxy[end - 1]) end--;
  if (start < end) part.tracker.record(new Change("bytes", part, [proxy.slice(start, end)], start));
}

function recordCollection(part: Part): void {
  const { tracker, kind, proxy } = part;
  const entries = [...nativeOf(part).entries.call(proxy)];
  for (const key of part.keys())
    if (!(proxy as AnyMap).has(key)) tracker.record(new Change("remove", part, [], key));
  const isInOrder = part.keys().every((key, at) => Object.is(key, entries[at]![0]));
  if (!isInOrder) tracker.record(new Change("clear", part));
  for (const [key, value] of entries)
    if (!part.has(key) || (kind === "map" && !Object.is(part.get(key), value)))
      tracker.record(new Change("put", part, kind === "set" ? [key] : [key, value]));
}
