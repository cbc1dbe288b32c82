/**
 * Asks the catalog to create or drop a keyspace, or to take keys over, and waits for the end of the
 * hand-over.
 */
import type { Clock } from "../../core/world.ts";
import type { CatalogResult } from "../catalog/commands.ts";
import { blockingHandover, handoverOf, type HandoverRequest } from "../catalog/handovers.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";

export interface AwaitingHost {
  readonly clock: Clock;
  table(): RoutingTable;
  /** True: the catalog here holds everything from before the call. */
  readCatalog(done: (isCurrent: boolean) => void): void;
  change(request: HandoverRequest, done: (result: CatalogResult) => void): void;
  isClosed(): boolean;
}

const FIRST_POLL_MS = 1;
const LAST_POLL_MS = 50;
/** After waiting this long, a node checks that it still receives catalog updates. */
const CHECK_MS = 5000;
/**
 * The outcome is known while the shards of `default` are told: one that is down delays the answer no longer.
 */
const SETTLE_MS = 1000;

const LOST_TRACK: CatalogResult = {
  ok: false,
  code: "unknown",
  message: "This node has lost track of the change, which goes on without it (kvorum keyspace list).",
};

/** A request that meets another hand-over of the same prefix waits for it to end, and is decided then. */
export function requestHandover(
  host: AwaitingHost,
  request: HandoverRequest,
  done: (result: CatalogResult) => void,
): void {
  const name = request.type === "keyspace-create" ? request.spec.name : request.name;
  host.change(request, (result) => {
    if (result.ok && result.handover !== undefined)
      awaitOutcome(host, request, name, result.handover, result.detail, done);
    else if (!result.ok && result.code === "config-change-pending" && result.handover !== undefined) {
      const other = result.handover;
      const isOver = (): boolean => {
        const { catalog } = host.table();
        return catalog.version >= other && blockingHandover(catalog, name) === null;
      };
      until(host, isOver, (came) => (came ? requestHandover(host, request, done) : done(result)));
    } else done(result);
  });
}

function awaitOutcome(
  host: AwaitingHost,
  { type }: HandoverRequest,
  name: string,
  id: number,
  detail: string,
  done: (result: CatalogResult) => void,
): void {
  let settlingSince = Infinity;
  let outcome: CatalogResult | undefined;
  const isOver = (): boolean => {
    const table = host.table();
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
    settlingSince = Math.min(settlingSince, host.clock.now());
    return open?.id !== id || host.clock.now() >= settlingSince + SETTLE_MS;
  };
  until(host, isOver, () => done(outcome ?? LOST_TRACK));
}

/** False: the node is stopping, or cut off from the catalog. */
function until(host: AwaitingHost, condition: () => boolean, done: (came: boolean) => void): void {
  let checkAt = host.clock.now() + CHECK_MS;
  const began = host.clock.now();
  const look = (): void => {
    const now = host.clock.now();
    if (condition()) done(true);
    else if (host.isClosed()) done(false);
    else if (now < checkAt)
      host.clock.setTimer(Math.min(Math.max(FIRST_POLL_MS, (now - began) / 8), LAST_POLL_MS), look);
    else {
      checkAt = now + CHECK_MS;
      host.readCatalog((isCurrent) => {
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
