/**
 * Recovers a range-placed keyspace, whose catalog and shards may be from different stages of a move
 * (src/data/shard/ranges/SPEC.md). The new layout follows the data: each key goes to the shard with its
 * latest copy, the others drop theirs, and the move ends.
 */
import { binaryBytes } from "../../core/bytes.ts";
import { textOfKey } from "../../data/engine/failures.ts";
import { elementCount, elementSpace, isCollection } from "../../data/engine/header.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import { NO_KEYS, Ownership } from "../../data/engine/ownership.ts";
import type { RangedKeyspace } from "../catalog/ranges.ts";
import { type Problem, warning } from "../report/diagnosis.ts";
import { type KeyRange, type Layout, shardAt } from "../../core/placement/layout.ts";
import { includes, joined, type Span, spanOfKeyspace, without } from "../../core/placement/spans.ts";
import type { OrderedShard } from "./ordered.ts";

export async function settleRanges(
  { name, layout }: RangedKeyspace,
  shards: readonly OrderedShard[],
): Promise<{ readonly layout: Layout; readonly problems: readonly Problem[] }> {
  const whole = spanOfKeyspace(name);
  const claims = shards.map((shard, number) => {
    const claim = shard.state().ownership ?? new Ownership();
    // All keys begin in the first shard.
    claim.owned ??= number === 0 && shard.sources.length > 0 ? [whole] : [];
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
    if (!claims[shard]!.owns(from)) orphaned = joined(orphaned, span);
    if (former.has(from) || ranges.at(-1)?.shard !== shard) ranges.push({ ...former.get(from), from, shard });
  }

  const step = Math.max(layout.step, ...claims.map((claim) => claim.step)) + 1;
  for (const [number, shard] of shards.entries()) {
    const { phase, slice } = claims[number]!;
    const foreign = owned[number]!.reduce<Span[]>((rest, span) => without(rest, span), [whole]);
    const halves = phase === "receiving" ? await halfCopied(shard, slice) : [];
    for (const span of [...foreign, ...halves]) await purge(shard, step, span);
    own(shard, { step, owned: owned[number]!, slice: NO_KEYS });
  }

  const problems = orphaned.map(({ from, to }) =>
    warning(
      "range-incomplete",
      `Keys from ${textOfKey(from)} to ${to === whole.to ? `the end of ${name}` : textOfKey(to)} may be missing, old ones too: no surviving copy owned them`,
      "They were moving between shards, or their shard is lost. Compare them with a backup.",
    ),
  );
  if (layout.move !== null)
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
  return {
    layout: { ...layout, ranges, step: step + 1, move: null, flushes: [], arrivals: shards.map(() => 0) },
    problems,
  };
}

/**
 * Picks the shard that serves the key, else one that has yet to delete it, else one that has begun to receive
 * it. Ties go to the latest.
 */
function holderOf(claims: readonly Ownership[], key: string): number | undefined {
  const rank = (claim: Ownership): number => (claim.owns(key) ? 2 : Number(claim.phase === "released"));
  const [best] = claims
    .filter((claim) => claim.owns(key) || claim.isInTransit(key))
    // Within one step, the target's adoption comes after the source's freeze.
    .sort(
      (a, b) =>
        rank(b) - rank(a) || b.step - a.step || Number(a.isInTransit(key)) - Number(b.isInTransit(key)),
    );
  return best && claims.indexOf(best);
}

/** Collections of which not all records have arrived. */
async function halfCopied(shard: OrderedShard, slice: Span): Promise<Span[]> {
  const found: Span[] = [];
  for await (const headers of shard.offline.pages({ space: shard.state().keySpace, ...slice })) {
    for (const { id, value } of headers) {
      if (!isCollection(value)) continue;
      let count = 0;
      for await (const page of shard.offline.pages({ space: elementSpace(value), from: "" }))
        count += page.length;
      if (count < elementCount(value)) found.push({ from: id, to: `${id}\0` });
    }
  }
  return found;
}

const own = (shard: OrderedShard, fields: Partial<Ownership>): void =>
  shard.edit((state) => {
    state.ownership = Object.assign(new Ownership(), fields);
  });

async function purge(shard: OrderedShard, step: number, slice: Span): Promise<void> {
  own(shard, { step, slice, phase: "released" });
  const call = internalCall(".range-purge", binaryBytes(String(step)));
  for (let isLeft = true; isLeft;) isLeft = (await shard.perform({ kind: "command", ...call })) === 1;
}
