/** Tells a page where its list ends, and passes its requests for further rows on. */
import { failure } from "./failures.ts";
import type { OpenView } from "./open-view.ts";
import type { GatewayMessage } from "../protocol/messages.ts";

export class ListEnds {
  /** The ends at which the page has asked for more. True: the previous one. */
  readonly wanted = new Set<boolean>();
  /** What the page knows, as JSON. */
  told: string | undefined;

  /** Whether `flush` has anything to do. */
  isDue(end: OpenView["end"]): boolean {
    return end !== undefined && (this.wanted.size > 0 || JSON.stringify(end) !== this.told);
  }

  /** After the page has got the view that has these ends. */
  flush(
    { follower }: OpenView,
    end: OpenView["end"],
    id: number,
    link: { send(message: GatewayMessage): void },
  ): void {
    if (end === undefined) return;
    for (const isPrevious of this.wanted) {
      const limit = (isPrevious ? end.previous : end)?.limit;
      if (limit === undefined) follower.extend(isPrevious);
      else {
        link.send({
          type: "dropped",
          id,
          error: failure("too-large", `The list has reached its limit, ${limit}.`),
        });
        this.told = undefined;
      }
    }
    this.wanted.clear();
    if (JSON.stringify(end) === this.told) return;
    this.told = JSON.stringify(end);
    const { hasMore, limit, previous } = end;
    const isFull = (limit ?? previous?.limit) !== undefined;
    link.send({
      type: "list",
      id,
      hasMore,
      hasPrevious: previous?.hasMore,
      previousRows: previous?.rows,
      isFull,
    });
  }
}
