/** The state of a replicated object without its class: its snapshot, and the effects in its log (its SPEC.md, E1). */
import { decodeEffectsEntry, type Effects } from "../../../../api/objects/effects.ts";
import { decodeEntry, type Entry } from "../../../../api/objects/entry.ts";
import { BEGINNING, type LinkedEntry, timeOf } from "../../../../api/types/stream/linked.ts";
import { check } from "../../../../data/commands/rdb/input.ts";
import { hasOnlyDigests, patchOf, stepIn } from "../../../../objects/replicated/replica/run.ts";
import { identified, Replies } from "../../../../objects/replicated/storage/replies.ts";
import type { Snapshot } from "../../../../objects/replicated/storage/store.ts";
import { Writers } from "../../../../objects/replicated/storage/writers.ts";
import { loadState, type ReadObject } from "./values.ts";

const NEEDS_CLASS = "only its class can tell what its last calls did";

/** `log` follows the snapshot. Calls without effects are left out, since no copy has shown or acknowledged them. */
export function readReplicated(
  name: string,
  snapshot: Snapshot | null,
  log: readonly LinkedEntry[],
): (ReadObject & { readonly inbox: string }) | null {
  let state = snapshot && loadState(name, true, snapshot.state);
  let calls = snapshot?.calls ?? 0;
  const replies = new Replies(snapshot?.extras?.replies);
  for (const [id, { entry, runs }] of callsIn(snapshot, log)) {
    const [base, count] = [`${calls} ${state?.graph.digest ?? ""}`, entry.calls.length / 2];
    const effects = runs.find((run) => run[0] === base && run.length === 2 + count);
    if (effects === undefined) {
      // Copies of 0.3.0 store no effects.
      check(!log.some(({ value }) => value && decodeEntry(value)?.isOld), NEEDS_CLASS);
      break;
    }
    check(!hasOnlyDigests(effects), NEEDS_CLASS);
    // The step before the first creates or migrates the state.
    for (let at = -1; at < count; at++) {
      const [{ change, outcome, isSkipped }, tag] = [stepIn(effects, at), entry.tags?.[at]];
      if (change?.[0] === "{") state = loadState(name, true, change);
      else if (change !== null) state!.graph.applyPatch(patchOf(change, state!.graph.digest));
      if (tag && !isSkipped)
        replies.add(identified(tag[0], entry.calls[2 * at]!, entry.calls[2 * at + 1]!), outcome, timeOf(id));
    }
    calls += count;
  }
  const receipts = replies
    .stored()
    .filter(([kind, , all]) => (kind === "message" || kind === "visit") && all.length > 0);
  const joins = receipts.find(([kind]) => kind === "visit")?.[2].map(([origin]) => ({ origin })) ?? [];
  const ofMessages = replies
    .stored()
    .find(([kind, horizon, all]) => kind === "message" && (horizon > 0 || all.length > 0));
  return (
    state && { ...state, members: { receipts }, joins, inbox: ofMessages ? JSON.stringify(ofMessages) : "" }
  );
}

/** The entries that copies take, by id, each with the effects that the log has for it. */
function callsIn(snapshot: Snapshot | null, log: readonly LinkedEntry[]) {
  const taken = new Map<string, { readonly entry: Entry; readonly runs: Effects[] }>();
  const writers = new Writers(snapshot?.writers);
  let version = snapshot?.version ?? 0;
  for (const [at, { id, previous, value }] of log.entries()) {
    check(
      value !== null && previous === (log[at - 1]?.id ?? snapshot?.entry ?? BEGINNING),
      "its log was edited",
    );
    const entry = decodeEntry(value);
    if (entry === null)
      for (const [of, effects] of decodeEffectsEntry(value)?.effects ?? []) taken.get(of)?.runs.push(effects);
    if (entry?.kind !== "calls" || entry.version < version) continue;
    if (entry.calls.length === 0 ? entry.version > version : writers.admit(entry))
      taken.set(id, { entry, runs: entry.effects === undefined ? [] : [entry.effects] });
    version = entry.version;
  }
  return taken;
}
