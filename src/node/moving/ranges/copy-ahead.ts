/** Copies a slice's large collections while they take writes (src/data/shard/ranges/SPEC.md, "Copying ahead"). */
import type { KeyspaceSpec } from "../../../api/keyspaces.ts";
import { binaryString } from "../../../core/bytes.ts";
import type { GroupId } from "../../../core/ids.ts";
import { END, partsOf } from "../../../data/engine/state/ahead.ts";
import type { PageAhead } from "../../../data/shard/ranges/ahead.ts";
import type { NodeContext } from "../../context.ts";
import { askUntilAnswered, type BackgroundTask, paced } from "./background-task.ts";
import type { SizedKey } from "./measure.ts";

interface Transfer {
  readonly step: number;
  readonly source: GroupId;
  readonly target: GroupId;
  readonly bytes: number;
}

/** A read may show a write that a failover then undoes. */
export const mayLoseWrites = ({ ack, answer }: KeyspaceSpec): boolean =>
  ack !== undefined || answer !== undefined;

const LARGE_BYTES = 1024 * 1024;

/** Tells the collections that are copied ahead. Null: the keyspace cannot do that. */
export function largeCollectionsOf(
  { options }: Pick<NodeContext, "options">,
  keyspace: KeyspaceSpec,
): ((key: SizedKey) => boolean) | null {
  if (keyspace.placement !== "spread" || mayLoseWrites(keyspace)) return null;
  return ({ records, bytes }) =>
    records > options.placement.copyAheadRecords || (records > 0 && bytes > LARGE_BYTES);
}

/**
 * Copies in rounds, until one was short or no shorter than the one before, so that little is left for the freeze.
 * False: it has stopped because `mustStop` said so.
 */
export function* copyAhead(
  transfer: Transfer,
  keys: readonly string[],
  mustStop: () => boolean,
): BackgroundTask<boolean> {
  const { source, step } = transfer;
  const [isTracked] = yield* askUntilAnswered<number>(source, ".slot-track", step, 0, ...keys);
  let position = isTracked === 1 ? yield* stage(transfer) : null;
  for (let pages = 0, before = Infinity; position !== null && position !== END;) {
    if (mustStop()) return false;
    const next = yield* paced(copyPage(transfer, position));
    if (next !== 0) {
      position = next;
      pages++;
    } else if (before !== Infinity && (pages <= 1 || pages >= before)) break;
    else {
      yield* askUntilAnswered(source, ".slot-track", step, partsOf(position)[0]);
      [pages, before] = [0, pages];
    }
  }
  return true;
}

/** Copies the last changes, once the slice is frozen. Whatever stays incomplete is copied with the slice. */
export function* completeCopies(transfer: Transfer): BackgroundTask {
  let position: string | 0 | null = yield* stage(transfer);
  while (typeof position === "string" && position !== END) position = yield* copyPage(transfer, position);
}

/** Returns the target's position afterwards, or else what the source has answered instead of a page. */
function* copyPage(transfer: Transfer, position: string): BackgroundTask<string | 0 | null> {
  const { source, step, bytes } = transfer;
  const [page] = yield* askUntilAnswered<PageAhead>(source, ".slot-ahead", step, bytes, position);
  return page === null || page === 0 ? page : yield* stage(transfer, [position, page[1], page[0]]);
}

/** Without a page, this only asks for the target's position. */
function* stage(
  { target, step }: Transfer,
  page: readonly (string | Uint8Array)[] = ["", "", ""],
): BackgroundTask<string | null> {
  const [position] = yield* askUntilAnswered<Uint8Array | null>(target, ".slot-stage", step, ...page);
  return position && binaryString(position);
}
