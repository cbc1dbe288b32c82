/** Tells when some code goes on and off the stack, across its awaits, timers and callbacks. */
import { type AsyncHook, asyncHooks, promiseHooks } from "../../../client/process/modules.ts";

export class Following<Watch extends object> {
  /** That of the running code. */
  current: Watch | undefined;
  readonly open = new Set<Watch>();
  readonly #onSwitch: (from: Watch | undefined, to: Watch | undefined) => void;
  readonly #onCallback: (() => void) | undefined;
  #hook: AsyncHook | undefined;
  /** The watches of the callbacks around the running one. */
  readonly #interrupted: (Watch | undefined)[] = [];

  /** `onCallback` hears of each callback of the process that the hook has slowed. */
  constructor(onSwitch: (from: Watch | undefined, to: Watch | undefined) => void, onCallback?: () => void) {
    this.#onSwitch = onSwitch;
    this.#onCallback = onCallback;
  }

  /** Returns whether it can follow code past an `await`. Bun has no hooks for that. */
  begin(watch: Watch): boolean {
    // The hook slows all promises of the process, so it is on only while it is needed.
    if (this.open.add(watch).size === 1) (this.#hook ??= this.#newHook())?.enable();
    return this.#hook !== undefined;
  }

  end(watch: Watch): void {
    if (!this.open.delete(watch) || this.open.size > 0) return;
    this.#hook?.disable();
    this.#interrupted.length = 0;
    this.#enter(undefined);
  }

  under<R>(watch: Watch | undefined, body: () => R): R {
    const outer = this.current;
    if (outer === watch) return body();
    this.#enter(watch);
    try {
      return body();
    } finally {
      this.#enter(outer);
    }
  }

  #enter(watch: Watch | undefined): void {
    const from = this.current;
    this.current = watch !== undefined && this.open.has(watch) ? watch : undefined;
    if (from !== this.current) this.#onSwitch(from, this.current);
  }

  /** Passes a watch on to the promises, timers and callbacks that its code creates. */
  #newHook(): AsyncHook | undefined {
    if (promiseHooks() === null) return undefined;
    const hooks = asyncHooks()!;
    const watches = new WeakMap<object, Watch>();
    return hooks.createHook({
      init: (_id, _type, _trigger, resource) => {
        if (this.current !== undefined) watches.set(resource, this.current);
      },
      before: () => {
        this.#interrupted.push(this.current);
        this.#enter(watches.get(hooks.executionAsyncResource()));
        this.#onCallback?.();
      },
      after: () => this.#enter(this.#interrupted.pop()),
    });
  }
}
