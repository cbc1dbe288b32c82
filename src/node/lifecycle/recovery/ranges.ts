/**
 * Recovers a keyspace whose keys move. Its catalog and shards may be from different stages of a move
 * (src/data/shard/ranges/SPEC.md). The new layout follows the data: each key goes to the shard with its
 * latest copy, the others drop theirs, and the move ends.
 */
import { type KeyRange, type Layout, shardAt } from "../../../core/placement/layout.ts";
import { leftToMove } from "../../../core/placement/resharding.ts";
import { ALL_SLOTS, firstSlotsOf, slotNamed } from "../../../core/placement/slots.ts";
import {
  includes,
  intersection,
  isEmpty,
  joined,
  type Span,
  spanOfKeyspace,
  without,
} from "../../../core/placement/spans.ts";
import { textOfKey } from "../../../data/engine/failures.ts";
import { elementCount, elementSpace, isCollection } from "../../../data/engine/records/header.ts";
import { NO_KEYS, Ownership } from "../../../data/engine/state/ownership.ts";
import { type CallWord, internalCallOf } from "../../../data/shard/internal-call.ts";
import type { RangedKeyspace } from "../../catalog/ranges.ts";
import { type Problem, warning } from "../../report/diagnosis.ts";
import type { OrderedShard } from "./ordered.ts";

export async function settleRanges(
  { name, layout, shards: wanted }: RangedKeyspace,
  shards: readonly OrderedShard[],
): Promise<{ readonly layout: Layout; readonly problems: readonly Problem[] }> {
  const { bySlot = false } = layout;
  const whole = bySlot ? ALL_SLOTS : spanOfKeyspace(name);
  const claims = shards.map((shard, number) => {
    const claim = shard.state().ownership ?? new Ownership();
    // By range, all keys begin in the first shard.
    const first = bySlot ? firstSlotsOf(number, layout.homes!) : number === 0 ? whole : NO_KEYS;
    claim.owned ??= shard.sources.length > 0 && !isEmpty(first) ? [first] : [];
    return claim;
  });
  const former = new Map(layout.ranges.map((range) => [range.from, range]));
  const edges = claims
    .flatMap(({ owned, slice }) => [...owned!, slice])
    .flatMap(({ from, to }) => [from, to]);
  const cuts = [...new Set([...former.keys(), ...edges])].filter((key) => includes(whole, key)).sort();

  const ranges: KeyRange[] = [];
  const owned: Span[][] = shards.map(() => []);
  let orphaned: Span[] = [];
  for (const [at, from] of cuts.entries()) {
    const span = { from, to: cuts[at + 1] ?? whole.to };
    const shard = holderOf(claims, from) ?? shardAt(layout, from);
    owned[shard] = joined(owned[shard]!, span);
    if (!claims[shard]!.ownsPlace(from)) orphaned = joined(orphaned, span);
    if (former.has(from) || ranges.at(-1)?.shard !== shard) ranges.push({ ...former.get(from), from, shard });
  }

  const step = Math.max(layout.step, ...claims.map((claim) => claim.step)) + 1;
  for (const [number, shard] of shards.entries()) {
    const { phase, slice } = claims[number]!;
    const foreign = owned[number]!.reduce<Span[]>((rest, span) => without(rest, span), [whole]);
    const halves = phase === "receiving" ? await halfCopied(shard, claims[number]!) : [];
    const had = [...claims[number]!.owned!, ...(phase === "idle" ? [] : [slice])];
    // Finding keys by slot takes a pass over the shard, so only slots that it may have are purged.
    const stale = bySlot ? foreign.filter((span) => had.some((own) => overlap(span, own))) : foreign;
    if (bySlot) await indexSlots(shard, step, stale.length + halves.length > 0);
    for (const span of [...stale, ...halves]) await purge(shard, step, span);
    if (bySlot) await run(shard, ".slot-unindex", step + 1);
    own(shard, { step, owned: owned[number]!, slice: NO_KEYS, bySlot });
  }

  const keysText = ({ from, to }: Span): string =>
    bySlot
      ? `Keys of ${name} in the slots ${slotNamed(from)} to ${slotNamed(to) - 1}`
      : `Keys from ${textOfKey(from)} to ${to === whole.to ? `the end of ${name}` : textOfKey(to)}`;
  const problems = orphaned.map(({ from, to }) =>
    warning(
      "range-incomplete",
      `${keysText({ from, to })} may be missing, old ones too: no surviving copy owned them`,
      "They were moving between shards, or their shard is lost. Compare them with a backup.",
    ),
  );
  if (layout.move !== null && layout.resharding === undefined)
    problems.push(
      warning(
        "range-move",
        `A range of ${name} was moving, and stays as far as it got`,
        "See `kvorum range list` afterwards.",
      ),
    );
  if (layout.flushes.length > 0)
    problems.push(
      warning(
        "range-flush",
        `A flush of ${name} was under way, and is not completed`,
        "Flush it again afterwards.",
      ),
    );
  const arrivals = shards.map(() => 0);
  const settled = { ...layout, ranges, step: step + 1, move: null, flushes: [], arrivals };
  // Resharding goes on from where the data is, also if the catalog says that it has ended.
  const total = leftToMove(settled, wanted);
  const resharding = layout.resharding ?? (total > 0 ? { from: wanted, total } : undefined);
  return { layout: { ...settled, ...(resharding && { resharding }) }, problems };
}

