/** Server-sent events over `fetch`: an `EventSource` cannot send the session's header. */
import { useEffect, useEffectEvent, useState, useSyncExternalStore } from "react";
import { type Arguments, type Input, isPassing, request, type Route, unreachable } from "./client.ts";
import { eventParser, type ServerEvent } from "./event-parser.ts";
import { recheckSession, RETRY_MS } from "./queries.ts";

/** Nodes send a heartbeat every ten seconds; a longer silence means a hung node or a lost connection. */
const SILENCE_MS = 20_000;

/** The events of one connection. */
export async function* events<R extends Route>(
  route: R,
  input: Input<R>,
  signal: AbortSignal,
): AsyncGenerator<ServerEvent> {
  const response = await request(route, ...([input, signal] as Arguments<R, AbortSignal>));
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  const parse = eventParser();
  for (;;) {
    const silence = setTimeout(() => void reader.cancel(), SILENCE_MS);
    const next = reader.read().finally(() => clearTimeout(silence));
    const { done, value } = await next.catch(() => {
      signal.throwIfAborted();
      throw unreachable();
    });
    if (done) return;
    yield* parse(value);
  }
}

function onVisibility(changed: () => void): () => void {
  document.addEventListener("visibilitychange", changed);
  return () => document.removeEventListener("visibilitychange", changed);
}

/**
 * Follows a stream unless `input` is null, and resumes after the last event when it breaks. Hidden tabs
 * disconnect, because all tabs share six connections to a node. Returns why the stream is down, or null.
 */
export function useEvents<R extends Route>(
  route: R,
  input: Input<R> | null,
  onEvent: (event: ServerEvent) => void,
): Error | null {
  const [problem, setProblem] = useState<Error | null>(null);
  const [position] = useState<{ of?: string; id?: string | undefined }>({});
  const visible = useSyncExternalStore(onVisibility, () => !document.hidden);
  const deliver = useEffectEvent(onEvent);
  const wanted = JSON.stringify(input);
  useEffect(() => {
    if (position.of !== route + wanted) Object.assign(position, { of: route + wanted, id: undefined });
    setProblem(null);
    if (wanted === "null" || !visible) return undefined;
    const stop = new AbortController();
    let timer: number | undefined;
    const follow = async (): Promise<void> => {
      try {
        const resumed: unknown = { ...JSON.parse(wanted), headers: { "last-event-id": position.id } };
        for await (const event of events(route, resumed as Input<R>, stop.signal)) {
          position.id = event.id ?? position.id;
          setProblem(null);
          deliver(event);
        }
      } catch (error) {
        if (stop.signal.aborted) return;
        recheckSession(error);
        setProblem(error as Error);
        if (!isPassing(error)) return stop.abort();
      }
      timer = window.setTimeout(follow, RETRY_MS);
    };
    void follow();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [route, wanted, visible, position]);
  return problem;
}
