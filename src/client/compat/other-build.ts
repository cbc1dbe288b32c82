/**
 * Builds of Kvorum share no classes and no state, so a keyspace of one can fail obscurely in a client of another.
 * Releases before 0.6 do not announce themselves when they load (scripts/once.mjs), so they are recognized where they
 * meet this one. That is no error, since many such programs work.
 */
import { logError } from "../user-code.ts";

const own = /* @__PURE__ */ new WeakSet<object>();
const reported = /* @__PURE__ */ new WeakSet<object>();

export function ofThisBuild<Part extends object>(part: Part): Part {
  own.add(part);
  return part;
}

/** `part` is a client's `Caller`, or a declaration's `open`. */
export function warnOfOtherBuild(part: object): void {
  if (own.has(part) || reported.has(part)) return;
  reported.add(part);
  logError(
    "kvorum: this program mixes two builds, which can fail. Install kvorum and kvorum-client of one version.",
  );
}
