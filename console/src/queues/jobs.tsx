/** The jobs of a queue in one state. */
import type { ReactNode } from "react";
import type { JobState } from "../../../src/api/types/queue/limits.ts";
import { call, hasCode, type Output, useApi } from "../api/index.ts";
import {
  asking,
  base64url,
  Block,
  counted,
  type JsonBytes,
  type Keyed,
  Line,
  lineOf,
  Lookup,
  PAGE_ROWS,
  Paged,
  ParameterLink,
  REFRESH,
  useParameter,
} from "../listing/index.ts";
import {
  ActionButton,
  type Column,
  Dialog,
  Empty,
  Facts,
  formatRelative,
  formatTime,
  Loaded,
  notify,
  type Work,
} from "../ui/index.ts";

type Job = Output<"GET /v1/keyspaces/{keyspace}/queues/{key}/jobs/{id}">;

const line = (value: JsonBytes | null): ReactNode => value !== null && <Line value={value} />;
const time = (at: number | null): string | null => (at === null ? null : formatTime(at));
const attempts = (job: Job): string => `${job.attempt} of ${job.attempts}`;

const DATA: Column<Job> = { header: "Data", cell: ({ data }) => line(data) };
const ERROR: Column<Job> = { header: "Last error", cell: ({ error }) => line(error) };
const DUE: Column<Job> = { header: "Due", cell: ({ dueAt }) => formatRelative(dueAt) };
const FINISHED: Column<Job> = { header: "Finished", cell: ({ finishedAt }) => time(finishedAt) };

const COLUMNS: Readonly<Record<JobState, readonly Column<Job>[]>> = {
  waiting: [DATA, DUE, counted("Priority", ({ priority }) => priority)],
  delayed: [DATA, ERROR, DUE],
  blocked: [
    DATA,
    { header: "Group", cell: ({ group }) => line(group) },
    counted("Pending children", (job) => job.pendingChildren),
  ],
  active: [
    DATA,
    { header: "Progress", cell: ({ progress }) => line(progress) },
    { header: "Started", cell: ({ startedAt }) => startedAt && formatRelative(startedAt) },
  ],
  completed: [{ header: "Result", cell: ({ result }) => line(result) }, FINISHED],
  dead: [
    DATA,
    ERROR,
    { header: "Holds group", cell: ({ holdsGroup, group }) => holdsGroup && line(group) },
    FINISHED,
  ],
};

export function Jobs({ state, ...queue }: Keyed & { readonly state: JobState }): ReactNode {
  const [shown, show] = useParameter("job");
  return (
    <>
      <Lookup label="Job id" action="Find" onSubmit={show} />
      <Paged<Job>
        label="Jobs"
        of={[queue.at, state]}
        load={async (from, signal) => {
          const input = asking(queue.at, { state, cursor: from, limit: String(PAGE_ROWS) });
          const { jobs, cursor } = await call(
            "GET /v1/keyspaces/{keyspace}/queues/{key}/jobs",
            input,
            signal,
          );
          return { rows: jobs, cursor };
        }}
        columns={[
          { header: "Job", cell: ({ id }) => <ParameterLink name="job" value={id} /> },
          ...COLUMNS[state],
          { header: "Attempts", end: true, cell: attempts },
        ]}
        rowKey={({ id }) => id}
        empty={<Empty title={`No job is ${state}`} />}
      />
      {shown !== "" && <JobDialog {...queue} id={shown} close={() => show("")} />}
    </>
  );
}

function JobDialog({
  at,
  need,
  id,
  close,
}: Keyed & { readonly id: string; readonly close: () => void }): ReactNode {
  const input = { ...at, params: { ...at.params, id: base64url(id) } };
  const read = useApi("GET /v1/keyspaces/{keyspace}/queues/{key}/jobs/{id}", input, REFRESH);
  const query = hasCode(read.error, "unknown-job") ? { data: undefined, error: read.error } : read;
  const retry: Work = async (send) => {
    const { done } = await send("POST /v1/keyspaces/{keyspace}/queues/{key}/retry", {
      ...at,
      body: { ids: [id] },
    });
    notify(done === 0 ? "The job is no longer dead." : "The job starts over.");
    close();
  };
  const remove: Work = async (send) => {
    const { deleted } = await send("DELETE /v1/keyspaces/{keyspace}/queues/{key}/jobs/{id}", input);
    notify(deleted ? "The job is removed." : "The job was gone already.");
    close();
  };
  const question = {
    title: `Remove job ${lineOf(id)}?`,
    body: query.data?.holdsGroup
      ? "Its data is gone for good, and its group goes on without it."
      : "Its data and result are gone for good. A worker that is running it can no longer complete it.",
    action: "Remove",
    danger: true,
  };
  const actions = query.data && (
    <>
      <ActionButton need={need} run={remove} confirm={question}>
        Remove
      </ActionButton>
      {query.data.state === "dead" && (
        <ActionButton variant="primary" need={need} run={retry}>
          Retry
        </ActionButton>
      )}
    </>
  );
  return (
    <Dialog title={`Job ${lineOf(id)}`} onClose={close} actions={actions}>
      <Loaded query={query}>
        {(job) => (
          <>
            <Facts
              items={{
                State: job.state,
                Attempts: attempts(job),
                Priority: job.priority,
                Group: job.group,
                Parent: job.parent && <ParameterLink name="job" value={job.parent} />,
                Added: time(job.addedAt),
                Due: time(job.dueAt),
                Started: time(job.startedAt),
                "Lease ends": time(job.leaseEndsAt),
                Finished: time(job.finishedAt),
              }}
            />
            <Block title="Data" value={job.data} />
            <Block title="Progress" value={job.progress} />
            <Block title="Result" value={job.result} />
            <Block title="Last error" value={job.error} />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}
