/** Abort signals: portable types, and one shared listener per signal. */
import { KvorumError } from "../../core/errors.ts";

/** The part of an `AbortSignal` that is used, for projects with the types of neither Node nor browsers. */
export interface AbortSignalLike {
  readonly aborted: boolean;
  readonly reason: unknown;
  addEventListener(type: "abort", listener: () => void, options?: { readonly once?: boolean }): void;
  removeEventListener(type: "abort", listener: () => void): void;
}

/**
 * A signal that the client returns. It is the program's own `AbortSignal` type, if any, so `fetch` accepts
 * it.
 */
export type RealAbortSignal = typeof globalThis extends { AbortSignal: { prototype: infer Signal } }
  ? Signal
  : AbortSignalLike & { throwIfAborted(): void };

/** Formats the reason that was passed to `abort`. */
export function abortReason({ reason }: AbortSignalLike): string {
  return reason instanceof Error ? reason.message : `The caller aborted: ${String(reason)}`;
}

export const abortError = (signal: AbortSignalLike): KvorumError =>
  new KvorumError("aborted", abortReason(signal));

interface Subscription {
  readonly listeners: Set<() => void>;
  readonly notify: () => void;
}

const SUBSCRIPTIONS = new WeakMap<AbortSignalLike, Subscription>();
const nothing = (): void => undefined;

/**
 * Calls `listener` when the signal aborts; returns a function that unsubscribes. All calls on a signal share
 * one event listener, removed with the last of them, because Node warns of a leak beyond ten.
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
 * Internal option for writes that take a value, such as a pop. The signal then aborts the write only if no
 * attempt can have taken effect, so the value is never lost.
 */
export const KEEPS_OUTCOME: unique symbol = Symbol("keeps its outcome");
