/** Lets one node stop at a time, and only if the cluster can spare it. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeStatus } from "../../api/status.ts";
import type { KvorumNode } from "../../node/api.ts";
import { observeProgress, type Wait } from "../../node/report/caught-up.ts";
import { assembleView, type ClusterView, type NodeView } from "../../node/report/cluster-view.ts";

export type AskingNode = Pick<KvorumNode, "status" | "inquiries">;

export class StopClaim {
  readonly #node: AskingNode;
  readonly #wait: Wait;
  #isHeld = false;

  constructor(node: AskingNode, wait: Wait = sleep) {
    this.#wait = wait;
    this.#node = node;
  }

  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** From now on, other nodes can ask for this claim. */
  serve(): void {
    this.#node.inquiries.serve("restarting", () => this.#isHeld);
  }

  force(): void {
    this.#isHeld = true;
  }

  /** Returns why the node may not stop. After null it must stop, since no other can meanwhile. */
  async take(whyNeeded: (view: ClusterView, name: string) => string | null): Promise<string | null> {
    // Set before querying peers: if two nodes want to stop at once, at least one sees the other's claim.
    this.#isHeld = true;
    const restarting: string[] = [];
    const view = await observeProgress(
      () => this.#look(restarting),
      // A claim that has met another gives way at once, or the two would block each other again and again.
      async (time) => (restarting.length === 0 ? this.#wait(time) : undefined),
    );
    const reason =
      restarting.length > 0 ? `${restarting[0]} is restarting` : whyNeeded(view, this.#node.status().name);
    this.#isHeld = reason === null;
    return reason;
  }

  /** Adds the names of the nodes that hold a claim to `restarting`. */
  async #look(restarting: string[]): Promise<ClusterView> {
    const own = this.#node.status();
    const nodes = await Promise.all(
      own.nodes.map(async (info): Promise<NodeView> => {
        if (info.id === own.id) return { info, status: own, problem: null };
        const ask = <Answer>(topic: string): Promise<Answer | null> =>
          new Promise((done) => this.#node.inquiries.ask<Answer>(info.id, topic, null, done));
        const isRestarting = await ask<boolean>("restarting");
        if (isRestarting === true) restarting.push(info.name);
        const status = isRestarting === false ? await ask<NodeStatus>("status") : null;
        return { info, status, problem: status === null ? "unreachable" : null };
      }),
    );
    return assembleView({ url: "", status: own }, nodes);
  }
}
