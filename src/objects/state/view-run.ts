/**
 * Runs a view on a gateway's copy of a state. That copy has only the stored fields, so the view does not see what
 * methods keep in transient ones. It may change the state if it takes that back, as a chess library does to try a
 * move.
 */
import type { FieldUsage } from "../../core/algorithms/field-watch.ts";
import { BuiltInsWatch } from "./calls/built-ins.ts";
import { type CallContext, timelessContext } from "./calls/call-context.ts";
import { readOnlyError } from "./calls/outside-writes.ts";
import { type Scope, within } from "./calls/scope.ts";
import { attach, construct, fieldsOfArguments, type Recipe } from "./construct.ts";
import type { Graph } from "./graph.ts";
import { isObject } from "./originals/relinking.ts";
import { partOf } from "./parts/part.ts";
import { withdrawRevision } from "./parts/revisions.ts";
import { readsChange } from "./stale-reads.ts";

/** What is needed of a definition. */
interface Viewed extends Recipe {
  readonly canConstruct: boolean;
}

export interface View {
  readonly context: CallContext;
  compute(): unknown;
  /** The view has used a field that is not stored. `isMissing`: this copy lacks even its initial value. */
  onTransient(field: string, isMissing: boolean): void;
  /**
   * A method has changed that field at the owner, and the view has not filled it. `isRead`: the view has read what
   * has changed. May throw, to fail the view.
   */
  onStale?(field: string, isRead: boolean): void;
}

/** Returns what `copy` makes of the view's result, in the view's context. */
export function runView<R>(
  state: object,
  view: View,
  copy: (result: unknown) => R,
  areEqual: (one: R, other: R) => boolean = Object.is,
): R {
  const graph = partOf(state)!.tracker as Graph;
  const scope: Scope = { context: view.context, ended: false, state: graph, isReadOnly: true };
  const unstored = unstoredFields(graph.layout as Viewed);
  const used = new Set<string>();
  graph.view = {
    scope,
    onField(name) {
      if (!unstored.has(name) || graph.root.has(name)) return;
      used.add(String(name));
      view.onTransient(String(name), unstored.get(name)!);
    },
  };
  const run = (): R => {
    const result = new BuiltInsWatch().around(() => view.compute());
    if (graph.scope === scope) takeBack(graph);
    // The view may have caught it.
    if (scope.failure !== undefined) throw scope.failure;
    // Copying runs getters and `toJSON`, which may read transient fields too.
    return copy(result);
  };
  const isAnotherStale = (name: string): boolean =>
    [...used].some((other) => other !== name && isStale(graph, other));
  return within(scope, () => {
    try {
      const copied = run();
      for (const name of used)
        if (isStale(graph, name))
          view.onStale?.(
            name,
            // A run with the owner's answers for only one of several fields proves nothing.
            readsChange(graph, name, () => !areEqual(copied, run()) && !isAnotherStale(name)),
          );
      return copied;
    } finally {
      graph.view = null;
      if (graph.scope === scope) graph.rollBack();
    }
  });
}

/** A field that the view itself changes is a memo cache, and needs nothing of the owner's. */
const isStale = ({ links }: Graph, name: string): boolean =>
  links?.usageAtOwner[name] === true && !links.uses.hasChanged(name);

/** For each update of a gateway's copy. A memo cache begins afresh if a method may have invalidated the owner's. */
export function followUsage(state: object, object: string, usage: FieldUsage = {}): void {
  const graph = partOf(state)!.tracker as Graph;
  if (graph.links === null) return;
  if (JSON.stringify(usage) !== JSON.stringify(graph.links.usageAtOwner)) withdrawRevision(graph.root);
  if (Object.keys(usage).some((name) => graph.links!.uses.hasChanged(name)))
    attach(graph, construct(graph.layout as Viewed, timelessContext(object)));
  graph.links.usageAtOwner = usage;
}

function takeBack(graph: Graph): void {
  const after = contentsText(graph.root.proxy);
  graph.rollBack();
  if (after !== contentsText(graph.root.proxy)) throw readOnlyError();
}

/** Equal for equal contents. A move that is taken back may leave keys in another order, and `undefined` for a hole. */
function contentsText(value: unknown): string {
  if (!isObject(value)) return typeof value + JSON.stringify(String(value));
  if (value instanceof Date) return `date${value.getTime()}`;
  if (Array.isArray(value) || ArrayBuffer.isView(value))
    return `[${Array.from(value as unknown[], contentsText).join()}]`;
  const entries = value instanceof Map || value instanceof Set ? [...value] : Object.entries(value);
  return `{${entries.map(contentsText).sort().join()}}`;
}

const known = new WeakMap<Viewed, ReadonlyMap<unknown, boolean>>();

/** Each with whether it is missing. A gateway runs the methods of a replicated class, and so has what they keep. */
function unstoredFields(viewed: Viewed): ReadonlyMap<unknown, boolean> {
  if (known.has(viewed)) return known.get(viewed)!;
  const fields = new Map<unknown, boolean>();
  for (const name of viewed.isReplicated ? [] : viewed.transient) fields.set(name, !viewed.canConstruct);
  for (const name of fieldsOfArguments(viewed)) fields.set(name, true);
  known.set(viewed, fields);
  return fields;
}
