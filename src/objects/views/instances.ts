/**
 * What a page gets of an instance of a class: the result of its `toJSON`, or nothing (../gateway/SPEC.md, GV6). Views,
 * results, items and presence all go through here, and `Received` says the same in types.
 */
import { isPlain, richKindOf } from "../../client/schema/canonical-json.ts";
import { dropPromises } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { isScalar, join, split } from "../protocol/values.ts";
import type { CallContext } from "../state/calls/call-context.ts";
import { within } from "../state/calls/scope.ts";
import { undeclaredClassOf } from "../state/parts/part.ts";
import type { ValueClasses } from "../state/values/value-classes.ts";

/** Also ends a value that contains itself. */
const MAX_DEPTH = 200;

/** The copy of an instance is shared by all visitors, so it must not depend on who asks. */
const NO_CONTEXT = new Proxy({} as CallContext, {
  get(): never {
    throw new KvorumError("bad-request", "A toJSON that serves pages cannot use context().");
  },
});

const toJsonOf = (value: unknown): unknown => (value as { toJSON?: unknown } | null | undefined)?.toJSON;

/** The `toJSON` of these is not the program's, and would turn them into text or a list of numbers. */
function isDateOrBytes(value: object, toJSON: unknown): boolean {
  if (ArrayBuffer.isView(value)) return toJSON === undefined || value.constructor.name === "Buffer";
  return toJSON !== undefined && (toJSON === Date.prototype.toJSON || richKindOf(value) === "Date");
}

/** `Array.prototype` is an array in every realm, and the prototype of a subclass is not. */
const isOfNoClass = (value: object): boolean =>
  isPlain(value) || Array.isArray(Object.getPrototypeOf(value)) || richKindOf(value) !== null;

/** What a first `toJSON` could return. It names one field, so that nobody pastes a list with the secret ones. */
function sampleFor(instance: object): string {
  if (Array.isArray(instance) || instance instanceof Set || instance instanceof Map) return "[...this]";
  const [field = instance instanceof Error ? "message" : "name"] = Object.keys(instance);
  return `{ ${field}: this.${field} }`;
}

export class Instances {
  readonly #classes: ValueClasses;

  constructor({ classes }: { readonly classes: ValueClasses }) {
    this.#classes = classes;
  }

  /**
   * Returns what stands for the value, whose members may still be instances; or the value, if it travels as it is.
   * Throws what `toJSON` throws, and `bad-request` if an instance has none.
   */
  formOf(value: unknown, depth = 0): unknown {
    if (typeof value !== "object" || value === null) return value;
    const toJSON = toJsonOf(value);
    if (isDateOrBytes(value, toJSON)) return value;
    if (typeof toJSON !== "function") return this.#asData(value);
    if (depth > MAX_DEPTH) throw new TypeError("Each toJSON returns another instance, without end.");
    const choose = (): unknown =>
      within({ context: NO_CONTEXT, ended: false, isReadOnly: true }, () => toJSON.call(value));
    const chosen = choose();
    // It may choose its own instance, or a copy that it makes each time. Any other instance chooses for itself.
    const isOwn = chosen === value || (toJsonOf(chosen) === toJSON && choose() !== chosen);
    return isOwn ? chosen : this.formOf(chosen, depth + 1);
  }

  /** A copy without instances. Throws as `formOf`, or a `TypeError` for what cannot travel. */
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

  /** Nothing at run time tells a private field from a public one, so no field of an instance is sent unasked. */
  #asData(value: object): object {
    const undeclared = undeclaredClassOf(value);
    // `split` refuses a promise, which no `toJSON` would mend.
    if (undeclared === undefined && (isOfNoClass(value) || value instanceof Promise)) return value;
    const name = undeclared ?? this.#classes.nameOf(value) ?? (value.constructor?.name || "a class");
    const cause =
      undeclared === undefined
        ? "it has no toJSON. Give the class one"
        : "this build lacks the class. List it in the option classes, with a toJSON";
    throw new KvorumError(
      "bad-request",
      `An instance of ${name} cannot reach a page, since ${cause} that returns what pages may see, as in: ` +
        `toJSON() { return ${sampleFor(value)}; }`,
    );
  }
}