/**
 * Picks the shard that serves the key, else one that has yet to delete it, else one that has begun to receive
 * it. Ties go to the latest.
 */
function holderOf(claims: readonly Ownership[], place: string): number | undefined {
  const rank = (claim: Ownership): number =>
    claim.ownsPlace(place) ? 2 : Number(claim.phase === "released");
  const isInTransit = ({ phase, slice }: Ownership): boolean => phase !== "idle" && includes(slice, place);
  const [best] = claims
    .filter((claim) => claim.ownsPlace(place) || isInTransit(claim))
    // Within one step, the target's adoption comes after the source's freeze.
    .sort((a, b) => rank(b) - rank(a) || b.step - a.step || Number(isInTransit(a)) - Number(isInTransit(b)));
  return best && claims.indexOf(best);
}

/** Collections of which not all records have arrived. */
async function halfCopied(shard: OrderedShard, claim: Ownership): Promise<Span[]> {
  const found: Span[] = [];
  const keys = claim.bySlot ? { from: "" } : claim.slice;
  for await (const headers of shard.offline.pages({ space: shard.state().keySpace, ...keys })) {
    for (const { id, value } of headers) {
      if (!isCollection(value) || !claim.isInTransit(id)) continue;
      let count = 0;
      for await (const page of shard.offline.pages({ space: elementSpace(value), from: "" }))
        count += page.length;
      const from = claim.bySlot ? claim.placeOf(id) + id : id;
      if (count < elementCount(value)) found.push({ from, to: `${from}\0` });
    }
  }
  return found;
}

const own = (shard: OrderedShard, fields: Partial<Ownership>): void =>
  shard.edit((state) => {
    const { bySlot = false, index = null, tracking = null, staging = null } = state.ownership ?? {};
    state.ownership = Object.assign(new Ownership(), { bySlot, index, tracking, staging }, fields);
  });

const overlap = (a: Span, b: Span): boolean => !isEmpty(intersection(a, b));

/** Repeats a command while it answers that something is left. */
async function run(shard: OrderedShard, name: string, ...words: readonly CallWord[]): Promise<void> {
  const call = internalCallOf(name, words);
  for (let isLeft = true; isLeft;) isLeft = (await shard.perform({ kind: "command", ...call })) === 1;
}

async function indexSlots(shard: OrderedShard, step: number, isNeeded: boolean): Promise<void> {
  own(shard, { bySlot: true, owned: [] });
  // Slot 0 never moves, so this begins a new index. It has no packs, and single keys can be purged by it.
  if (isNeeded) await run(shard, ".slot-index", step, ALL_SLOTS.from);
}

async function purge(shard: OrderedShard, step: number, slice: Span): Promise<void> {
  own(shard, { step, slice, phase: "released" });
  await run(shard, ".range-purge", step);
}
