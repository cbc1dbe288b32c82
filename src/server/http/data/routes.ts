/** Everything under /v1/keyspaces/{keyspace}. */
import { batchRoutes } from "./batch.ts";
import { deletionRoutes } from "./browsing/delete-matching.ts";
import { editRoute } from "./browsing/edit.ts";
import { inspectRoutes } from "./browsing/inspect.ts";
import { searchRoutes } from "./browsing/search.ts";
import { counterRoutes } from "./counters.ts";
import { explainRoutes } from "./explain.ts";
import { inDoubtRoute } from "./in-doubt.ts";
import { keyRoutes } from "./keys.ts";
import { ledgerRoutes } from "./ledgers.ts";
import { lockRoutes } from "./locks.ts";
import { mapRoutes } from "./maps.ts";
import { callRoute } from "./objects/call.ts";
import { objectRoutes } from "./objects/routes.ts";
import { directoryRoutes } from "./directories/routes.ts";
import { directoryServerRoutes } from "./directories/servers.ts";
import { queueRoutes } from "./queues/queues.ts";
import { jobRoutes } from "./queues/jobs.ts";
import { workerRoutes } from "./queues/workers.ts";
import { registerRoutes } from "./registers.ts";
import type { AnswersOf, DataRoute } from "./route.ts";
import { setRoutes } from "./sets.ts";
import { listRoutes } from "./lists.ts";
import { sortedSetRoutes } from "./sorted-sets.ts";
import { streamRoutes } from "./streams.ts";
import { algebraRoutes } from "./algebra.ts";
import { placeRoutes } from "./places.ts";
import { rangeRoutes } from "./ranges.ts";

export const DATA_ROUTES: readonly DataRoute[] = [
  ...keyRoutes,
  ...rangeRoutes,
  ...registerRoutes,
  ...searchRoutes,
  ...inspectRoutes,
  editRoute,
  ...deletionRoutes,
  ...counterRoutes,
  ...setRoutes,
  ...listRoutes,
  ...sortedSetRoutes,
  ...placeRoutes,
  ...algebraRoutes,
  ...mapRoutes,
  ...streamRoutes,
  ...ledgerRoutes,
  ...lockRoutes,
  ...jobRoutes,
  ...workerRoutes,
  ...queueRoutes,
  ...directoryRoutes,
  ...directoryServerRoutes,
  ...objectRoutes,
  callRoute,
  ...batchRoutes,
  inDoubtRoute,
  ...explainRoutes,
];

/** What the routes that the command line uses answer, by their schemas. */
export type DataAnswers = AnswersOf<
  (
    | typeof keyRoutes
    | typeof rangeRoutes
    | typeof ledgerRoutes
    | typeof jobRoutes
    | typeof queueRoutes
    | typeof directoryRoutes
    | typeof objectRoutes
    | [typeof callRoute]
  )[number]
>;
