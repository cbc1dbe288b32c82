/** What has been typed and not yet saved, so that nothing discards it without a question. */
import { useEffect, useSyncExternalStore } from "react";
import { guardNavigation, type Place } from "./location.ts";
import { confirm } from "./overlays.tsx";

interface Draft {
  /** The parameters of the address that its editor depends on. Default: all. */
  readonly parameters: readonly string[] | undefined;
}

const drafts = new Set<Draft>();
const listeners = new Set<() => void>();

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** `parameters` must be a constant. */
export function useDraft(isUnsaved: boolean, parameters?: readonly string[]): void {
  useEffect(() => {
    if (!isUnsaved) return undefined;
    const draft = { parameters };
    drafts.add(draft);
    for (const listener of listeners) listener();
    return () => {
      drafts.delete(draft);
      for (const listener of listeners) listener();
    };
  }, [isUnsaved, parameters]);
}

export const useHasDrafts = (): boolean => useSyncExternalStore(subscribe, () => drafts.size > 0);

export const mayDiscard = (): Promise<boolean> =>
  confirm({
    title: "Discard what you have typed?",
    body: "It has not been saved.",
    action: "Discard",
    cancel: "Keep editing",
    danger: true,
  });

/** Before the page is loaded anew: asks here, so that the browser need not ask when it is too late. */
export async function mayReload(): Promise<boolean> {
  if (drafts.size > 0 && !(await mayDiscard())) return false;
  drafts.clear();
  return true;
}

const survives = ({ parameters }: Draft, from: Place, to: Place): boolean =>
  from.path.join("/") === to.path.join("/") &&
  parameters?.every((name) => from.query.get(name) === to.query.get(name)) === true;

export function guardDrafts(): void {
  guardNavigation((from, to) =>
    [...drafts].every((draft) => survives(draft, from, to)) ? null : mayDiscard(),
  );
  addEventListener("beforeunload", (event) => {
    if (drafts.size > 0) event.preventDefault();
  });
}
