/** The application's handle to a held lock. */
import { binaryString } from "../../core/bytes.ts";
import { abortError, type AbortSignalLike, onAbort, type RealAbortSignal } from "../calls/abort-signal.ts";
import type { Fence } from "../calls/options.ts";
import { onceEarlierWritesEnd } from "../calls/earlier-writes.ts";
import type { ClientDriver } from "../driver.ts";
import { LeaseKeeper, type LeaseTerms } from "./lease-keeper.ts";
import { readable } from "./locked-error.ts";

/** `AsyncDisposable` in programs whose `lib` has it; the others must compile too. */
type Disposing = SymbolConstructor extends { readonly asyncDispose: infer Key extends symbol }
  ? Record<Key, () => Promise<void>>
  : unknown;

interface Held extends Fence {
  /** The owner that others see: the given name, `#`, and a random suffix. */
  readonly owner: string;
  /**
   * Aborts when the lock is released or may be lost (the reason is then a `fenced` error, or the renewal's
   * refusal). Reading this property checks the clock, so `lock.signal.throwIfAborted()` is correct even right
   * after a pause.
   */
  readonly signal: RealAbortSignal;
  /**
   * Releases the lock; never rejects. Resolves to true if it was held until now. False means that it was
   * already lost, or that the cluster did not answer; the client then keeps trying, and a further
   * call waits for another attempt.
   */
  release(): Promise<boolean>;
}

/**
 * A held lock. Renewed in the background until released, which `await using` and closing the client also do.
 */
export type Lock = Held & Disposing;

export interface Grant {
  readonly lock: Lock;
  setValue(value: Uint8Array): Promise<void>;
}

/** Each client's keys whose release waits for batched writes. A later claim must not overtake it. */
const releasingOf = /* @__PURE__ */ new WeakMap<ClientDriver, Set<string>>();

/** `signal` ends the wait, and nothing afterwards. */
export function obtain(driver: ClientDriver, terms: LeaseTerms, signal?: AbortSignalLike): Promise<Grant> {
  const send = (): Promise<Grant> => claim(driver, terms, signal);
  return releasingOf.get(driver)?.has(binaryString(terms.key)) === true ? onceEarlierWritesEnd(send) : send();
}

function claim(driver: ClientDriver, terms: LeaseTerms, signal?: AbortSignalLike): Promise<Grant> {
  if (signal?.aborted === true) return Promise.reject(abortError(signal));
  return new Promise((resolve, reject) => {
    const over = new AbortController();
    const unlisten = onAbort(signal, () => keeper.cancel(abortError(signal!)));
    const keeper = new LeaseKeeper(driver, terms, {
      onGranted(token) {
        unlisten();
        resolve(grantOf(driver, keeper, terms, token, over.signal));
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

function grantOf(
  driver: ClientDriver,
  keeper: LeaseKeeper,
  { key, owner }: LeaseTerms,
  token: number,
  signal: AbortSignal,
): Grant {
  let released: Promise<boolean> | undefined;
  const releaseNow = (): Promise<boolean> =>
    (released ??= new Promise<boolean>((resolve) => keeper.release(resolve)).then((isConfirmed) => {
      if (!isConfirmed) released = undefined;
      return isConfirmed;
    }));
  // Also if the earlier writes fail: the object then loses its transient fields, and nobody could release the lock.
  const release = (): Promise<boolean> => {
    const releasing = releasingOf.get(driver) ?? new Set<string>();
    releasingOf.set(driver, releasing.add(binaryString(key)));
    return onceEarlierWritesEnd(() => {
      releasing.delete(binaryString(key));
      return releaseNow();
    });
  };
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
      new Promise<void>((resolve, reject) =>
        keeper.setValue(value, (outcome) => (outcome.ok ? resolve() : reject(outcome.error))),
      ),
  };
}
