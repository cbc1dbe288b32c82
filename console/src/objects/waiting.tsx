/** The work of served objects that does not get done, with buttons that retry or discard it. */
import type { ReactNode } from "react";
import type { Action } from "../../../src/api/objects/waiting.ts";
import { formatAge } from "../../../src/core/text/quantities.ts";
import { type Output, useApi } from "../api/index.ts";
import { Line, REFRESH } from "../listing/index.ts";
import {
  ActionButton,
  Card,
  type Column,
  href,
  Notice,
  notify,
  plural,
  Table,
  type Work,
} from "../ui/index.ts";

const WAITING = "GET /v1/keyspaces/{keyspace}/waiting-work";

type Row = Output<typeof WAITING>["objects"][number]["work"][number] & { readonly object: string };

const DISCARDING =
  "Background work or a timer is cancelled, also a timer that repeats. " +
  "A message is not delivered, and a trigger skips its row. This cannot be undone.";

interface ButtonProps {
  readonly keyspace: string;
  /** The work that the buttons concern. What begins to wait later is left alone. */
  readonly rows: readonly Row[];
  readonly suffix?: string;
}

function Buttons({ keyspace, rows, suffix = "" }: ButtonProps): ReactNode {
  const run =
    (action: Action): Work =>
    async (send) => {
      let done = 0;
      for (const object of new Set(rows.map((row) => row.object))) {
        const ids = rows.flatMap((row) => (row.object === object ? (row.id ?? []) : []));
        const input = { params: { keyspace }, body: { object, ids } };
        done += (await send(`POST /v1/keyspaces/{keyspace}/waiting-work/${action}`, input)).done;
      }
      notify(`${action === "retry" ? "Retried" : "Discarded"} ${plural(done, "task")}.`);
    };
  const need = { role: "write", keyspace } as const;
  const count = rows.filter(({ id }) => id !== null).length;
  const question = { title: `Discard ${plural(count, "task")}?`, body: DISCARDING, action: "Discard" };
  return (
    <div className="row">
      <ActionButton need={need} run={run("retry")}>
        Retry{suffix}
      </ActionButton>
      <ActionButton need={need} run={run("discard")} confirm={question} isDisabled={count === 0}>
        Discard{suffix}
      </ActionButton>
    </div>
  );
}

const columnsOf = (keyspace: string): Column<Row>[] => [
  {
    header: "Object",
    cell: ({ object }) => (
      <a href={href(["objects"], { keyspace, key: object })}>
        <Line value={object} />
      </a>
    ),
  },
  {
    header: "Work",
    cell: ({ what, reason, remedy }) => (
      <div style={{ whiteSpace: "normal", overflowWrap: "anywhere" }}>
        <strong>{what}</strong>
        <div>{reason}</div>
        <div className="muted">{remedy}</div>
      </div>
    ),
  },
  { header: "Waiting for", end: true, cell: ({ ageMilliseconds }) => formatAge(ageMilliseconds) },
  {
    header: "Actions",
    cell: (row) => row.id !== null && <Buttons keyspace={keyspace} rows={[row]} />,
  },
];

/** Of one object, or of a whole keyspace. Shows nothing while nothing waits. */
export function WaitingWork({
  keyspace,
  object,
}: {
  readonly keyspace: string;
  readonly object?: string;
}): ReactNode {
  const query = { object, limit: "20", consistency: "stale" } as const;
  const { data, error } = useApi(WAITING, { params: { keyspace }, query }, REFRESH);
  if (error !== null && !data?.objects.length)
    return (
      <Notice tone="warn" title="Waiting work could not be read">
        {error.message}
      </Notice>
    );
  if (data === undefined || data.objects.length === 0) return null;
  const title = object === undefined ? `Waiting work in ${keyspace}` : "Waiting work";
  const isCut = data.cursor !== null || data.objects.some(({ hasMore }) => hasMore);
  const rows = data.objects.flatMap(({ name, work }) => work.map((each) => ({ ...each, object: name })));
  return (
    <Card
      title={title}
      description={`These tasks fail or are overdue.${isCut ? " More appear once they are done." : ""}`}
      actions={<Buttons keyspace={keyspace} rows={rows} suffix=" these" />}
    >
      <Table<Row>
        label={title}
        columns={columnsOf(keyspace).slice(object === undefined ? 0 : 1)}
        rows={rows}
        rowKey={(row) => JSON.stringify([row.object, row.id, row.what])}
        empty={null}
      />
    </Card>
  );
}
