/**
 * The method of a class that decides what a visitor may do. A gateway names it in its option `allow`, and sends that
 * name with each call, so that the method runs on the state that the call runs on (../gateway/SPEC.md, "Access").
 */
import { synchronous } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import { type Failed, failure } from "../state/calls/applied.ts";
import type { CallContext, Identity } from "../state/calls/call-context.ts";
import { contained, logFailure } from "../state/calls/floating.ts";
import { currentScope, within } from "../state/calls/scope.ts";
import { guarded } from "../state/determinism/guard.ts";
import { refusal } from "../state/errors.ts";
import type { Definition } from "./definition.ts";
import { decodeValue } from "./encoding.ts";
import type { ObjectState } from "./object-state.ts";
import { isVisit } from "./visit-calls.ts";

/** A call, as far as it matters for its rights. */
interface CheckedCall {
  readonly object: string;
  readonly method: string;
  readonly origin: string;
  /** The encoded visitor. */
  readonly caller?: string | undefined;
  /** The name of the method that decides. Without one, the call needs no check. */
  readonly allow?: string | undefined;
}

/** Stored as the outcome of a call, and recognized by its name. */
export const NOT_ALLOWED = "KvorumNotAllowed";

class NotAllowed extends Error {
  override readonly name = NOT_ALLOWED;
}

/**
 * `method` is undefined for opening the object, or its named `view`. Only `true` allows. Throws what `allow` throws.
 */
export function isAllowed(
  definition: Definition,
  instance: object,
  allow: string,
  visitor: object,
  method: string | undefined,
  view?: string,
): boolean {
  if (!definition.has(allow))
    throw refusal(new KvorumError("incompatible", `${definition.name} has no method ${allow}() here.`));
  try {
    // A verdict is kept until what it has read changes, so a right that ends by `Date.now()` would never end.
    const verdict = guarded(() => definition.functionOf(allow).call(instance, visitor, method, view));
    return synchronous(verdict, () => misuse("returned a promise, but it cannot await")) === true;
  } catch (error) {
    if (error instanceof KvorumError && error.code === "nondeterministic") refuseClock();
    throw error;
  }
}

/**
 * Whether the visitor may open the object or its `view`. `allow` gets a context without tables, because the
 * promise of a row would pass for a row.
 */
export function mayOpen(
  definition: Definition,
  instance: object,
  allow: string,
  visitor: Identity,
  view: string | undefined,
): boolean {
  const scope = currentScope()!;
  const context = new AllowContext(scope.context.name, visitor);
  return within({ ...scope, context }, () =>
    isAllowed(definition, instance, allow, visitor, undefined, view),
  );
}

/**
 * Null if the state of the calls that have ended allows this one. `fieldsRead` gets the fields of the visitor on which
 * the answer depends. Never throws.
 */
export function refusalOf(
  definition: Definition,
  state: ObjectState,
  call: CheckedCall,
  fieldsRead?: Set<string>,
): Failed | null {
  const { allow } = call;
  if (allow === undefined) return null;
  try {
    const decoded = decodeValue(call.caller!, definition.classes) as Identity;
    const visitor = fieldsRead === undefined ? decoded : watched(decoded, fieldsRead);
    // The join of a visit is part of opening the object.
    const method = isVisit(call.origin) ? undefined : call.method;
    const ask = (instance: object): boolean => isAllowed(definition, instance, allow, visitor, method);
    const context = new AllowContext(call.object, visitor);
    if (contained("allow", logFailure, () => state.read(ask, context))) return null;
    return failure(new NotAllowed(`${definition.name}.${allow}() has refused the visitor.`));
  } catch (thrown) {
    return failure(thrown);
  }
}

function watched(visitor: Identity, fieldsRead: Set<string>): Identity {
  // With any field in the list, a gateway also minds those that come or go.
  fieldsRead.add("id");
  return new Proxy(visitor, {
    get(target, field): unknown {
      fieldsRead.add(String(field));
      return Reflect.get(target, field);
    },
  });
}

const misuse = (problem: string): KvorumError =>
  refusal(new KvorumError("bad-request", `The method that is named in allow ${problem}.`));

function refuseClock(): never {
  throw misuse("has no time and no random numbers, since it is asked again only when the state changes");
}

class AllowContext implements CallContext {
  readonly name: string;
  readonly caller: Identity;
  readonly random = refuseClock;

  constructor(name: string, caller: Identity) {
    this.name = name;
    this.caller = caller;
  }

  get onBehalfOf(): string {
    return this.caller.id;
  }

  get now(): number {
    return refuseClock();
  }
}
