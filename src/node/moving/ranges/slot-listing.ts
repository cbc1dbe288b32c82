/**
 * Lists the keys of a keyspace whose slots move. Each of its first shards goes on listing the slots that it
 * began with, in byte order, wherever they are now. So a cursor means the same before, during and after.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import { slotSpansOf } from "../../../core/placement/layout.ts";
import { firstSlotsOf, slotNameOf } from "../../../core/placement/slots.ts";
import { includes, intersection, isEmpty, type Span, without } from "../../../core/placement/spans.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { CommandCall } from "../../../data/engine/contract.ts";
import { NOT_HERE } from "../../../data/engine/state/ownership.ts";
import { internalCallOf } from "../../../data/shard/internal-call.ts";
import type { SlotPage } from "../../../data/shard/ranges/slots.ts";
import type { RangedKeyspace } from "../../catalog/ranges.ts";
import { onEach } from "../../calls/on-each.ts";

export interface Listing {
  /** The shard that was asked. */
  readonly shard: number;
  readonly from: Uint8Array;
  readonly count: number;
  readonly pattern: Uint8Array;
  readonly type: string;
}

type Ask = (group: GroupId, call: CommandCall, done: (reply: Reply) => void) => void;

/** One page, as `.scan` answers it. `wrong-shard` if some of the slots were at none of the shards asked. */
export function listSlots(
  { groups, layout }: RangedKeyspace,
  { shard: home, from, count, pattern, type }: Listing,
  ask: Ask,
  done: (reply: Reply) => void,
): void {
  const { homes, move } = layout;
  const wanted = firstSlotsOf(home, homes!);
  if (isEmpty(wanted)) return done([null, []]);
  const spans = [...slotSpansOf(layout), ...(move === null ? [] : [{ ...move, shard: move.target }])];
  const asked = [
    ...new Set(spans.filter((span) => !isEmpty(intersection(span, wanted))).map(({ shard }) => shard)),
  ];
  const call = internalCallOf(".slot-scan", [from, Math.ceil(count / asked.length), pattern, type]);
  return onEach(
    asked,
    (shard, next) => ask(groups[shard]!, call, next),
    (replies) => {
      const failure = replies.find((reply) => reply instanceof Failure);
      if (failure !== undefined) return done(failure);
      const pages = replies as readonly SlotPage[];
      const unread = pages
        .flatMap(([, , owned], i) => (owned === null ? firstSlotsOf(asked[i]!, homes!) : spansOf(owned)))
        .filter((span) => !isEmpty(span))
        .reduce<Span[]>((rest, span) => without(rest, span), [wanted]);
      return done(unread.length > 0 ? NOT_HERE : merged(pages, wanted, count));
    },
  );
}

const spansOf = (edges: readonly Uint8Array[]): Span[] =>
  edges.flatMap((edge, i) =>
    i % 2 === 0 ? { from: binaryString(edge), to: binaryString(edges[i + 1]!) } : [],
  );

/** The keys up to where all shards have been read. One that moved between two reads may be in both pages. */
function merged(pages: readonly SlotPage[], slots: Span, count: number): Reply {
  const [end] = pages.flatMap(([next]) => (next === null ? [] : binaryString(next))).sort();
  const keys = [...new Set(pages.flatMap(([, found]) => found.map((key) => binaryString(key))))]
    .filter((key) => (end === undefined || key < end) && includes(slots, slotNameOf(key)))
    .sort();
  const next = keys[count] ?? end;
  return [next === undefined ? null : binaryBytes(next), keys.slice(0, count).map((key) => binaryBytes(key))];
}
