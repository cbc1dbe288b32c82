/**
 * Decides about a write whose code is not in the scope of the running call.
 *
 * A callback has the scope in which its connection was opened: none, or that of any earlier call. So while a
 * served method awaits, such a write counts as the method's, unless there is a sign that it is left over from
 * another call. Any other write throws, without ending the server. Only a callback that a method may have
 * awaited is spared: the method fails instead, so that the connection goes on serving other objects.
 */
import { KvorumError } from "../../../core/errors.ts";
import { refusal } from "../errors.ts";
import { currentScope, isInMethodBody, resumedBy, type Scope } from "./scope.ts";
import { survivable } from "./floating.ts";

/** Ends a loop such as `while (list.length > 0) list.pop()`, whose writes are dropped. */
const MAX_DROPPED_IN_A_ROW = 100_000;

const LATE = "The state of an object was changed after the call had ended. Await what the method starts.";
const OUTSIDE =
  "The state of an object is read-only outside its own methods. Call a method, or change a copy.";
const REMOVED =
  "This value has been removed from the object's state by an earlier call. Change a copy of it.";

export const readOnlyError = (): KvorumError =>
  refusal(
    new KvorumError(
      "bad-request",
      `${currentScope()?.onUntracked ? "A computed method" : "A view or a method that readOnly lists"} cannot change the state. Change a copy of it.`,
    ),
  );

export interface WrittenState {
  /** The scope of the running call. */
  readonly scope: Scope | null;
  /** The generators that may write, and are on their way to a `yield`. They await without a running call. */
  readonly stepping: ReadonlySet<Scope> | null;
  /** A call that was aborted, and whose method may still be waiting for a callback. */
  aborted: Scope | null;
  /** Gets the errors that have no caller. Only a server has it. */
  readonly report: ((error: unknown) => void) | undefined;
}

/** The states whose writes were dropped since the stack was last empty, with their number. */
const dropped = new Map<WrittenState, number>();

/** True if the write belongs to the running call, and false if it is to be dropped. Throws to refuse it. */
export function admitsWrite(state: WrittenState, isRemoved: boolean): boolean {
  const [writer, open] = [currentScope(), state.scope];
  if (writer === open) {
    const removed = new KvorumError("bad-request", REMOVED);
    if (state.report === undefined) throw removed;
    throw survivable(removed, () => {
      state.report!(removed);
      open.failure ??= removed;
      if (!open.ended) open.abort?.(removed);
    });
  }
  const problem = writer?.ended === true || state.aborted !== null ? LATE : OUTSIDE;
  const error = (): KvorumError =>
    writer?.isReadOnly === true ? readOnlyError() : new KvorumError("bad-request", problem);
  if (state.report === undefined || isInMethodBody()) throw error();
  const source = resumedBy();
  // The error rejects a promise that a method awaits, and stops one that has failed.
  if (source === "promise" && writer !== undefined && (!writer.ended || writer.hasFailed === true))
    throw survivable(error());
  const isOwn = writer?.state === state;
  const isLeftOver = isOwn && (source !== "callback" || !writer.ended);
  const awaiting = [...(open === null ? [] : [open]), ...(state.stepping ?? [])];
  if (!isLeftOver && !isRemoved && state.aborted === null && !dropped.has(state)) {
    awaiting[0]?.generator?.beforeWrite();
    if (state.scope !== null) return true;
  }
  // The write may have been the running method's after all, which must then not be acknowledged.
  const failAwaiting = (): void => awaiting.forEach((scope) => (scope.failure ??= refusal(error())));
  if (isOwn && !writer.ended) writer.failure ??= error();
  const mayBeAwaited = awaiting.length > 0 || state.aborted !== null || dropped.has(state);
  if (!mayBeAwaited || (isOwn && source !== "callback")) {
    if (state.aborted === writer) state.aborted = null;
    state.report(error());
    throw survivable(error(), () => {
      failAwaiting();
      // It may be waiting for the code that the error has ended.
      if (open?.ended === false) open.abort?.(error());
    });
  }
  const count = dropped.get(state) ?? 0;
  if (count >= MAX_DROPPED_IN_A_ROW) throw survivable(error());
  if (dropped.size === 0) queueMicrotask(() => dropped.clear());
  dropped.set(state, count + 1);
  if (count === 0) state.report(error());
  failAwaiting();
  state.aborted = null;
  return false;
}
