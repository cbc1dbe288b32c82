/** What the owner computes for one subscription: a named view, or only whether the class allows the visitor. */
import type { ObjectAccess, ViewResult, ViewWatch, WatchRequest } from "../classes/access.ts";
import { errorOf } from "../state/errors.ts";
import type { VisitorIdentity } from "../views/identity.ts";
import { type Tree, treeOf } from "../views/tree.ts";
import { forbidden } from "./failures.ts";
import { NO_VIEW, type Viewer } from "./open-object.ts";

export class OpenView {
  readonly follower: ViewWatch;
  /** Has the viewer while a result waits for its view. It hears of other commits only if they change that. */
  readonly waiting = new Set<Viewer>();
  readonly #hasView: boolean;
  readonly #hasPresence: boolean;

  constructor(access: ObjectAccess, request: WatchRequest, viewer: Viewer, hasPresence: boolean) {
    this.#hasPresence = hasPresence;
    this.#hasView = request.method !== "";
    this.follower = access.watch!(request, (hasNewResult) => {
      if (this.waiting.delete(viewer) || hasNewResult) viewer.onChange();
    });
  }

  /** Undefined unless it is a list. */
  get end(): Extract<ViewResult, { value: unknown }>["end"] {
    const { state } = this.follower;
    return state !== null && "value" in state ? state.end : undefined;
  }

  latestPosition(): Promise<number> {
    return this.follower.latestPosition();
  }

  /** Undefined until the first result. Throws a `Refusal`, or what the view or `allow` threw. */
  viewOf(identity: VisitorIdentity): Tree | undefined {
    const { state } = this.follower;
    this.follower.setVisitor(identity.encoded);
    if (state === null) return undefined;
    if ("error" in state) throw state.error === null ? forbidden() : errorOf(state.error);
    return this.#hasView ? treeOf(state.value) : NO_VIEW;
  }

  /** Only presence needs the verdict. Otherwise a refusal takes the place of the view. */
  checkAllowed(identity: VisitorIdentity): void {
    if (this.#hasPresence) this.viewOf(identity);
    else this.follower.setVisitor(identity.encoded);
  }
}
