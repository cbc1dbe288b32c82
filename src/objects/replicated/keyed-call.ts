import type { Identity } from "../../api/objects/effects.ts";
import type { Outcome } from "./errors.ts";

/**
 * Makes a call with an idempotency key. Copies of every release have to agree on which calls run, so the log keeps all
 * outcomes. A call that finds a passing error therefore goes on to the next key of a series that all callers share.
 */
export async function withKey<Answer extends { readonly outcome: Outcome }>(
  key: string,
  call: (identity: Identity) => Promise<Answer>,
): Promise<Answer> {
  for (let retry = 0; ; retry++) {
    const answer = await call(["key", retry === 0 ? key : `${key}\0${retry}`, 1, 0, 0]);
    const { outcome } = answer;
    if (typeof outcome === "string" || outcome.stored !== true || outcome.mayPass !== true) return answer;
  }
}
