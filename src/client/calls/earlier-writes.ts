import { KvorumError } from "../../core/errors.ts";
import { contexts, type PendingWrites } from "../process/contexts.ts";

/**
 * Sends a request of the user's code. In a served method, it may first have to wait for a commit, as with
 * `batchWrites`. Upkeep, such as the renewal of a lease, must not wait, so the driver cannot do this for all requests.
 */
export function afterEarlierWrites<R>(
  send: () => Promise<R>,
  writes: PendingWrites | undefined = contexts.earlierWrites?.(),
): Promise<R> {
  if (writes === undefined) return send();
  return new Promise((resolve, reject) =>
    writes((areCommitted) => {
      if (areCommitted) resolve(send());
      else
        reject(
          new KvorumError("aborted", "The object whose method makes this request has to be loaded again."),
        );
    }),
  );
}

/** Like `afterEarlierWrites`, but also sends the request if those writes fail. */
export function onceEarlierWritesEnd<R>(send: () => Promise<R>): Promise<R> {
  const writes = contexts.earlierWrites?.();
  return writes === undefined ? send() : new Promise((resolve) => writes(() => resolve(send())));
}
