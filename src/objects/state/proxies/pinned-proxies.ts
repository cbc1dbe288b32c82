/** The proxies through which one read-only method sees a pinned state. Each is made when it is first reached. */
import { sameBytes } from "../../../core/bytes.ts";
import { readOnlyError } from "../calls/outside-writes.ts";
import { type Part, partOf, undeclaredClassOf } from "../parts/part.ts";
import type { Pin } from "../parts/pin.ts";
import type { Slots } from "../parts/slots.ts";
import { bytesIn, viewOf } from "../values/binary.ts";
import { undeclaredNames } from "../values/value-classes.ts";

/** A key under which the proxy of the instance has `true`. */
export const IS_PINNED_ROOT: unique symbol = Symbol("pinned root");
const MAKER = Symbol("maker of a pinned proxy");

type Callable = (...args: unknown[]) => unknown;

const MUTATORS = new Set<unknown>(["set", "add", "delete", "clear", "getOrInsert", "getOrInsertComputed"]);

function refuse(): never {
  throw readOnlyError();
}

export class PinnedProxies {
  readonly pin: Pin;
  readonly reads: Slots | undefined;
  readonly onTransient: ((name: unknown) => void) | undefined;
  readonly #proxies = new Map<Part, object>();
  /** The live proxies by the pinned ones, for objects that are used as keys. */
  readonly #originals = new Map<unknown, object>();
  readonly #handler: ProxyHandler<object>;

  /** Those that have made `instance`. Null unless it is a pinned proxy of `root`. */
  static of(instance: unknown, root: Part): PinnedProxies | null {
    const maker = (instance as { [MAKER]?: PinnedProxies } | undefined)?.[MAKER];
    return maker !== undefined && maker.#proxies.get(root) === instance ? maker : null;
  }

  /** `reads` collects what is read. */
  constructor(pin: Pin, onTransient?: (name: unknown) => void, reads?: Slots) {
    this.pin = pin;
    this.reads = reads;
    this.onTransient = onTransient;
    const contents = (raw: object, key: unknown): object => this.#atKey(partOf(raw)!, key).raw;
    this.#handler = {
      get: (raw, key, receiver) => {
        const part = partOf(raw)!;
        if (part.isTransient(key)) {
          onTransient?.(key);
          return this.proxyOf(part.tracker.transient!.get(key));
        }
        if (key === IS_PINNED_ROOT) return part.id === 0;
        if (key === MAKER) return this;
        if (part.id === 0 && part.tracker.layout.computed?.has(key))
          return part.tracker.layout.computed.get(key);
        const then = part.hides(key) ? (Object.getPrototypeOf(raw) as object) : this.#atKey(part, key).raw;
        return key === "__proto__" && !Object.hasOwn(then, key)
          ? undefined
          : this.proxyOf(Reflect.get(then, key, receiver));
      },
      has: (raw, key) => key in contents(raw, key),
      ownKeys: (raw) =>
        Reflect.ownKeys(this.#whole(partOf(raw)!).raw).filter((key) => !partOf(raw)!.hides(key)),
      getOwnPropertyDescriptor: (raw, key) => {
        if (partOf(raw)!.hides(key)) return undefined;
        const descriptor = Object.getOwnPropertyDescriptor(contents(raw, key), key);
        if (descriptor !== undefined) descriptor.value = this.proxyOf(descriptor.value);
        return descriptor;
      },
      set: (raw, key, value) => {
        const part = partOf(raw)!;
        if (!part.isTransient(key)) refuse();
        const { tracker } = part;
        const live = this.#originals.get(value) ?? value;
        if (live !== null && live !== undefined && live !== tracker.transient!.get(key))
          tracker.onFilled(key, pin);
        tracker.transient!.set(key, live);
        return true;
      },
      defineProperty: refuse,
      deleteProperty: refuse,
      preventExtensions: refuse,
      setPrototypeOf: refuse,
    };
  }

  proxyOf(value: unknown): unknown {
    const part = partOf(value);
    if (part === undefined) return value;
    let proxy = this.#proxies.get(part);
    if (proxy === undefined) {
      this.#proxies.set(part, (proxy = this.#newProxy(part)));
      this.#originals.set(proxy, part.proxy);
      const undeclared = undeclaredClassOf(part.proxy);
      if (undeclared !== undefined) undeclaredNames.set(proxy, undeclared);
    }
    return proxy;
  }

  /** Throws if the method has written to a date or a typed array, which are plain copies. */
  checkUnchanged(): void {
    this.#proxies.forEach((proxy, part) => {
      const { kind, raw } = this.pin.partAt(part);
      if (kind === "date" && !Object.is(Number(proxy), Number(raw))) refuse();
      if (kind === "bytes" && !sameBytes(bytesIn(proxy as ArrayBufferView), raw as Uint8Array)) refuse();
    });
  }

  /** The part as it was, of which only this key is read. */
  #atKey(part: Part, key: unknown): Part {
    this.reads?.addKey(part, key);
    return this.pin.partAt(part);
  }

  #whole(part: Part): Part {
    this.reads?.addPart(part);
    return this.pin.partAt(part);
  }

  #newProxy(part: Part): object {
    const { kind, type, raw } = this.pin.partAt(part);
    if (kind === "date" || kind === "bytes") this.reads?.addPart(part);
    if (kind === "date") return new Date(Number(raw));
    if (kind === "bytes") return viewOf(type, (raw as Uint8Array).slice());
    return kind === "map" || kind === "set" ? this.#collection(part) : new Proxy(part.raw, this.#handler);
  }

  /** Looks single keys up in place, and fills a copy for all else. */
  #collection(part: Part): object {
    const then = (): Part => this.#whole(part);
    const keyOf = (key: unknown): unknown => this.#originals.get(key) ?? key;
    const empty = (): Map<unknown, unknown> | Set<unknown> => (part.kind === "map" ? new Map() : new Set());
    let copy = empty();
    const filled = (): object => {
      // A proxy that has outlived its readers shows the present state, which may have changed since the last copy.
      if (this.pin.users === 0) copy = empty();
      if (copy.size === 0)
        for (const key of then().keys())
          if (copy instanceof Set) copy.add(this.proxyOf(key));
          else copy.set(this.proxyOf(key), this.proxyOf(then().get(key)));
      return copy;
    };
    return new Proxy(copy, {
      get: (_, name, proxy) => {
        if (name === "size") return (then().raw as Set<unknown>).size;
        const member: unknown = Reflect.get(copy, name);
        if (typeof member !== "function" || name in Object.prototype) return member;
        if (MUTATORS.has(name)) return refuse;
        if (name === "has") return (key: unknown) => this.#atKey(part, keyOf(key)).has(keyOf(key));
        if (name === "get")
          return (key: unknown) => this.proxyOf(this.#atKey(part, keyOf(key)).get(keyOf(key)));
        const bound = (member as Callable).bind(filled());
        if (name !== "forEach") return bound;
        return (visit: Callable, self: unknown) =>
          bound((value: unknown, key: unknown) => visit.call(self, value, key, proxy));
      },
      defineProperty: refuse,
    });
  }
}
