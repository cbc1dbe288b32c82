/**
 * What a page gets of an instance of a class: the result of its `toJSON`, or else its fields. Views,
 * results, items and presence all go through here, and `Received` says the same in types.
 */
import { dropPromises } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { isScalar, join, split } from "../protocol/values.ts";
import type { CallContext } from "../state/calls/call-context.ts";
import { within } from "../state/calls/scope.ts";
import { undeclaredClassOf } from "../state/parts/part.ts";
import { gettersOf } from "../state/values/inspect.ts";
import type { ValueClasses } from "../state/values/value-classes.ts";

/** Also ends a value that contains itself. */
const MAX_DEPTH = 200;

/** The copy of an instance is shared by all visitors, so it must not depend on who asks. */
const NO_CONTEXT = new Proxy({} as CallContext, {
  get(): never {
    throw new KvorumError("bad-request", "A toJSON that serves pages cannot use context().");
  },
});

export class Instances {
  readonly #definition;

  constructor(definition: { readonly classes?: ValueClasses }) {
    this.#definition = definition;
  }

  /**
   * Returns what stands for the value, whose members may still be instances; or the value, if it travels as it is.
   * Throws what `toJSON` throws.
   */
  formOf(value: unknown): unknown {
    if (typeof value !== "object" || value === null) return value;
    if (value instanceof Date || ArrayBuffer.isView(value)) return value;
    const { toJSON } = value as { toJSON?: unknown };
    const chosen: unknown =
      typeof toJSON === "function"
        ? within({ context: NO_CONTEXT, ended: false, isReadOnly: true }, () => toJSON.call(value))
        : value;
    // A copy that `toJSON` has made of its instance has the same `toJSON`, which must not run again.
    if ((chosen as { toJSON?: unknown } | null | undefined)?.toJSON !== toJSON) return this.formOf(chosen);
    return typeof toJSON === "function" ? chosen : this.#withoutToJson(value);
  }

  /** A copy without instances. Throws what `toJSON` throws, or a `TypeError` for what cannot travel. */
  copy(value: unknown, depth = 0): unknown {
    if (depth > MAX_DEPTH) throw new TypeError(`The value contains itself, or has over ${MAX_DEPTH} levels.`);
    const form = this.formOf(value);
    if (isScalar(form)) return form;
    // That of `toJSON` cannot be found again.
    if (form instanceof Promise) dropPromises(form);
    const [kind, slots] = split(form);
    return join(
      kind,
      Array.from(slots, (slot) => this.copy(slot, depth + 1)),
    );
  }

  /** A page's types promise the public getters, and nothing at run time tells those from the private ones. */
  #withoutToJson(instance: object): unknown {
    const undeclared = undeclaredClassOf(instance);
    if (undeclared !== undefined)
      throw new KvorumError(
        "bad-request",
        `The view has an instance of ${undeclared}, whose toJSON may hide fields. List that class in the option classes.`,
      );
    const getters = gettersOf(Object.getPrototypeOf(instance) as object | null);
    if (getters.length === 0) return instance;
    const name = this.#definition.classes?.nameOf(instance) ?? instance.constructor.name;
    throw new KvorumError(
      "bad-request",
      `${name} has getters (${getters.join(", ")}), so it has to declare what pages get, as in: ` +
        `toJSON(this: ${name}) { return { ...this, ${getters[0]}: this.${getters[0]} }; }`,
    );
  }
}
