/**
 * Computes the views of one object. A view depends on the state and on those fields of the visitor that it
 * reads, so visitors who agree in these fields share one computation.
 */
import { synchronous } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import type { CallContext } from "../state/calls/call-context.ts";
import { isClock, watchingSources } from "../state/determinism/watch.ts";
import { revisionOf } from "../state/parts/revisions.ts";
import { runView } from "../state/view-run.ts";
import { diff } from "./diff.ts";
import type { VisitorIdentity } from "./identity.ts";
import type { Instances } from "./instances.ts";
import { Copier, type Tree } from "./tree.ts";

export type ViewFunction = (state: object, visitor: object) => unknown;

interface ViewHost {
  readonly instances: Instances;
  /** A view has read a field that its visitor does not have. */
  onMissingField(name: string): void;
}

/** The views that have read the same fields, by the values of those. */
interface Group {
  readonly fields: readonly string[];
  readonly trees: Map<string, Tree>;
}

export class Views {
  readonly #name: string;
  readonly #view: ViewFunction;
  readonly #host: ViewHost | undefined;
  readonly copier: Copier;
  /** Whether a run has read a clock since `onTick`, also one that has thrown. */
  hasReadClock = false;
  /** The revision of the state that the groups show. */
  #revision: number | undefined;
  #groups: Group[] = [];

  constructor(name: string, view: ViewFunction, maxSize: number, host?: ViewHost) {
    this.#host = host;
    this.#name = name;
    this.#view = view;
    this.copier = new Copier(maxSize, host?.instances);
  }

  /** How many views are remembered. */
  get size(): number {
    return this.#groups.reduce((sum, { trees }) => sum + trees.size, 0);
  }

  forget(): void {
    this.#groups = [];
  }

  onTick(now: number): void {
    if (!this.hasReadClock) return;
    this.hasReadClock = false;
    this.forget();
    this.copier.expire(now, true);
  }

  /**
   * As `of`, for a visitor's first view. It runs again, since it may have read the clock or anything else outside the
   * state.
   */
  anew(state: object, identity: VisitorIdentity): Tree {
    const [old] = this.#groups.flatMap(({ fields, trees }) => {
      const tree = trees.get(identity.keyOf(fields));
      return trees.delete(identity.keyOf(fields)) ? [tree] : [];
    });
    return this.of(state, identity, old);
  }

  /**
   * Returns `old` if that is equal, so that its texts stay shared. Throws what the view throws, or why its result
   * cannot be sent.
   */
  of(state: object, identity: VisitorIdentity, old?: Tree): Tree {
    const revision = revisionOf(state);
    if (revision !== this.#revision) this.forget();
    this.#revision = revision;
    for (const { fields, trees } of this.#groups) {
      const shared = trees.get(identity.keyOf(fields));
      if (shared !== undefined) return shared;
    }
    // Copying counts too, since the result may hold the visitor.
    const { result, fields } = identity.observe(
      (visitor) =>
        watchingSources(
          (what) => (this.hasReadClock ||= isClock(what)),
          () =>
            runView(
              state,
              new ViewContext(this.#name, visitor),
              () => synchronous(this.#view(state, visitor), awaits),
              (view) => this.copier.copy(view),
            ),
        ),
      (field) => this.#host?.onMissingField(field),
    );
    const tree = old !== undefined && diff(old, result) === undefined ? old : result;
    // The view may have made a change and taken it back.
    this.#revision = revisionOf(state);
    let group = this.#groups.find(
      (each) => each.fields.length === fields.length && each.fields.every((field) => fields.includes(field)),
    );
    if (group === undefined) this.#groups.push((group = { fields, trees: new Map() }));
    group.trees.set(identity.keyOf(group.fields), tree);
    return tree;
  }
}

const awaits = (): Error =>
  new KvorumError("bad-request", "The view returned a promise, but a view cannot await.");

export function refuseTime(): never {
  const problem = "A view has no time and no random numbers in its context, since it is no call.";
  throw new KvorumError("bad-request", `${problem} Use Date.now(), or let a method store them.`);
}

class ViewContext implements CallContext {
  readonly name: string;
  readonly caller: { readonly id: string };
  readonly random = refuseTime;

  constructor(name: string, caller: { readonly id: string }) {
    this.name = name;
    this.caller = caller;
  }

  get onBehalfOf(): string {
    return this.caller.id;
  }

  get now(): number {
    return refuseTime();
  }
}
