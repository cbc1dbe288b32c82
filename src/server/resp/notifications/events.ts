/** Translates a shard's changes into Redis keyspace events. */
import type { WatchedChange } from "../../../api/watch.ts";
import type { KeyChange, KeyEventName } from "../../../data/engine/key-events.ts";
import { findCommand } from "../../../data/shard/command-table.ts";

export interface KeyEvent {
  /** The event class in `notify-keyspace-events`, such as `g` or `$`. */
  readonly type: string;
  readonly name: string;
  readonly key: Uint8Array;
}

/** The events of one operation, in the order of Redis. */
export function* eventsOf(changes: readonly WatchedChange[]): Iterable<KeyEvent> {
  const counts = new Map<string, number>();
  for (const change of changes) {
    // FLUSHALL has no events in Redis.
    if (change.kind === "flush") continue;
    const { kind, key, cause } = change;
    if (kind === "expire") {
      yield { type: "x", name: "expired", key };
      continue;
    }
    const command = cause?.command ?? "set";
    const nth = counts.get(command) ?? 0;
    counts.set(command, nth + 1);
    for (const name of namesOf(command, { gone: kind === "delete", expires: cause?.expires === true, nth }))
      yield { type: name[0]!, name: name.slice(2), key };
  }
}

function namesOf(command: string, change: KeyChange): readonly KeyEventName[] {
  const event = findCommand(command)?.event;
  if (typeof event === "function") return event(change);
  if (change.gone) return ["g del"];
  return event === undefined ? [] : [event];
}
