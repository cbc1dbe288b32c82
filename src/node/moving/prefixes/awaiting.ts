/**
 * Asks the catalog to create or drop a keyspace, or to take keys over, and waits for the end of the
 * hand-over.
 */
import { blockingHandover, handoverOf, type HandoverRequest } from "../../catalog/handovers.ts";
import type { CatalogResult } from "../../catalog/refusal.ts";
import type { ReadCatalog } from "../../catalog/state.ts";
import type { NodeContext } from "../../context.ts";

export type Context = NodeContext & { readonly readCatalog: ReadCatalog };

const FIRST_POLL_MS = 1;
const LAST_POLL_MS = 50;
/** After waiting this long, a node checks that it still receives catalog updates. */
const CHECK_MS = 5000;
/** How long an answer waits for the shards of `default` to learn the outcome: one of them may be down. */
const SETTLE_MS = 1000;

const LOST_TRACK: CatalogResult = {
  ok: false,
  code: "unknown",
  message: "This node has lost track of the change, which goes on without it (kvorum keyspace list).",
};

/** A request that meets another hand-over of the same prefix waits for it to end, and is decided then. */
export function requestHandover(
  node: Context,
  request: HandoverRequest,
  done: (result: CatalogResult) => void,
): void {
  const name = request.type === "keyspace-create" ? request.spec.name : request.name;
  node.change(request, (result) => {
    if (result.ok && result.handover !== undefined)
      awaitOutcome(node, request, name, result.handover, result.detail, done);
    else if (!result.ok && result.code === "config-change-pending" && result.handover !== undefined) {
      const other = result.handover;
      const isOver = (): boolean => {
        const { catalog } = node.table();
        return catalog.version >= other && blockingHandover(catalog, name) === null;
      };
      until(node, isOver, (came) => (came ? requestHandover(node, request, done) : done(result)));
    } else done(result);
  });
}

function awaitOutcome(
  node: Context,
  { type }: HandoverRequest,
  name: string,
  id: number,
  detail: string,
  done: (result: CatalogResult) => void,
): void {
  let settlingSince = Infinity;
  let outcome: CatalogResult | undefined;
  const isOver = (): boolean => {
    const table = node.table();
    const { catalog } = table;
    const open = handoverOf(catalog, name);
    if (catalog.version < id || (open?.id === id && open.phase !== "settling")) return false;
    const told = catalog.handovers?.outcomes.find((each) => each.id === id);
    // Plain successes leave no outcome, and old outcomes are forgotten.
    const hasSucceeded =
      type !== "keyspace-take-over" && (table.keyspace(name) !== undefined) === (type === "keyspace-create");
    if (told?.ok === false) outcome ??= { ok: false, code: told.code, message: told.message };
    else
      outcome ??=
        told !== undefined || hasSucceeded ? { ok: true, detail: detail + (told?.note ?? "") } : LOST_TRACK;
    settlingSince = Math.min(settlingSince, node.clock.now());
    return open?.id !== id || node.clock.now() >= settlingSince + SETTLE_MS;
  };
  until(node, isOver, () => done(outcome ?? LOST_TRACK));
}

/** Polls the condition. `done(false)`: the node is stopping, or cut off from the catalog. */
export function until(node: Context, condition: () => boolean, done: (came: boolean) => void): void {
  let checkAt = node.clock.now() + CHECK_MS;
  const began = node.clock.now();
  const look = (): void => {
    const now = node.clock.now();
    if (condition()) done(true);
    else if (node.isStopped()) done(false);
    else if (now < checkAt)
      node.clock.setTimer(Math.min(Math.max(FIRST_POLL_MS, (now - began) / 8), LAST_POLL_MS), look);
    else {
      checkAt = now + CHECK_MS;
      node.readCatalog((isCurrent) => {
        if (isCurrent) misses = 0;
        if (isCurrent || ++misses < 2) look();
        else done(condition());
      });
    }
  };
  // One miss may be an election.
  let misses = 0;
  look();
}
