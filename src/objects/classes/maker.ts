/** A running served method, as the maker of calls of other objects. */
import type { Rerun } from "../../client/calls/rerun.ts";
import { currentScope } from "../state/calls/scope.ts";

/** Equal in every run of the method, so that the called object runs the call once. */
export interface MadeCall {
  readonly origin: string;
  /** From 1, for each called object. */
  readonly sequence: number;
  readonly stamp: number;
}

export interface CallKeys {
  /** The idempotency key for a call that may write. Throws `bad-request` if it needs one, and none is `given`. */
  keyOfCall(keyspace: string, object: string, method: string, given: string | undefined): string | undefined;
  /** Such a call has failed. `isCounted`: no key was `given`. */
  onFailed(error: unknown, isCounted: boolean): void;
}

export interface CallMaker {
  /** Undefined where writes may repeat, or cannot. */
  readonly rerun: (Rerun & CallKeys) | undefined;
  readonly onBehalfOf: string | undefined;
  /**
   * Numbers the method's next call of an object, and resolves when that call may leave. Rejects with
   * `aborted` if it must not.
   */
  identify(keyspace: string, object: string): Promise<MadeCall>;
}

/** Not `instanceof`, because a class may import `servedContext` from another copy of the package. */
export const IS_RUN: unique symbol = Symbol.for("kvorum.objects.run.1");

/** The served method that the calling code belongs to, unless it has ended without being aborted. */
export function currentMaker(): CallMaker | undefined {
  const scope = currentScope();
  if (scope === undefined || !(IS_RUN in scope.context)) return undefined;
  const run = scope.context as unknown as CallMaker & { readonly isAborted: boolean };
  return scope.ended && !run.isAborted ? undefined : run;
}
