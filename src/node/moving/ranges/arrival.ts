/**
 * Keys that have moved are deleted at their source only once the source's nodes have their new home. A node
 * whose catalog or target replica lags would otherwise have them nowhere, and it may be the only survivor.
 */
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { NodeContext } from "../../context.ts";
import { askEach } from "../../network/peers/questions.ts";
import { awaited, type BackgroundTask, sleep } from "./background-task.ts";

const TOPIC = "arrival";
const POLL_MS = 5;
/** One slow node must not stop moves: it is waited for this long, and then not again until it has caught up. */
const MAX_WAIT_MS: Millis = 10_000;

interface Arrival {
  /** From this version on, a catalog leads to the keys. */
  readonly catalog: number;
  /** The shards that have received them, by that position (core/replication/seen.ts). */
  readonly targets: readonly { readonly group: GroupId; readonly index: LogIndex }[];
}

interface Answer {
  readonly hasArrived: boolean;
  /** A deletion may reach these nodes even if the asking one cannot. */
  readonly connected: readonly NodeId[];
}

/** By asking node: the nodes that it has given up waiting for. */
const overdue = new WeakMap<NodeContext, Set<NodeId>>();

export function serveArrivals({ inquiries, table, replicas, self, isUp }: NodeContext): void {
  const has = ({ group, index }: Arrival["targets"][number]): boolean => {
    if (table().group(group)?.settled.includes(self) === false) return true;
    const replica = replicas.get(group);
    return replica?.kind === "ordered"
      ? replica.machine.lastIndex + (replica.applier.floor ?? 0) >= index
      : replica !== undefined;
  };
  inquiries.serve<Arrival>(TOPIC, ({ catalog, targets }): Answer => ({
    hasArrived: table().catalog.version >= catalog && targets.every(has),
    connected: table()
      .catalog.nodes.map(({ id }) => id)
      .filter(isUp),
  }));
}

export function* awaitArrival(sources: readonly GroupId[], arrival: Arrival): BackgroundTask {
  const node = yield* awaited<NodeContext>((context, done) => done(context));
  const excused = overdue.get(node) ?? new Set<NodeId>();
  overdue.set(node, excused);
  const holders = [...new Set(sources.flatMap((group) => node.table().group(group)?.settled ?? []))];
  for (const began = node.clock.now(); ;) {
    const answers = yield* awaited<ReadonlyMap<NodeId, Answer>>((_, done) =>
      askEach<NodeId, Answer>(
        holders,
        (holder, answer) => node.inquiries.ask(holder, TOPIC, arrival, answer),
        done,
      ),
    );
    for (const [holder, { hasArrived }] of answers) if (hasArrived) excused.delete(holder);
    const running = new Set([...answers.values()].flatMap(({ connected }) => connected));
    const lagging = holders.filter(
      (holder) => running.has(holder) && answers.get(holder)?.hasArrived !== true && !excused.has(holder),
    );
    const waited = node.clock.now() - began;
    if (lagging.length === 0 || waited >= MAX_WAIT_MS) {
      for (const holder of lagging) excused.add(holder);
      return;
    }
    yield* sleep(POLL_MS + waited / 10);
  }
}
