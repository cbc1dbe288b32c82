/** A relay's observable status and its local invariants. */
import { invariant } from "../../core/assert.ts";
import type { Members } from "../../core/ordered.ts";
import type { View } from "../../core/views.ts";
import { checkLog } from "../ordered/replica.ts";
import type { Relay } from "./relay.ts";

export function membersOf(view: View | null): Members {
  return {
    voters: [...(view?.members ?? [])].sort((a, b) => a - b),
    outgoing: [],
    learners: [...(view?.learners ?? [])].sort((a, b) => a - b),
  };
}

/** Invariants of the log and of what is known of it. */
export function checkRelay(r: Relay): void {
  checkLog(r);
  const { log, history } = r;
  invariant(
    history.lastIndex === log.lastIndex && history.lastTerm === log.lastTerm,
    "H1: the history does not end as the log does",
  );
  invariant(!r.isVoid || log.lastIndex === 0, "H2: a log without a state");
}
