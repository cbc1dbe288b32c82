/** Rules for a command's `event`: the keyspace notifications that a change of a key causes. */

/** The class by which `notify-keyspace-events` chooses, and the event's name. */
export type KeyEventName = `${"g" | "$" | "l" | "h" | "s" | "z" | "t" | "x" | "e"} ${string}`;

export interface KeyChange {
  readonly gone: boolean;
  /** The key has an expiry now. */
  readonly expires: boolean;
  /** How many changes by commands of this name came before it in the same report. */
  readonly nth: number;
}

export type EventRule = (change: KeyChange) => readonly KeyEventName[];

export const setsString: EventRule = ({ gone, expires }) =>
  gone ? ["g del"] : expires ? ["$ set", "g expire"] : ["$ set"];

export const renames: EventRule = ({ gone }) => [gone ? "g rename_from" : "g rename_to"];

/** Takes elements out: a collection that is empty then is gone. */
export const removes =
  (event: KeyEventName): EventRule =>
  ({ gone }) =>
    gone ? [event, "g del"] : [event];
