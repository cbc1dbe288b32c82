/** What goes on at an object now: its visitors, and the background work, timers and recent calls of a served one. */
import type { ReactNode } from "react";
import { type Input, type Output, useApi } from "../api/index.ts";
import { Line, REFRESH } from "../listing/index.ts";
import {
  Card,
  type Column,
  Empty,
  formatDuration,
  formatTime,
  href,
  Loaded,
  Notice,
  plural,
  Table,
} from "../ui/index.ts";

const VISITORS = "GET /v1/keyspaces/{keyspace}/objects/{name}/visitors";
const ACTIVITY = "GET /v1/keyspaces/{keyspace}/objects/{name}/activity";

const VISITOR_COLUMNS: readonly Column<Output<typeof VISITORS>["visitors"][number]>[] = [
  { header: "Visitor", cell: ({ id }) => <Line value={id} /> },
  { header: "Since", cell: ({ since }) => formatTime(since) },
];

const WORK_COLUMNS: readonly Column<Output<typeof ACTIVITY>["work"][number]>[] = [
  { header: "Call", cell: ({ call }) => <Line value={call} /> },
  { header: "Started", cell: ({ startedAt }) => formatTime(startedAt) },
  {
    header: "Attempts",
    end: true,
    cell: ({ attempts, error }) => (error === undefined ? attempts : `${attempts} (failed)`),
  },
];

const TIMER_COLUMNS: readonly Column<Output<typeof ACTIVITY>["timers"][number]>[] = [
  { header: "Timer", cell: ({ name }) => <Line value={name} /> },
  { header: "Method", cell: ({ method }) => <Line value={method} /> },
  { header: "Due", cell: ({ at }) => formatTime(at) },
  { header: "Failures", end: true, cell: ({ failures }) => failures },
];

function Sender({ address }: { readonly address: string }): ReactNode {
  const colon = address.indexOf(":");
  return (
    <a href={href(["objects"], { keyspace: address.slice(0, colon), key: address.slice(colon + 1) })}>
      <Line value={address} />
    </a>
  );
}

const CALL_COLUMNS: readonly Column<Output<typeof ACTIVITY>["recentCalls"][number]>[] = [
  { header: "Time", cell: ({ at }) => formatTime(at) },
  { header: "Method", cell: ({ method }) => <Line value={method} /> },
  { header: "Sender", cell: ({ sender }) => (sender ? <Sender address={sender} /> : "–") },
  { header: "Visitor", cell: ({ caller }) => (caller === null ? "–" : <Line value={caller} />) },
  { header: "Error", cell: ({ error }) => (error === null ? "–" : <Line value={error} />) },
  { header: "Took", end: true, cell: ({ duration }) => formatDuration(duration) },
];

interface ListProps<Row> {
  readonly title: string;
  readonly description: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
}

function List<Row extends object>({ title, description, columns, rows }: ListProps<Row>): ReactNode {
  return (
    <Card title={title} description={description}>
      <Table<Row & { readonly place: number }>
        label={title}
        columns={columns}
        rows={rows.map((row, place) => ({ ...row, place }))}
        rowKey={({ place }) => place}
        empty={<Empty title={`No ${title.toLowerCase()}`} />}
      />
    </Card>
  );
}

export function Visitors(input: Input<typeof VISITORS>): ReactNode {
  const query = useApi(VISITORS, input, REFRESH);
  return (
    <Loaded query={query}>
      {({ count, visitors }) => (
        <List
          title="Visitors"
          description={`Open in ${plural(count, "page")}.`}
          columns={VISITOR_COLUMNS}
          rows={visitors}
        />
      )}
    </Loaded>
  );
}

export function Activity(input: Input<typeof ACTIVITY>): ReactNode {
  const query = useApi(ACTIVITY, input, REFRESH);
  return (
    <Loaded query={query}>
      {({ work, timers, recentCalls, running, waiting, problem }) => (
        <>
          <List
            title="Background work"
            description="Started, and not yet ended. Up to 100, the oldest first."
            columns={WORK_COLUMNS}
            rows={work}
          />
          <List
            title="Timers"
            description="Up to 100, the next first."
            columns={TIMER_COLUMNS}
            rows={timers}
          />
          {problem === null ? (
            <List
              title="Recent calls"
              description={
                running === null
                  ? "Those that its owner remembers."
                  : `${running}() is running, with ${plural(waiting, "call")} behind it.`
              }
              columns={CALL_COLUMNS}
              rows={recentCalls}
            />
          ) : (
            <Notice tone="warn" title="Its owner did not report its recent calls">
              {problem}
            </Notice>
          )}
        </>
      )}
    </Loaded>
  );
}
