/** Recovers the replies that snapshots of release 0.3.0 leave out (README.md). */
import {
  decodeEffectsEntry,
  type Effects,
  isCount,
  isOutcome,
  isTag,
  parseArray,
} from "../../../../api/objects/effects.ts";
import { decodeEntry, type Entry } from "../../../../api/objects/entry.ts";
import { SUMMARY_FIELD, summaryOf } from "../../../../api/objects/replicated.ts";
import { BEGINNING, type LinkedEntry, precedes, timeOf } from "../../../../api/types/stream/linked.ts";
import { stepIn } from "../run.ts";
import { identified, Replies } from "../../storage/replies.ts";
import { type Extras, extrasOf, type LogStore, type Page } from "../../storage/store.ts";
import { Writers } from "../../storage/writers.ts";

/** What is left of a stream after `id`. */
async function* entriesSince(store: LogStore, key: Uint8Array, id: string): AsyncGenerator<LinkedEntry> {
  for (let page: Page | null = null; page?.isLast !== true;) {
    page = await store.page(key, `(${page?.entries.at(-1)!.id ?? id}`);
    yield* page.entries;
  }
}

/** Makes up for the trimmed entries between two ids. */
async function bridge(store: LogStore, replies: Replies, after: string, before: string): Promise<void> {
  replies.doubtUpTo(timeOf(before));
  // Each receipt names the entry of its call as `previous`.
  for await (const { previous: id, value } of entriesSince(store, store.oldKeys[1], BEGINNING)) {
    if (id === null || !precedes(after, id) || !precedes(id, before)) continue;
    const [tag, fingerprint, outcome = null] = parseArray(value!);
    if (isTag(tag) && isCount(fingerprint) && isOutcome(outcome))
      replies.add({ identity: tag[0], fingerprint }, outcome, timeOf(id));
  }
}

/**
 * For a snapshot of that release, which ends with the entry `last`: takes the replies that were stored before
 * it, and adds those of the log since then.
 */
export async function recoverExtras(store: LogStore, last: string): Promise<Extras> {
  const fields = await store.fields(store.oldKeys[0]);
  const extras = extrasOf(fields);
  const stored = extras && { ...summaryOf(fields.get(SUMMARY_FIELD) ?? new Uint8Array()), extras };
  const isUsable = stored !== null && !precedes(last, stored.entry);
  const from = isUsable ? stored.entry : BEGINNING;
  let replies = new Replies(isUsable ? stored.extras.replies : []);
  let version = isUsable ? stored.version : 0;
  const writers = new Writers();
  const tagged = new Map<string, { readonly entry: Entry; effects: Effects | undefined }>();
  let before = from;
  for await (const { id, previous, value } of entriesSince(store, store.log, from)) {
    // That release leaves the replies behind when it deletes an object.
    if (previous === BEGINNING) [replies, version] = [new Replies(), 0];
    else if (previous !== null && previous !== before) await bridge(store, replies, before, id);
    before = id;
    const entry = value && decodeEntry(value);
    if (entry?.kind === "calls") version = Math.max(version, entry.version);
    const hasRun = entry?.version === version && entry.calls.length > 0 && writers.admit(entry);
    if (hasRun && entry.tags && !precedes(last, id)) tagged.set(id, { entry, effects: entry.effects });
    if (entry !== null || value === null) continue;
    // Effects are stored again only if the earlier ones did not count.
    for (const [of, effects] of decodeEffectsEntry(value)?.effects ?? [])
      if (tagged.has(of)) tagged.get(of)!.effects = effects;
  }
  for (const [id, { entry, effects }] of tagged)
    for (let at = 0; 2 * at < entry.calls.length; at++) {
      const tag = entry.tags![at];
      const step = effects?.[at + 2] === undefined ? null : stepIn(effects, at);
      if (!tag || step?.isSkipped === true) continue;
      const known = identified(tag[0], entry.calls[2 * at]!, entry.calls[2 * at + 1]!);
      if (replies.find(known, timeOf(id)) === undefined)
        replies.add(known, step?.outcome ?? null, timeOf(id));
    }
  return { replies: replies.stored() };
}
