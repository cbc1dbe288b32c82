/**
 * Keeps a caller's key from changing the process. With the post "constructor", `(byPost[post] ??= {})[kind] = true`
 * writes to `Object`. No proxy can prevent that, since arguments and new objects are ordinary ones. So what values
 * inherit is compared after users' code has run, and put back.
 */
import { KvorumError } from "../../../core/errors.ts";
import { refusal } from "../errors.ts";

type Holder = Record<string, unknown>;

// Taken beforehand, since the code that is watched may overwrite them.
const { getOwnPropertyNames, hasOwn, is } = Object;

const isHolder = (value: unknown): value is Holder => Object(value) === value;

/** The members of an object that all code shares. Functions may be added and replaced, as by polyfills and spies. */
class Snapshot {
  readonly #holder: Holder;
  readonly #prototype: object | null;
  readonly #members: PropertyDescriptorMap;
  readonly #enumerable: number;
  readonly #functions: readonly string[];

  constructor(holder: Holder) {
    const members = Object.getOwnPropertyDescriptors(holder);
    this.#holder = holder;
    this.#prototype = Reflect.getPrototypeOf(holder);
    this.#members = members;
    this.#enumerable = countEnumerable(holder);
    this.#functions = Object.keys(members).filter((name) => typeof members[name]!.value === "function");
  }

  get hasGrown(): boolean {
    return countEnumerable(this.#holder) !== this.#enumerable;
  }

  /** Cheap enough for every call. */
  get seemsChanged(): boolean {
    for (const name of this.#functions) if (typeof this.#holder[name] !== "function") return true;
    return this.hasGrown;
  }

  /** Returns the name of a member that it had to put back. */
  restore(): string | undefined {
    const [holder, members] = [this.#holder, this.#members];
    let changed = Reflect.getPrototypeOf(holder) === this.#prototype ? undefined : "__proto__";
    Reflect.setPrototypeOf(holder, this.#prototype);
    for (const name of [...getOwnPropertyNames(holder), ...getOwnPropertyNames(members)]) {
      const before = hasOwn(members, name) ? members[name] : undefined;
      const now = Reflect.getOwnPropertyDescriptor(holder, name);
      if (now !== undefined && (!hasOwn(now, "value") || typeof now.value === "function")) continue;
      if (now !== undefined && before !== undefined && is(before.value, now.value)) continue;
      // Another call's write stood when this snapshot was taken, and has been put back since.
      if (now === undefined && before?.enumerable === true && typeof before.value !== "function") continue;
      changed = name;
      if (before === undefined) Reflect.deleteProperty(holder, name);
      else Reflect.defineProperty(holder, name, { __proto__: null, ...before } as PropertyDescriptor);
    }
    return changed;
  }
}

function countEnumerable(holder: object): number {
  let count = 0;
  for (const _ in holder) count++;
  return count;
}

/** What one key reaches from a plain object. These are always compared, since keys also come from the state. */
let ofPlainObjects: readonly Snapshot[] | undefined;

function snapshotsOfPlainObjects(): readonly Snapshot[] {
  if (ofPlainObjects?.some(({ hasGrown }) => hasGrown) === false) return ofPlainObjects;
  const inherited = getOwnPropertyNames(Object.prototype).map((name): unknown => Reflect.get({}, name));
  return (ofPlainObjects = inherited.filter(isHolder).map((holder) => new Snapshot(holder)));
}

/** What the states of one class share. */
interface Classes {
  readonly Class: { readonly prototype: object };
  readonly classes: { readonly prototypes: Iterable<object> };
}

const inheritedByClass = new WeakMap<Classes, Map<string, Set<Holder>>>();

/** For each name, the shared objects to which it leads from a value of a state, or from another of them. */
function inheritedBy(owner: Classes): ReadonlyMap<string, ReadonlySet<Holder>> {
  if (inheritedByClass.has(owner)) return inheritedByClass.get(owner)!;
  const byName = new Map<string, Set<Holder>>();
  const types = [owner.Class, Object, Function, Array, Map, Set, Date, Uint8Array, String, Number, Boolean];
  const found = new Set([...types.map(({ prototype }) => prototype as object), ...owner.classes.prototypes]);
  const add = (name: string, value: unknown): void => {
    if (!isHolder(value)) return;
    found.add(value);
    byName.set(name, (byName.get(name) ?? new Set<Holder>()).add(value));
  };
  for (const holder of found) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(holder)))
      if (typeof value === "function" || name === "prototype") add(name, value);
    if (typeof holder !== "function") add("__proto__", holder);
    add("__proto__", Reflect.getPrototypeOf(holder));
  }
  inheritedByClass.set(owner, byName);
  return byName;
}

/** In JSON: a string, a key, or a step of a path such as "a.b". */
const WORD = /(?<=["./])[A-Za-z_$][\w$]{1,40}(?=["./])/g;

export class BuiltInsWatch {
  readonly #always = snapshotsOfPlainObjects();
  readonly #named: Snapshot[] = [];

  /** With encoded arguments, it also watches all that their words lead to: from arrays and instances, at any depth. */
  constructor(owner?: Classes, args?: unknown) {
    const words = owner !== undefined && typeof args === "string" ? args.match(WORD) : null;
    if (words === null) return;
    const inherited = inheritedBy(owner!);
    for (const word of new Set(words.filter((each) => inherited.has(each))))
      for (const holder of inherited.get(word)!) this.#named.push(new Snapshot(holder));
  }

  /** Puts back what has changed, and then returns the refusal. */
  restore(): KvorumError | undefined {
    let changed: string | undefined;
    for (const snapshot of this.#named) changed = snapshot.restore() ?? changed;
    for (const snapshot of this.#always) if (snapshot.seemsChanged) changed = snapshot.restore() ?? changed;
    if (changed === undefined) return undefined;
    const problem = `The member ${JSON.stringify(changed)} was written to something that all objects inherit, through a key such as "constructor".`;
    return refusal(new KvorumError("bad-request", `${problem} Keep keys that come from callers in a Map.`));
  }

  /** Runs synchronous code, and throws the refusal in the place of its outcome. */
  around<R>(body: () => R): R {
    let result: R;
    try {
      result = body();
    } catch (error) {
      throw this.restore() ?? error;
    }
    const refused = this.restore();
    if (refused === undefined) return result;
    // The refusal is the outcome.
    if (result instanceof Promise) result.catch(() => undefined);
    throw refused;
  }
}
