/** Who a visitor is, in the forms that calls and views need. */
import { decodeValue, encodeValue } from "../classes/encoding.ts";

/** Who is logged in, with any further fields that can be stored. Methods get it as `context().caller`. */
export interface Visitor {
  readonly id: string;
  /** When the login ends, in milliseconds since 1970. Default: the `exp` of a token that is a JWT. */
  readonly expiresAt?: number | undefined;
  /** When the login began, for `revoke`. Default: the `iat` of a token that is a JWT. */
  readonly issuedAt?: number | undefined;
}

/** These are new in each JWT, and are no rights. */
const RENEWED_CLAIMS = ["iat", "exp", "nbf", "jti"];
/** What `await` and JSON look for in any object. */
const PROBED = ["then", "toJSON"];

export class VisitorIdentity {
  /** A copy, without the times of the login. */
  readonly visitor: Visitor;
  readonly encoded: string;
  readonly #fieldNames: string;
  readonly #encodedFields = new Map<string, string>();
  #observed: Visitor | null = null;
  #read: string[] = [];
  #onMissing: ((field: string) => void) | undefined;

  /** Throws if the visitor has no id, or cannot be stored. */
  constructor(given: Visitor) {
    const { expiresAt: _expiresAt, issuedAt: _issuedAt, ...fields } = given;
    // Methods and views get a plain copy, in which pages could see what that toJSON hides.
    if ("toJSON" in Object(given))
      throw new TypeError(
        "A visitor cannot have a toJSON. Return the fields that methods need, as in { id: user.id }.",
      );
    if (typeof fields.id !== "string" || fields.id === "")
      throw new TypeError("authenticate has to return an object whose id is a string that is not empty.");
    this.encoded = encodeValue(fields);
    this.visitor = decodeValue(this.encoded) as Visitor;
    this.#fieldNames = JSON.stringify(Object.keys(fields));
    for (const [name, value] of Object.entries(fields)) this.#encodedFields.set(name, encodeValue(value));
  }

  /** A field in which the two differ. Code that has read `among` depends on those, and on which fields there are. */
  changedField(other: VisitorIdentity, among?: readonly string[]): string | undefined {
    const [these, those] = [this.#encodedFields, other.#encodedFields];
    if (among?.length === 0) return undefined;
    const counts = (name: string): boolean =>
      among?.includes(name) !== false || these.has(name) !== those.has(name);
    return [...these.keys(), ...those.keys()].find(
      (name) => counts(name) && these.get(name) !== those.get(name) && !RENEWED_CLAIMS.includes(name),
    );
  }

  /** Equal for two visitors only if code that reads no other fields cannot tell them apart. */
  keyOf(fields: readonly string[]): string {
    let key = this.#fieldNames;
    for (const field of fields) key += `\n${this.#encodedFields.get(field)}`;
    return key;
  }

  /** Runs `body` with the visitor, and tells which fields it has read. `onMissing` hears of those that it lacks. */
  observe<R>(
    body: (visitor: Visitor) => R,
    onMissing: (field: string) => void,
  ): { readonly result: R; readonly fields: readonly string[] } {
    const fields = (this.#read = []);
    this.#onMissing = onMissing;
    const result = body(
      (this.#observed ??= this.withGetters((name) => {
        if (!this.#read.includes(name)) this.#read.push(name);
      })),
    );
    this.#read = [];
    return { result, fields };
  }

  /** The visitor, who tells of each field that is read. */
  withGetters(onRead: (field: string) => void): Visitor {
    const observed = {};
    for (const [name, value] of Object.entries(this.visitor)) {
      const get = (): unknown => {
        onRead(name);
        return value;
      };
      Object.defineProperty(observed, name, { get, enumerable: true });
    }
    return new Proxy(Object.freeze(observed) as Visitor, {
      get: (target, name): unknown => {
        if (typeof name === "string" && !(name in target) && !PROBED.includes(name)) this.#onMissing?.(name);
        return Reflect.get(target, name);
      },
    });
  }
}
