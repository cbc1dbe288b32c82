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
