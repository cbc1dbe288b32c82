import { expect, test } from "vitest";
import { groupId, nodeId, type NodeId } from "../../../core/ids.ts";
import { SILENT } from "../../../core/silent-logger.ts";
import { Scheduler } from "../../../sim/scheduler.ts";
import { SimulatedClock } from "../../../sim/simulated-clock.ts";
import type { CatalogCommand } from "../../catalog/command-types.ts";
import { type Catalog, type CatalogGroup, EMPTY_CATALOG } from "../../catalog/state.ts";
import { firstView } from "../../catalog/views.ts";
import type { LeaseMessage } from "./leases.ts";
import { ViewManager, type ViewsHost } from "./views.ts";

const [LEADER, QUIET, OTHER] = [nodeId(1), nodeId(2), nodeId(3)];
const MEMBERS = [QUIET, OTHER];

/** The leader of the system group; changes are made when the test says so. */
function leader(members = MEMBERS, givesWay: ViewsHost["givesWay"] = () => false) {
  const scheduler = new Scheduler();
  const clock = new SimulatedClock(scheduler);
  const group = {
    id: groupId(5),
    replicas: members,
    view: firstView(members, "all"),
  } as Partial<CatalogGroup>;
  const catalog: Catalog = { ...EMPTY_CATALOG, version: 1, groups: [group as CatalogGroup] };
  const told: [NodeId, LeaseMessage["type"]][] = [];
  const changes: { readonly command: CatalogCommand; readonly done: (ok: boolean) => void }[] = [];
  const views = new ViewManager({
    clock,
    logger: SILENT,
    self: LEADER,
    roundTrips: { farthest: 0, to: () => 0, heardAt: () => 0 },
    catalog: () => catalog,
    systemLeader: () => LEADER,
    askLeadership: (done) => done(clock.now() + 250),
    failed: () => [],
    stalled: () => [],
    ownDelay: () => 0,
    givesWay,
    isUp: () => true,
    send: (to, { type }) => void told.push([to, type]),
    change: (command, done) => void changes.push({ command, done }),
    onLease: () => undefined,
  });
  views.follow(catalog);
  const renew = (node: NodeId, id: number): void =>
    views.onMessage(node, { type: "renew", id, failed: [], resigned: [], stops: false, idle: false });
  return { scheduler, views, told, changes, renew };
}

test("a member being excluded gets no lease until the view without it is made", () => {
  const { scheduler, told, changes, renew } = leader();
  for (let id = 1; changes.length === 0; id++) {
    renew(OTHER, id);
    scheduler.run(scheduler.now() + 75);
  }
  expect(changes[0]!.command).toMatchObject({
    type: "views-next",
    views: [{ view: { epoch: 2, members: [OTHER], learners: [QUIET] } }],
  });
  told.length = 0;
  renew(QUIET, 1);
  renew(OTHER, 100);
  expect(told).toEqual([[OTHER, "lease"]]);
  // It is not sure that the change was not made.
  changes[0]!.done(false);
  renew(QUIET, 2);
  expect(told).toHaveLength(1);
  scheduler.run(scheduler.now() + 75);
  changes[1]!.done(true);
  renew(QUIET, 3);
  expect(told.at(-1)).toEqual([QUIET, "lease"]);
});

test("a member that asks for a lease while being excluded does not count as silent", () => {
  const { scheduler, changes, renew } = leader();
  for (let id = 1; changes.length === 0; id++) {
    renew(OTHER, id);
    scheduler.run(scheduler.now() + 75);
  }
  renew(QUIET, 1);
  // The catalog goes on naming it, as when it has caught up and joined again at once.
  changes[0]!.done(true);
  renew(OTHER, 100);
  scheduler.run(scheduler.now() + 75);
  expect(changes).toHaveLength(1);
});

test("a leader that has failed to leave itself out gets its lease back when no other member is left", () => {
  const { scheduler, views, changes, renew } = leader([LEADER, OTHER], (node) => node === LEADER);
  for (let id = 1; changes.length === 0; id++) {
    renew(OTHER, id);
    scheduler.run(scheduler.now() + 75);
  }
  expect(changes[0]!.command).toMatchObject({ views: [{ view: { members: [OTHER] } }] });
  scheduler.run(scheduler.now() + 1000);
  changes[0]!.done(false);
  scheduler.run(scheduler.now() + 75);
  for (const { done } of changes.slice(1)) done(true);
  scheduler.run(scheduler.now() + 75);
  expect(views.leaseUntil(groupId(5), -Infinity)).toBeGreaterThan(scheduler.now());
});
