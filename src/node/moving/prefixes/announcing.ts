/**
 * A node that has not heard of a hand-over sends a connection's writes to a shard together. If the shard closed the
 * prefix among them, it would refuse one and take the next. So the keeper first lets the nodes hear of it.
 */
import type { NodeId } from "../../../core/ids.ts";
import type { NodeContext } from "../../context.ts";
import type { Inquiries } from "../../network/peers/inquiries.ts";
import { askEach } from "../../network/peers/questions.ts";
import { awaited, type BackgroundTask, sleep } from "../ranges/background-task.ts";
import type { PrefixRouting } from "./routing.ts";

const HAS_HEARD = "has-heard-of-hand-over";
/** A node that is down, cut off or of an earlier release is not waited for. */
const MAX_WAIT_MS = 1000;
const POLL_MS = 5;

export function serveAnnouncements(inquiries: Inquiries, routing: PrefixRouting): void {
  inquiries.serve<number>(HAS_HEARD, (step) => routing.hasHeard(step));
}

/** `step`: the version of the catalog that has opened the hand-over. */
export function* announce({ clock, inquiries, table }: NodeContext, step: number): BackgroundTask {
  const deadline = clock.now() + MAX_WAIT_MS;
  let behind: readonly NodeId[] = table().catalog.nodes.map(({ id }) => id);
  for (; clock.now() < deadline; yield* sleep(POLL_MS)) {
    const answers = yield* awaited<ReadonlyMap<NodeId, boolean>>((_, done) =>
      askEach<NodeId, boolean>(behind, (node, answer) => inquiries.ask(node, HAS_HEARD, step, answer), done),
    );
    behind = behind.filter((node) => answers.get(node) === false);
    if (behind.length === 0) return;
  }
}
