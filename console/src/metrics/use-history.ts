/** The React hook that loads a metrics history and keeps it current. */
import type { UseQueryResult } from "@tanstack/react-query";
import { useEffect, useEffectEvent } from "react";
import { type MetricsHistory, resolutionFor } from "../../../src/server/history/series.ts";
import { queryClient, useApi } from "../api/index.ts";
import type { Live } from "../live/stream.ts";
import { useLive } from "../live/use-live.ts";
import { advance } from "./advance.ts";

export interface View {
  readonly range: number;
  /** The end of the view; undefined to follow the present. */
  readonly until: number | undefined;
  readonly node: string | undefined;
}

const ROUTE = "GET /v1/history";

/** Read once; from then on the stream brings the latest steps. */
export function useHistory({
  range,
  until,
  node,
}: View): [UseQueryResult<MetricsHistory>, Live<unknown>["state"]] {
  const input = {
    query: { range: `${range}ms`, ...(until && { until: String(until) }), ...(node && { node }) },
  };
  const query = useApi(ROUTE, input, { keepPrevious: true });
  const { data, state } = useLive<MetricsHistory>(
    until === undefined ? `history-${resolutionFor(range).name}` : null,
  );
  const take = useEffectEvent((latest: MetricsHistory) => {
    if (query.isFetching || (node !== undefined && latest.nodes.every(({ name }) => name !== node))) return;
    const advanced = query.data && advance(query.data, latest, node);
    if (advanced) queryClient.setQueryData([ROUTE, input], advanced);
    else void query.refetch();
  });
  useEffect(() => {
    if (data !== undefined) take(data);
  }, [data]);
  return [query, state];
}
