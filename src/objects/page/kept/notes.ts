/**
 * A page can lose IndexedDB for the rest of its life, as in WebKit when the network process ends, while later pages
 * still find its calls there. It then notes in localStorage what it has done with them (../SPEC.md, PK9).
 */
import { type CallStore, idOf, type StoredCall } from "./store.ts";

/** A note is this, or the stamp with which its call was sent. */
export const SETTLED = "settled";

/** The store as it would be if the noted writes had succeeded. A note is deleted with its call. */
export function withNotes(store: CallStore): CallStore {
  function amended(call: StoredCall | undefined): StoredCall | undefined {
    const note = call && store.noteOf?.(idOf(call));
    if (!call || !note) return call;
    return note === SETTLED
      ? undefined
      : { ...call, stamp: Math.min(Number(note), call.stamp ?? Infinity), isShared: true };
  }
  const write: CallStore["write"] = async (changes) => {
    const before = (await store.write(changes)).map(amended);
    for (const [id, change] of changes) if (!change) store.setNote?.(id, undefined);
    return before;
  };
  return {
    ...store,
    write,
    async read() {
      const calls = await store.read();
      const open = calls.flatMap((call) => amended(call) ?? []);
      const settled = calls.filter((call) => !amended(call));
      if (settled.length > 0) await write(settled.map((call) => [idOf(call), undefined]));
      return open;
    },
  };
}
