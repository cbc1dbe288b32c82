/** The React hook for the node's live stream. */
import { useCallback, useSyncExternalStore } from "react";
import { events, recheckSession } from "../api/index.ts";
import { type Live, LiveStream } from "./stream.ts";

const stream = new LiveStream(async function* (topics, signal) {
  try {
    yield* events("GET /v1/live", { query: { topics } }, signal);
  } catch (error) {
    recheckSession(error);
    throw error;
  }
});
stream.setHidden(document.hidden);
document.addEventListener("visibilitychange", () => stream.setHidden(document.hidden));

/** Returns the latest snapshot of a topic of `/v1/live`. A null topic subscribes to nothing. */
export function useLive<T>(topic: string | null): Live<T> {
  const subscribe = useCallback(
    (changed: () => void) => (topic === null ? () => undefined : stream.subscribe(topic, changed)),
    [topic],
  );
  return useSyncExternalStore(subscribe, () => stream.get(topic ?? "")) as Live<T>;
}
