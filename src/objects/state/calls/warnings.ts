/** Reports, once for each class, code that is probably wrong but cannot be refused. */
import { KvorumError } from "../../../core/errors.ts";
import type { WrittenState } from "./outside-writes.ts";

type Reporter = Pick<WrittenState, "report">;

const erasing = new WeakSet<Reporter>();
const caching = new WeakSet<Reporter>();
const changing = new WeakSet<Reporter>();
const computing = new WeakSet<Reporter>();

function reportOnce(reported: WeakSet<Reporter>, layout: Reporter, problem: string, hint: string): void {
  if (reported.has(layout)) return;
  reported.add(layout);
  layout.report?.(new KvorumError("bad-request", problem, hint));
}

/** Not refused, since `erase(); this.closed = true` is right although its write is not kept. */
export function reportErasedWrite(layout: Reporter, method: string | undefined): void {
  const problem = `What ${method === undefined ? "a generator" : `${method}()`} writes after erase() is erased too, when the call commits.`;
  const hint = "If that is meant, call erase() last. To begin anew, reset the fields instead.";
  reportOnce(erasing, layout, problem, hint);
}

/** Not refused, since the result is right. */
export function reportNotKept(layout: Reporter, method: string, what: string): void {
  const problem = `The computed method ${method}() runs at each call, because it uses ${what}.`;
  reportOnce(computing, layout, problem, "Pass what it needs as strings, numbers or booleans.");
}

/** Not refused, since no call is known to have made it. */
export function reportLateChange(layout: Reporter, what: string): void {
  const problem = `An object that stood for ${what} was changed after its call had ended, which stores nothing.`;
  reportOnce(
    changing,
    layout,
    problem,
    "Await what a method starts, and look the object up in the call that changes it. " +
      "If the change is not meant to be stored, store a plainCopy.",
  );
}

/** Not taken back, since the field may as well hold waiters, a buffer, or data from outside. */
export function reportOutdatedCache(layout: Reporter, field: unknown): void {
  const problem = `A view or read-only method has filled the transient field "${String(field)}" without seeing the call that emptied it.`;
  const hint =
    "If it caches stored fields, it is now outdated. Derive the value in a method that the option computed lists.";
  reportOnce(caching, layout, problem, hint);
}
