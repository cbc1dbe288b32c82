/** The part of an `AbortSignal` that is used, for projects with the types of neither Node nor browsers. */
export interface AbortSignalLike {
  readonly aborted: boolean;
  readonly reason: unknown;
  addEventListener(type: "abort", listener: () => void, options?: { readonly once?: boolean }): void;
  removeEventListener(type: "abort", listener: () => void): void;
}

/** One that the client hands out: the program's own `AbortSignal` where it has that type, so that `fetch` takes it. */
export type RealAbortSignal = typeof globalThis extends { AbortSignal: { prototype: infer Signal } }
  ? Signal
  : AbortSignalLike & { throwIfAborted(): void };

/** What the caller gave to `abort`, in words. */
export function abortReason({ reason }: AbortSignalLike): string {
  return reason instanceof Error ? reason.message : `The caller aborted: ${String(reason)}`;
}

interface Subscription {
  readonly listeners: Set<() => void>;
  readonly notify: () => void;
}

const SUBSCRIPTIONS = new WeakMap<AbortSignalLike, Subscription>();
const nothing = (): void => undefined;

/**
 * Calls `listener` when the signal aborts, unless the returned function is called before. All calls that share a
 * signal share one listener on it, which goes with the last of them: Node warns of a leak from the eleventh on.
 */
export function onAbort(signal: AbortSignalLike | undefined, listener: () => void): () => void {
  if (signal === undefined) return nothing;
  const { listeners, notify } = SUBSCRIPTIONS.get(signal) ?? subscribe(signal);
  listeners.add(listener);
  return () => {
    if (!listeners.delete(listener) || listeners.size > 0) return;
    SUBSCRIPTIONS.delete(signal);
    signal.removeEventListener("abort", notify);
  };
}

function subscribe(signal: AbortSignalLike): Subscription {
  const listeners = new Set<() => void>();
  const subscription = { listeners, notify: () => listeners.forEach((listener) => listener()) };
  signal.addEventListener("abort", subscription.notify, { once: true });
  SUBSCRIPTIONS.set(signal, subscription);
  return subscription;
}

/**
 * An internal option, for writes that take something. With it, the signal ends a write only when no attempt can have
 * had an effect, so what it has taken is never lost.
 */
export const KEEPS_OUTCOME: unique symbol = Symbol("keeps its outcome");
