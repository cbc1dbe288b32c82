/** What a call that release 0.3 has logged sees of a state, and how its writes are committed. */
import { recordMirror, resetMirror } from "../mirrors.ts";
import { type Part, partOf } from "../part.ts";
import { oldRules } from "../../values/old-data/old-calls.ts";

const plainViews = new WeakMap<object, Uint8Array>();
const viewedProxies = new WeakMap<object, object>();

/** What a method gets for a slot. That release sees a `Uint8Array` where a later one has stored a `Buffer`. */
export function shown(slot: unknown): unknown {
  if (oldRules() === null || !ArrayBuffer.isView(slot) || partOf(slot)?.type !== "Buffer") return slot;
  let view = plainViews.get(slot);
  if (view === undefined) {
    plainViews.set(slot, (view = Object.preventExtensions(new Uint8Array(slot.buffer))));
    viewedProxies.set(view, slot);
  }
  return view;
}

/** The inverse of `shown`. */
export const slotOf = <V>(value: V): V | object =>
  oldRules() === null ? value : (viewedProxies.get(value as object) ?? value);

/** That release kept native writes to maps, sets and dates in the state, but out of the patch and the digest. */
export function commitOldCall<Committed extends { undo(): void }>(
  state: { digest: string; rollBack(): void },
  written: readonly Part[],
  commitLog: () => Committed,
  close: () => void,
): Committed {
  for (const part of written) if (part.kind === "bytes") recordMirror(part);
  const logged = commitLog();
  const { digest } = state;
  for (const part of written) (part.references > 0 ? recordMirror : resetMirror)(part);
  let unlogged: Committed | undefined;
  try {
    unlogged = commitLog();
    close();
  } catch {
    // That release has acknowledged the call, so only the writes that cannot be stored are dropped.
    state.rollBack();
  }
  const after = state.digest;
  state.digest = digest;
  const undo = (): void => {
    if (state.digest === digest) state.digest = after;
    unlogged?.undo();
    logged.undo();
  };
  return { ...logged, undo };
}
