/** The classes whose instances may be stored, under names that survive a minifier. */

export type ValueClass = { readonly prototype: object; readonly name: string };

/** The prototypes of the classes of all declarations. */
const declared = new WeakSet<object>();

/** The classes of the plain objects that stand for undeclared instances, in decoded values and in pinned states. */
export const undeclaredNames = /* @__PURE__ */ new WeakMap<object, string>();

export class ValueClasses {
  readonly #prototypes = new Map<string, object>();
  readonly #names = new Map<object, string>();

  /** A class with several names is written under the first, so that it can be renamed. */
  constructor(classes: Readonly<Record<string, ValueClass>>) {
    for (const [name, { prototype }] of Object.entries(classes)) {
      declared.add(prototype);
      this.#prototypes.set(name, prototype);
      if (!this.#names.has(prototype)) this.#names.set(prototype, name);
    }
  }

  get names(): Iterable<string> {
    return this.#prototypes.keys();
  }

  get prototypes(): Iterable<object> {
    return this.#names.keys();
  }

  nameOf(instance: object): string | undefined {
    return this.#names.size === 0 ? undefined : this.#names.get(Object.getPrototypeOf(instance) as object);
  }

  prototypeOf(name: string): object | undefined {
    return this.#prototypes.get(name);
  }
}

/** Whether the member only repeats the class, as in the instances of decimal.js. It is then not stored. */
export const repeatsClass = (instance: object, key: string, value: unknown): boolean =>
  key === "constructor" &&
  declared.has(Object.getPrototypeOf(instance) as object) &&
  value === (Object.getPrototypeOf(instance) as object).constructor;

const accessors = /* @__PURE__ */ new WeakMap<object, readonly string[]>();

/** The names of the prototype's own getters that have no setter. They win over stored members (../SPEC.md). */
export function accessorsOf(prototype: object): readonly string[] {
  let names = accessors.get(prototype);
  if (names === undefined) {
    const members = Object.entries(Object.getOwnPropertyDescriptors(prototype));
    accessors.set(
      prototype,
      (names = members.flatMap(([name, member]) => (member.get && !member.set ? name : []))),
    );
  }
  return names;
}

/** As `accessorsOf`, with those of the base classes. */
export const allAccessorsOf = (prototype: object | null): string[] =>
  prototype === null || Object.getPrototypeOf(prototype) === null
    ? []
    : [...accessorsOf(prototype), ...allAccessorsOf(Object.getPrototypeOf(prototype) as object)];

export const NO_CLASSES: ValueClasses = new ValueClasses({});

/** Names any declared class as it meets it, for a copy within this process. */
export class AnyDeclaredClasses extends ValueClasses {
  readonly #met: object[] = [];

  override nameOf(instance: object): string | undefined {
    const prototype = Object.getPrototypeOf(instance) as object;
    return declared.has(prototype) ? String(this.#met.push(prototype) - 1) : undefined;
  }

  override prototypeOf(name: string): object | undefined {
    return this.#met[Number(name)];
  }
}
