/**
 * Reads from any replica through the typed client. For `sequential` reads it carries the last index it has
 * seen from node to node, which gives read-your-writes and monotonic reads; `stale` reads have a staleness
 * bound. Counters serve as their own versions.
 */
import type { Reply } from "../../core/reply.ts";
import { checkBoundedStaleness } from "../checkers/consistency/bounded-staleness.ts";
import { checkLinearizability } from "../checkers/consistency/linearizability.ts";
import { checkSessionGuarantees } from "../checkers/consistency/sessions.ts";
import { MODELS } from "../checkers/consistency/object-kinds.ts";
import { checkNoFalseErrors } from "../checkers/no-false-errors.ts";
import type { Operation } from "../history/event.ts";
import { increment, numberOf, readCounter } from "./counters.ts";
import { type MakeWorkload, numberedKeys, pick } from "../operations/workload.ts";

/** The staleness bound that reads request, and the slack for the largest clock error that faults cause. */
const MAX_STALENESS_MS = 300;
const CLOCKS = 1.1;

export const staleReads: MakeWorkload = (prefix) => {
  const keys = numberedKeys(prefix, 3);
  return {
    name: "stale-reads",
    model: null,
    keys,
    pause: 15,
    plan(random) {
      const key = pick(random, keys);
      const kind = random.next();
      const read = {
        ...readCounter(key),
        repetition: "read",
        version: (replies: readonly Reply[]) => numberOf(replies[0]),
      } as const;
      if (kind < 0.25) {
        return { ...read, f: "stale-read", consistency: "stale", maxStaleness: MAX_STALENESS_MS };
      }
      return kind < 0.6
        ? { ...read, consistency: "sequential" }
        : { ...increment(key, 1), repetition: "exactly-once", version: (replies) => replies[0] as number };
    },
    lastRead: readCounter,
    verdicts: (operations) => {
      // The typed client's reads are stale; the final reads through each node are not.
      const isFresh = ({ f, node }: Operation): boolean =>
        f !== "stale-read" && (f !== "read" || node !== undefined);
      return [
        checkNoFalseErrors(operations),
        checkSessionGuarantees(operations.filter(({ f }) => f !== "stale-read")),
        checkBoundedStaleness(
          operations.filter(({ f }) => f !== "read"),
          "stale-read",
          MAX_STALENESS_MS * CLOCKS,
        ),
        checkLinearizability(operations.filter(isFresh), MODELS.counter),
      ];
    },
  };
};
