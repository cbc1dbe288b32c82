/** The connection, and the calls that have failed. */
import { connectPage, keepCalls } from "kvorum/page";
import { useSyncExternalStore } from "react";
import type { App } from "../server.ts";

export interface Failure {
  readonly reason: string;
  /** What the user had typed. Its box is empty by now, so this is the only copy. */
  readonly text: string | undefined;
}

let failures: readonly Failure[] = [];
const listeners = new Set<() => void>();

function setFailures(next: readonly Failure[]): void {
  failures = next;
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export const useFailures = (): readonly Failure[] => useSyncExternalStore(subscribe, () => failures);
export const dismiss = (failure: Failure): void => setFailures(failures.filter((each) => each !== failure));

/** Shows the failure of `call`, with the text that it carried, until the user dismisses it. */
export function attempt(call: Promise<unknown>, text?: string): void {
  call.catch(({ message }: Error) => setFailures([...failures, { reason: message, text }]));
}

export const me = new URLSearchParams(location.search).get("name")?.normalize() ?? "";

export const app = connectPage<App>("/kvorum", {
  token: me,
  // A message that is still unsent at a reload is sent by the next page, which also has to report its failure.
  persist: keepCalls({
    views: true,
    onRestored: ({ method, args, result }) =>
      attempt(result, method === "post" || method === "ask" ? String(args[0]) : undefined),
  }),
});
