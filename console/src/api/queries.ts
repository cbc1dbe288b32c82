/** API queries, cached and refreshed by react-query. */
import {
  keepPreviousData,
  MutationCache,
  QueryCache,
  QueryClient,
  useQuery,
  type UseQueryResult,
} from "@tanstack/react-query";
import { type Arguments, call, hasCode, isPassing, type Output, type ReadRoute } from "./client.ts";

export const SESSION_KEY = ["session"];
export const RETRY_MS = 2_000;

/** When to read again. An error such as "The node is starting" must not outlast its cause. */
export const intervalAfter = (error: unknown, everyMs = Infinity): number | false =>
  isPassing(error) ? Math.min(everyMs, RETRY_MS) : everyMs !== Infinity && everyMs;

/** Refetches the session after errors that affect the whole console. */
export function recheckSession(error: unknown): void {
  if (hasCode(error, "unauthenticated", "unreachable", "console-read-only"))
    void queryClient.invalidateQueries({ queryKey: SESSION_KEY }, { cancelRefetch: false });
}

export const queryClient: QueryClient = new QueryClient({
  queryCache: new QueryCache({
    onError(error, { queryKey }) {
      if (queryKey[0] !== SESSION_KEY[0]) recheckSession(error);
    },
  }),
  mutationCache: new MutationCache({ onError: recheckSession }),
  // A browser that calls itself offline still reaches a node on loopback.
  defaultOptions: {
    queries: { networkMode: "always", retry: false, refetchOnWindowFocus: false },
    mutations: { networkMode: "always" },
  },
});

interface Reading {
  /** The polling interval while the tab is visible. */
  readonly everyMs?: number;
  readonly enabled?: boolean;
  /** Shows the last answer while one for another input is on its way. */
  readonly keepPrevious?: boolean;
}

/** Cached under `[route, input]`. The request is aborted when nothing shows it any more. */
export function useApi<R extends ReadRoute>(
  route: R,
  ...[input, { everyMs, enabled = true, keepPrevious = false } = {}]: Arguments<R, Reading>
): UseQueryResult<Output<R>> {
  return useQuery<unknown>({
    queryKey: [route, input ?? {}],
    queryFn: ({ signal }) => call(route, ...([input, signal] as Arguments<R, AbortSignal>)),
    refetchInterval: ({ state }) => intervalAfter(state.error, everyMs),
    enabled,
    ...(keepPrevious ? { placeholderData: keepPreviousData } : {}),
  }) as UseQueryResult<Output<R>>;
}
