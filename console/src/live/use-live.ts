import { useCallback, useSyncExternalStore } from "react";
import { type Live, LiveStream } from "./stream.ts";

const stream = new LiveStream(async (topics, signal) => {
  const response = await fetch(`/v1/live?topics=${topics}`, { signal });
  if (!response.ok) throw new Error(response.statusText);
  return response;
});
stream.setHidden(document.hidden);
document.addEventListener("visibilitychange", () => stream.setHidden(document.hidden));

/** The latest snapshot of a topic of `/v1/live`. Null: of none. */
export function useLive<T>(topic: string | null): Live<T> {
  const subscribe = useCallback(
    (changed: () => void) => (topic === null ? () => undefined : stream.subscribe(topic, changed)),
    [topic],
  );
  return useSyncExternalStore(subscribe, () => stream.get(topic ?? "")) as Live<T>;
}
