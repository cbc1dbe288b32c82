/** The Queues page: the list of queues, and the detail of one. */
import type { ReactNode } from "react";
import { JOB_STATES } from "../../../src/api/types/queue/limits.ts";
import { call, hasCode, type Output, useApi } from "../api/index.ts";
import {
  counted,
  DetailPage,
  type Keyed,
  KeyedPage,
  ParameterLink,
  REFRESH,
  type Subject,
  useParameter,
} from "../listing/index.ts";
import {
  Badge,
  Card,
  type Column,
  Empty,
  Facts,
  formatCount,
  formatDuration,
  Loaded,
  plural,
  Tabs,
} from "../ui/index.ts";
import { AddJob, PauseOrResume, RetryAll } from "./actions.tsx";
import { Jobs } from "./jobs.tsx";

type Stats = Output<"GET /v1/keyspaces/{keyspace}/queues/{key}">;
type Listed = Output<"GET /v1/keyspaces/{keyspace}/queues">["queues"][number];

const QUEUES: Subject = {
  id: "queues",
  title: "Queues",
  description: "Jobs that wait, run or have failed for good.",
  primer: {
    title: "No queues yet",
    sentence:
      "A queue leases each job to one worker at a time, and retries it until it succeeds or runs out of attempts. The first job creates it:",
    snippet: `kvorum exec QUEUE.ADD mail '{"to":"ada"}'`,
  },
};

const stateOf = ({ paused, heldGroups }: Stats): ReactNode => (
  <>
    <Badge tone={paused ? "warn" : "good"}>{paused ? "paused" : "running"}</Badge>{" "}
    {heldGroups > 0 && <Badge tone="bad">{plural(heldGroups, "group")} held</Badge>}
  </>
);
const longestRun = ({ oldestActiveId, oldestActiveAge }: Stats): string | null =>
  oldestActiveId === null ? null : formatDuration(oldestActiveAge);
const longestWait = ({ waiting, oldestAge }: Stats): string | null =>
  waiting > 0 ? formatDuration(oldestAge) : null;

const COLUMNS: readonly Column<Listed>[] = [
  { header: "State", cell: stateOf },
  counted("Waiting", ({ waiting }) => waiting),
  counted("Delayed", ({ delayed }) => delayed),
  counted("Active", ({ active }) => active),
  {
    header: "Dead",
    end: true,
    cell: ({ dead }) => (dead > 0 ? <Badge tone="bad">{formatCount(dead)}</Badge> : 0),
  },
  { header: "Longest wait", end: true, cell: longestWait },
  { header: "Longest run", end: true, cell: longestRun },
];

export const QueuesPage = (): ReactNode => (
  <KeyedPage<Listed>
    subject={QUEUES}
    columns={COLUMNS}
    detail={Queue}
    implied="default"
    list={async (input, signal) => {
      const { queues, cursor } = await call("GET /v1/keyspaces/{keyspace}/queues", input, signal);
      return { rows: queues, cursor };
    }}
  />
);

const factsOf = (stats: Stats): Record<string, ReactNode> => ({
  State: stateOf(stats),
  "Longest wait": longestWait(stats),
  "Longest run": stats.oldestActiveId && (
    <>
      {longestRun(stats)}, <ParameterLink name="job" value={stats.oldestActiveId} />
    </>
  ),
  "Total added": formatCount(stats.totals.added),
  "Total completed": formatCount(stats.totals.completed),
  "Failed attempts": formatCount(stats.totals.failed),
  Concurrency: stats.concurrency ?? "no limit",
  Rate:
    stats.rate === null ? "no limit" : `${formatCount(stats.rate.max)} in ${formatDuration(stats.rate.per)}`,
  Schedules: stats.schedules,
});

function Queue(queue: Keyed): ReactNode {
  const query = useApi("GET /v1/keyspaces/{keyspace}/queues/{key}", queue.at, REFRESH);
  // The statistics of a queue that does not exist are those of an empty one.
  const isMissing = hasCode(
    useApi("GET /v1/keyspaces/{keyspace}/keys/{key}/contents", queue.at, REFRESH).error,
    "no-such-key",
  );
  const [wanted, setState] = useParameter("state");
  const state = JOB_STATES.find((each) => each === wanted) ?? "waiting";
  const actions = query.data && (
    <>
      {!isMissing && <RetryAll {...queue} dead={query.data.dead} />}
      {!isMissing && <PauseOrResume {...queue} paused={query.data.paused} />}
      <AddJob {...queue} />
    </>
  );
  return (
    <DetailPage {...queue.heading} actions={actions}>
      <Loaded query={query}>
        {(stats) =>
          isMissing ? (
            <Card>
              <Empty title="No such queue">Its first job creates it.</Empty>
            </Card>
          ) : (
            <>
              <Card>
                <Facts items={factsOf(stats)} />
              </Card>
              <Tabs
                label="Jobs by state"
                value={state}
                onChange={setState}
                tabs={JOB_STATES.map((id) => ({
                  id,
                  label: (
                    <>
                      {id} <Badge>{formatCount(stats[id])}</Badge>
                    </>
                  ),
                }))}
              >
                <Jobs {...queue} state={state} />
              </Tabs>
            </>
          )
        }
      </Loaded>
    </DetailPage>
  );
}
