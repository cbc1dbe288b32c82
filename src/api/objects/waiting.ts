/** The work of served objects that does not get done, as operators see it (src/objects/served/schedule/SPEC.md). */

/** Begins the fields of an object's hash that each hold a `Waiting`. */
export const WAITING_PREFIX = "d";

/** Work that is late by less than this may merely be waiting for a failover, or for its turn. */
export const OVERDUE_MS = 10_000;

/** What to do about each cause. */
export const REMEDIES = {
  failing: "It is repeated ever less often. Mend the cause and retry it, or discard it.",
  refused: "It is not repeated. Mend the cause and retry it, or discard it.",
  release:
    "Deploy the release or version that it asks for, unless the present code understands it. Then retry it, or else discard it.",
  receiver: "It is repeated until it arrives. See that its receiver is served and can run it, or discard it.",
  paused: "Look in the servers' logs for why they ended. A deploy or a retry ends the pause.",
  index: "It runs once the index is built.",
  "no-trigger": "Deploy a class that has the trigger, or raise its version to give the trigger up.",
  listing: "Its lists keep its last row. Deploy a mended class, or change the object.",
  "no-server": "Start a program that serves the class, with at least the object's version.",
  overdue: "Look in the log of its server: the object may fail to load, or the server may be overloaded.",
} as const;

export type Cause = keyof typeof REMEDIES;

export interface Waiting {
  /** Names it among the work of its object, for a retry or a discard. */
  readonly id: string;
  readonly kind: "timer" | "message" | "work" | "trigger" | "listing";
  /** Such as "The timer expire()". */
  readonly what: string;
  readonly method?: string | undefined;
  /** The schedule of a repeating timer, such as "every 5000 ms". */
  readonly repeats?: string | undefined;
  readonly cause: Cause;
  readonly reason: string;
  /** Milliseconds since 1970. */
  readonly since: number;
}

/** The kinds of the requests whose arguments are ids of `Waiting`, or null for all. They return how many they found. */
export type Action = "retry" | "discard";

/** The waiting work of one keyspace. */
export interface WaitingSummary {
  readonly keyspace: string;
  readonly objects: number;
  readonly oldest: {
    readonly object: string;
    readonly what: string;
    readonly reason: string;
    readonly remedy: string;
    readonly ageMilliseconds: number;
  };
}

/** Stored with background work that has failed, and has no ending. */
export interface WorkFailure {
  readonly attempt: number;
  readonly error: string;
}

/** Undefined unless its last attempt has failed. Servers up to 1.4.0 begin failed work again, and leave `failure` as it is. */
export const errorOfWork = ({
  attempts,
  failure,
}: {
  readonly attempts?: number | undefined;
  readonly failure?: WorkFailure | undefined;
}): string | undefined => (failure?.attempt === attempts ? failure?.error : undefined);

export const timerText = ({ name, method }: { readonly name: string; readonly method: string }): string =>
  name === method || name.startsWith("\0")
    ? `The timer ${method}()`
    : `The timer ${JSON.stringify(name)} with ${method}()`;
