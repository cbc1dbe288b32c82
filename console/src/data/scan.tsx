/** Scans as a series of bounded requests, so that the node stops working as soon as the page stops asking. */
import { useInfiniteQuery } from "@tanstack/react-query";
import { type ReactNode, useEffect, useState } from "react";
import { intervalAfter, queryClient } from "../api/index.ts";
import { Button, ErrorNotice } from "../ui/index.ts";

/** After this many steps, a scan pauses until the user continues it. */
const STEPS_UNASKED = 50;
/** A scan with more steps is not refreshed automatically. */
const STEPS_REFRESHED = 1;

interface Step {
  readonly cursor: string | null;
}

interface Scanning<T> {
  readonly key: readonly unknown[];
  readonly from?: string | undefined;
  readonly step: (cursor: string | undefined, signal: AbortSignal) => Promise<T>;
  readonly isEnough?: (steps: readonly T[]) => boolean;
  readonly everyMs?: number;
  /** Its steps are never read again, and are dropped with the component. */
  readonly isFrozen?: boolean;
  /** Steps before the first pause, for a scan that the user did not request. */
  readonly firstSteps?: number;
}

export interface Scan<T> {
  /** `at`: when the step was read, by the browser's clock. */
  readonly steps: readonly (T & { readonly at: number })[];
  readonly state: "running" | "stopped" | "done";
  /** The cursor of the next page, once the scan is done. */
  readonly next: string | null;
  readonly error: Error | null;
  readonly stop: () => void;
  readonly resume: () => void;
}

const isLong = ({ state }: { state: { data: { pages: unknown[] } | undefined } }): boolean =>
  (state.data?.pages.length ?? 0) > STEPS_REFRESHED;

export function useScan<T extends Step>({
  key,
  from,
  step,
  isEnough,
  everyMs,
  isFrozen = false,
  firstSteps = STEPS_UNASKED,
}: Scanning<T>): Scan<T> {
  const queryKey = ["scan", ...key, from];
  const id = JSON.stringify(queryKey);
  const [budget, setBudget] = useState({ id, steps: firstSteps });
  const allowed = budget.id === id ? budget.steps : firstSteps;
  const { data, error, isFetching, hasNextPage, fetchNextPage, refetch } = useInfiniteQuery({
    queryKey,
    queryFn: async ({ pageParam, signal }) => ({
      ...(await step(pageParam || undefined, signal)),
      at: Date.now(),
    }),
    initialPageParam: from ?? "",
    getNextPageParam: (last: Step) => last.cursor,
    enabled: allowed > 0,
    staleTime: (query) => (isFrozen || (isLong(query) && everyMs === undefined) ? "static" : 0),
    refetchInterval: (query) =>
      !isFrozen && intervalAfter(query.state.error, isLong(query) ? undefined : everyMs),
    gcTime: isFrozen ? 0 : 60_000,
  });
  const steps = data?.pages ?? [];
  const isDone = steps.length > 0 && (!hasNextPage || isEnough?.(steps) === true);
  const runs = !isDone && error === null && steps.length < allowed;
  useEffect(() => {
    if (runs && steps.length > 0 && !isFetching) void fetchNextPage({ cancelRefetch: false });
  }, [runs, steps.length, isFetching, fetchNextPage]);
  return {
    steps,
    error,
    next: isDone ? steps.at(-1)!.cursor : null,
    state: isDone ? "done" : runs ? "running" : "stopped",
    stop() {
      setBudget({ id, steps: 0 });
      void queryClient.cancelQueries({ queryKey });
    },
    resume() {
      setBudget({ id, steps: steps.length + STEPS_UNASKED });
      if (error !== null) void (hasNextPage && !isDone ? fetchNextPage() : refetch());
    },
  };
}

/** Repeats short scans only. Resolves when the page has the results. */
export const refresh = (what: "keys" | "prefixes" | "contents"): Promise<void> =>
  queryClient.invalidateQueries({ queryKey: ["scan", what] });

/** After a key has come or gone: repeats the lists and counts in sight, however long, and forgets the others. */
export function rescan(): void {
  const cache = queryClient.getQueryCache();
  for (const what of ["keys", "prefixes"])
    for (const query of cache.findAll({ queryKey: ["scan", what] })) {
      if (query.getObserversCount() === 0) cache.remove(query);
      // The query keeps its error for the page to show.
      else if (query.isActive()) query.fetch(undefined, { cancelRefetch: true }).catch(() => undefined);
    }
}

export const isScanning = (what: "keys"): boolean => queryClient.isFetching({ queryKey: ["scan", what] }) > 0;

export const scanAnew = (): void => void queryClient.resetQueries({ queryKey: ["scan"] });

/** `doing`: "counting", "searching". */
export function ScanControl({
  scan,
  doing,
}: {
  readonly scan: Scan<Step>;
  readonly doing: string;
}): ReactNode {
  if (scan.error !== null) return <ErrorNotice error={scan.error} retry={scan.resume} />;
  if (scan.state === "done") return null;
  const runs = scan.state === "running";
  return (
    <div className="row">
      {runs && <span className="spinner" />}
      <Button small onPress={runs ? scan.stop : scan.resume}>
        {runs ? "Stop" : "Continue"} {doing}
      </Button>
    </div>
  );
}
