/** Checkpoints of a relay's durable state; the inverse of recovery.ts. */

import type { RelayRecord } from "./messages.ts";
import type { Relay } from "./relay.ts";

/** Records that, replayed alone, rebuild the durable state of a relay. */
export function checkpointOf({
  term,
  log,
  history,
  isVoid,
  incoming,
  questions,
}: Relay): readonly RelayRecord[] {
  const { startIndex: index, entries } = log;
  const records: RelayRecord[] = [
    { type: "term", term },
    { type: "log-start", index, runs: history.upTo(index), isVoid },
  ];
  if (entries.length > 0) records.push({ type: "entries", start: index + 1, entries: [...entries] });
  if (incoming?.installing === true && !isVoid) {
    records.push({ type: "installing", index: incoming.snapshot.index, runs: incoming.runs });
  }
  if (questions.life > 0) records.push({ type: "life", life: questions.life });
  return records;
}
