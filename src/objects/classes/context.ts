/** `context()`: how a method gets the context of its call. */
import { KvorumError } from "../../core/errors.ts";
import type { CallContext } from "../state/calls/call-context.ts";
import { currentScope } from "../state/calls/scope.ts";
import { survivable } from "../state/calls/floating.ts";

/** Returns the context of the running call. Throws `bad-request` outside the methods of an object. */
export function context(): CallContext {
  const scope = currentScope();
  scope?.onUntracked?.("context()");
  if (scope !== undefined && !scope.ended) return scope.context;
  const problem =
    scope === undefined
      ? "context() works only in a method that was called through a replicated or served object. " +
        "In a test, call it within simulate() of kvorum/testing."
      : "context() was used after its call had ended. Await what the method starts.";
  throw survivable(new KvorumError("bad-request", `${problem} For a callback, get the context beforehand.`));
}
