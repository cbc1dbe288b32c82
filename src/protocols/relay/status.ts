/** A relay's local invariants. */
import { invariant } from "../../core/assert.ts";
import { checkLog } from "../ordered/replica.ts";
import type { Relay } from "./relay.ts";

/** Invariants of the log and its term history. */
export function checkRelay(r: Relay): void {
  checkLog(r);
  const { log, history } = r;
  invariant(
    history.lastIndex === log.lastIndex && history.lastTerm === log.lastTerm,
    "H1: the history does not end as the log does",
  );
  invariant(!r.isVoid || log.lastIndex === 0, "H2: a log without a state");
}
