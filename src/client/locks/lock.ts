/** A lock that is held, as the application has it. */
import { KvorumError } from "../../core/errors.ts";
import { abortReason, type AbortSignalLike, onAbort, type RealAbortSignal } from "../calls/abort-signal.ts";
import type { ClientDriver } from "../driver.ts";
import type { Fence } from "../transactions/fence.ts";
import { LeaseKeeper, type LeaseTerms } from "./lease-keeper.ts";
import { readable } from "./locked-error.ts";

/** `AsyncDisposable` in programs whose `lib` has it; the others must compile too. */
type Disposing = SymbolConstructor extends { readonly asyncDispose: infer Key extends symbol }
  ? Record<Key, () => Promise<void>>
  : unknown;

interface Held extends Fence {
  /** As others see it: the name that was given, `#`, and a random part. */
  readonly owner: string;
  /**
   * Aborts when the lock may be lost (its reason is a `fenced` error, or what refused the renewal), and when it is released.
   * Reading this property checks the clock, so `lock.signal.throwIfAborted()` is right even straight after a pause.
   */
  readonly signal: RealAbortSignal;
  /**
   * Never rejects. True: it was held until now. False: it was lost before, or the cluster did not answer and it ends with its
   * lease. Further calls answer the same.
   */
  release(): Promise<boolean>;
}

/** Renewed in the background until it is released, also by `await using` or by closing the client. */
export type Lock = Held & Disposing;

export interface Grant {
  readonly lock: Lock;
  setValue(value: Uint8Array): Promise<void>;
}

/** `signal` ends the wait, and nothing afterwards. */
export function obtain(driver: ClientDriver, terms: LeaseTerms, signal?: AbortSignalLike): Promise<Grant> {
  if (signal?.aborted === true) return Promise.reject(new KvorumError("aborted", abortReason(signal)));
  return new Promise((resolve, reject) => {
    const over = new AbortController();
    const unlisten = onAbort(signal, () => keeper.cancel(new KvorumError("aborted", abortReason(signal!))));
    const keeper = new LeaseKeeper(driver, terms, {
      onGranted(token) {
        unlisten();
        resolve(grantOf(keeper, terms, token, over.signal));
      },
      onOver(reason) {
        unlisten();
        over.abort(reason);
        reject(reason);
      },
    });
    keeper.start();
  });
}

function grantOf(keeper: LeaseKeeper, { key, owner }: LeaseTerms, token: number, signal: AbortSignal): Grant {
  let released: Promise<boolean> | undefined;
  const release = (): Promise<boolean> => (released ??= new Promise((resolve) => keeper.release(resolve)));
  // In browsers without the symbol, bundlers that compile `await using` look for this one.
  const dispose: typeof Symbol.asyncDispose = Symbol.asyncDispose ?? Symbol.for("Symbol.asyncDispose");
  const lock: Lock = {
    key: readable(key),
    token,
    owner: readable(owner),
    get signal() {
      keeper.isHeld();
      return signal;
    },
    release,
    [dispose]: async () => void (await release()),
  };
  return {
    lock,
    setValue: (value) =>
      new Promise((resolve, reject) =>
        keeper.setValue(value, (outcome) => (outcome.ok ? resolve() : reject(outcome.error))),
      ),
  };
}
