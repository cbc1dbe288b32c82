/** The Locks page: the list of locks, and the holders of one. */
import type { ReactNode } from "react";
import { MAX_HOLDERS } from "../../../src/api/types/lock/limits.ts";
import { call, type Output, useApi } from "../api/index.ts";
import {
  counted,
  DetailPage,
  type Keyed,
  KeyedPage,
  Line,
  lineOf,
  REFRESH,
  type Subject,
} from "../listing/index.ts";
import {
  ActionButton,
  Card,
  type Column,
  Empty,
  Facts,
  formatCount,
  formatDuration,
  Loaded,
  notify,
  plural,
  Table,
  type Work,
} from "../ui/index.ts";

type Listed = Output<"GET /v1/keyspaces/{keyspace}/locks">["locks"][number];
type Holder = Output<"GET /v1/keyspaces/{keyspace}/locks/{key}">["holders"][number];

const LOCKS: Subject = {
  id: "locks",
  title: "Locks",
  description: "Who holds what, for how long, and how many wait.",
  primer: {
    title: "No lock is held",
    sentence:
      "A lock has an owner for the time of a lease, and a fencing token that keeps earlier owners from writing. This takes one for a minute:",
    snippet: "kvorum exec LOCK.ACQUIRE report worker-1 60000",
  },
};

const modeOf = (permits: number): string =>
  permits === 1 ? "exclusive" : permits === MAX_HOLDERS ? "shared" : plural(permits, "permit");

const COLUMNS: readonly Column<Listed>[] = [
  {
    header: "Held by",
    cell: ({ holder, holders }) =>
      holder && (
        <>
          <Line value={holder.owner} />
          {holders > 1 && ` and ${holders - 1} more`}
        </>
      ),
  },
  { header: "Mode", cell: ({ holder }) => holder && modeOf(holder.permits) },
  { header: "Lease left", end: true, cell: ({ holder }) => holder && formatDuration(holder.ttl) },
  counted("Waiting", ({ waiting }) => waiting),
];

export const LocksPage = (): ReactNode => (
  <KeyedPage<Listed>
    subject={LOCKS}
    columns={COLUMNS}
    detail={Lock}
    list={async (input, signal) => {
      const { locks, cursor } = await call("GET /v1/keyspaces/{keyspace}/locks", input, signal);
      return { rows: locks, cursor };
    }}
  />
);

function Lock(lock: Keyed): ReactNode {
  const query = useApi("GET /v1/keyspaces/{keyspace}/locks/{key}", lock.at, REFRESH);
  const columns: readonly Column<Holder>[] = [
    { header: "Owner", cell: ({ owner }) => <Line value={owner} /> },
    { header: "Value", cell: ({ value }) => value !== "" && <Line value={value} /> },
    { header: "Fencing token", end: true, cell: ({ token }) => token },
    { header: "Lease left", end: true, cell: ({ ttl }) => formatDuration(ttl) },
    { header: "Action", end: true, cell: (holder) => <Break {...lock} holder={holder} /> },
  ];
  return (
    <DetailPage {...lock.heading}>
      <Loaded query={query}>
        {({ holders, waiting }) => (
          <Card>
            <Facts
              items={{
                Mode: holders[0] && modeOf(holders[0].permits),
                Holders: holders.length,
                Waiting: formatCount(waiting),
              }}
            />
            <Table
              label="Holders"
              columns={columns}
              rows={holders}
              rowKey={({ token }) => token}
              empty={<Empty title="This lock is free" />}
            />
          </Card>
        )}
      </Loaded>
    </DetailPage>
  );
}

/** Revokes by token, so that it never affects a later holder. */
function Break({ at, need, holder: { owner, token } }: Keyed & { readonly holder: Holder }): ReactNode {
  const run: Work = async (send) => {
    const { released } = await send("POST /v1/keyspaces/{keyspace}/locks/{key}/release", {
      ...at,
      body: { token },
    });
    notify(released ? `Token ${token} no longer holds the lock.` : "That lease had ended already.");
  };
  const question = {
    title: `Take the lock from ${lineOf(owner)}?`,
    body: `The next in line gets it at once, and writes fenced by token ${token} are refused. The owner learns of it only at its next renewal: until then, work without a fence can run in two places.`,
    action: "Break lock",
    danger: true,
  };
  return (
    <ActionButton small need={need} run={run} confirm={question}>
      Break
    </ActionButton>
  );
}
