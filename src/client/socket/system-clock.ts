/** The client's clock outside tests and the simulator, in Node.js and in web pages. */
import type { ClientRuntime } from "../driver.ts";

/** `setTimeout` fires at once when it is given more than this, so longer delays are waited for in pieces. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;

export const systemClock: ClientRuntime["clock"] = {
  now: () => performance.now(),
  wall: () => Date.now(),
  // Web pages have no `setImmediate`.
  defer: (task) => void (globalThis.setImmediate === undefined ? setTimeout(task, 0) : setImmediate(task)),
  setTimer(delay, fire) {
    let timeout: ReturnType<typeof setTimeout>;
    const arm = (left: number): void => {
      timeout =
        left <= MAX_TIMEOUT_MS
          ? setTimeout(fire, Math.ceil(left))
          : setTimeout(() => arm(left - MAX_TIMEOUT_MS), MAX_TIMEOUT_MS);
    };
    arm(Math.max(0, delay));
    return { cancel: () => clearTimeout(timeout) };
  },
};
