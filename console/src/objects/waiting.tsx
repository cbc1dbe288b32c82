/** The work of served objects that does not get done, with buttons that retry or discard it. */
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import type { Action } from "../../../src/api/objects/waiting.ts";
import { isDatabase } from "../../../src/core/keys/databases.ts";
import { promisesOf, type Replication } from "../../../src/core/replication/replications.ts";
import { formatAge } from "../../../src/core/text/quantities.ts";
import { call, hasRole, type Output, useApi, useSession } from "../api/index.ts";
import { Line, REFRESH } from "../listing/index.ts";
import {
  ActionButton,
  Button,
  Card,
  type Column,
  Empty,
  href,
  Loaded,
  Notice,
  notify,
  plural,
  Table,
  type Work,
} from "../ui/index.ts";

const WAITING = "GET /v1/keyspaces/{keyspace}/waiting-work";

type Row = Output<typeof WAITING>["objects"][number]["work"][number] & {
  readonly keyspace: string;
  readonly object: string;
};

const rowsOf = (keyspace: string, { objects }: Output<typeof WAITING>): Row[] =>
  objects.flatMap(({ name, work }) => work.map((each) => ({ ...each, keyspace, object: name })));

const keyOf = ({ keyspace, object, id, what }: Row): string => JSON.stringify([keyspace, object, id, what]);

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

const COLUMNS: readonly Column<Row>[] = [
  {
    header: "Object",
    cell: ({ keyspace, object }) => (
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
    cell: (row) => row.id !== null && <Buttons keyspace={row.keyspace} rows={[row]} />,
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
  const rows = rowsOf(keyspace, data);
  return (
    <Card
      title={title}
      description={`These tasks fail or are overdue.${isCut ? " More appear once they are done." : ""}`}
      actions={<Buttons keyspace={keyspace} rows={rows} suffix=" these" />}
    >
      <Table<Row>
        label={title}
        columns={COLUMNS.slice(object === undefined ? 0 : 1)}
        rows={rows}
        rowKey={keyOf}
        empty={null}
      />
    </Card>
  );
}

const MAX_INCOMING = 100;

async function messagesTo(
  to: string,
  mayRead: (keyspace: string) => boolean,
  signal: AbortSignal,
): Promise<Row[]> {
  // By their identity, since an object can be on two pages.
  const rows = new Map<string, Row>();
  for (const { name, replication } of await call("GET /v1/keyspaces", {}, signal)) {
    if (!promisesOf(replication as Replication).ordered || isDatabase(name) || !mayRead(name)) continue;
    for (let cursor: string | null | undefined; cursor !== null && rows.size < MAX_INCOMING;) {
      const page = await call(WAITING, { params: { keyspace: name }, query: { to, cursor } }, signal);
      for (const row of rowsOf(name, page)) rows.set(keyOf(row), row);
      ({ cursor } = page);
    }
  }
  return [...rows.values()].slice(0, MAX_INCOMING);
}

/** Messages are stored with their senders, so this reads all waiting work, and only when it is asked to. */
export function IncomingMessages({ keyspace, object }: Pick<Row, "keyspace" | "object">): ReactNode {
  const session = useSession();
  const to = `${keyspace}:${object.replace(/[*?[\\]/g, "\\$&")}`;
  const query = useQuery({
    queryKey: ["messages to", to],
    queryFn: ({ signal }) =>
      messagesTo(to, (name) => hasRole(session, { role: "read", keyspace: name }), signal),
    enabled: false,
    gcTime: 0,
  });
  const title = "Messages that wait for it";
  const button = (
    <Button isPending={query.isFetching} onPress={() => void query.refetch()}>
      Search all senders
    </Button>
  );
  return (
    <Card
      title={title}
      description={`Up to ${MAX_INCOMING} that it refuses, or that are overdue.`}
      actions={button}
    >
      {query.isFetched && (
        <Loaded query={query}>
          {(rows) => (
            <Table<Row>
              label={title}
              columns={COLUMNS.slice(0, -1)}
              rows={rows}
              rowKey={keyOf}
              empty={<Empty title="No message waits for it" />}
            />
          )}
        </Loaded>
      )}
    </Card>
  );
}
