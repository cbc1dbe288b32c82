/** The Transactions page. */
import type { ReactNode } from "react";
import { reasonOfAdminDetail } from "../../../src/core/reasons.ts";
import { call, type Output, useApi } from "../api/index.ts";
import {
  counted,
  DetailPage,
  Frame,
  KeyspaceList,
  Line,
  type Placed,
  REFRESH,
  type Subject,
  useParameter,
} from "../listing/index.ts";
import {
  ActionButton,
  Badge,
  Card,
  type Column,
  Empty,
  Facts,
  formatCount,
  formatDuration,
  href,
  Loaded,
  Notice,
  notify,
  plural,
  Table,
  type Work,
} from "../ui/index.ts";

type InDoubt = Output<"GET /v1/keyspaces/{keyspace}/transactions">["transactions"][number];

const TRANSACTIONS: Subject = {
  id: "transactions",
  title: "Transactions in doubt",
  description: "Those that began over a second ago, and hold keys while they wait for their outcome.",
  primer: {
    title: "No transaction is in doubt",
    sentence:
      "A transaction over several shards, like this one, holds its keys for a few milliseconds. It shows up here only when its coordinator hangs or the shard that decides is down.",
    snippet: "MULTI\nDECRBY account:ada 5\nINCRBY account:bob 5\nEXEC",
  },
};

const COLUMNS: readonly Column<Placed<InDoubt>>[] = [
  {
    header: "Transaction",
    cell: ({ id, keyspace }) => (
      <a href={href([TRANSACTIONS.id], { keyspace, id })}>
        <Line value={id} />
      </a>
    ),
  },
  { header: "Decided by", cell: ({ decider }) => <Shard group={decider} /> },
  counted("Keys held", ({ parts }) => parts.reduce((sum, { held }) => sum + held, 0)),
  { header: "Age", end: true, cell: ({ age }) => formatDuration(age) },
];

const PART_COLUMNS: readonly Column<InDoubt["parts"][number]>[] = [
  { header: "Prepared at", cell: ({ group }) => <Shard group={group} /> },
  {
    header: "Keys held",
    cell: ({ keys, held }) => (
      <>
        {keys.map(({ key, access }, i) => (
          <p key={i}>
            <Line value={key} /> <Badge>{access}</Badge>
          </p>
        ))}
        {held > keys.length && <p className="muted">and {formatCount(held - keys.length)} more</p>}
      </>
    ),
  },
];

const gapsOf = (unreachable: readonly number[]): string[] =>
  unreachable.length === 0 ? [] : [`${plural(unreachable.length, "shard")} did not answer.`];

export function TransactionsPage(): ReactNode {
  const [id] = useParameter("id");
  const [keyspace] = useParameter("keyspace");
  return (
    <Frame selected={id || null}>
      {id === "" ? (
        <KeyspaceList<InDoubt>
          subject={TRANSACTIONS}
          columns={COLUMNS}
          nameOf={(row) => row.id}
          list={async ({ params, query }, signal) => {
            const input = { params, query: { ...query, olderThan: "1s" } };
            const page = await call("GET /v1/keyspaces/{keyspace}/transactions", input, signal);
            return { rows: page.transactions, cursor: page.cursor, gaps: gapsOf(page.unreachable) };
          }}
        />
      ) : (
        <Transaction id={id} keyspace={keyspace || "default"} />
      )}
    </Frame>
  );
}

function Shard({ group }: { readonly group: number }): ReactNode {
  const [name = `group ${group}`] = (useApi("GET /v1/keyspaces").data ?? []).flatMap((keyspace) =>
    keyspace.shardList
      .filter((each) => each.group === group)
      .map(({ shard }) => `shard ${shard} of ${keyspace.name}`),
  );
  return <a href={href(["cluster"], { group: String(group) })}>{name}</a>;
}

function Coordinator({ id }: { readonly id: number }): ReactNode {
  const member = useApi("GET /v1/members", {}, REFRESH).data?.members.find((each) => each.id === id);
  return member === undefined ? `node ${id}` : `${member.name} (${member.state})`;
}

function Transaction({ id, keyspace }: { readonly id: string; readonly keyspace: string }): ReactNode {
  const input = { params: { keyspace }, query: { cursor: id, limit: "1" } };
  const query = useApi("GET /v1/keyspaces/{keyspace}/transactions", input, REFRESH);
  const found = query.data?.transactions.find((each) => each.id === id);
  return (
    <DetailPage
      subject={TRANSACTIONS}
      title={id}
      description={`In the keyspace ${keyspace}`}
      actions={found && <Settle {...found} />}
    >
      <Loaded query={query}>
        {({ unreachable }) =>
          found === undefined ? (
            <Empty title={gapsOf(unreachable)[0] ?? "This transaction holds no keys here"} />
          ) : (
            <>
              <Notice tone="warn" title="Requests for its keys wait, and then fail">
                Only <Shard group={found.decider} /> knows whether it has committed. If that shard is down,
                bring its nodes back: the transaction then ends by itself.
              </Notice>
              <Card>
                <Facts
                  items={{
                    Age: formatDuration(found.age),
                    Coordinator: <Coordinator id={found.coordinator} />,
                  }}
                />
                <Table
                  label="Parts"
                  columns={PART_COLUMNS}
                  rows={found.parts}
                  rowKey={({ group }) => group}
                />
              </Card>
            </>
          )
        }
      </Loaded>
    </DetailPage>
  );
}

const SETTLE = {
  title: "Settle this transaction now?",
  body: "If the deciding shard has committed it, it is completed; otherwise it is aborted. It is never done in part: while that shard does not answer, the keys stay held.",
  action: "Settle",
};

function Settle({ id, parts }: InDoubt): ReactNode {
  const run: Work = async (send) => {
    const answers = await Promise.all(
      parts.map(({ group }) => send("POST /v1/admin", { body: { type: "transaction-settle", id, group } })),
    );
    const outcome = answers.find(({ detail }) => reasonOfAdminDetail(detail) !== "not-in-doubt")?.detail;
    notify(outcome === undefined ? "The transaction had ended already." : `The transaction is ${outcome}.`);
  };
  return (
    <ActionButton variant="primary" need={{ role: "admin" }} run={run} confirm={SETTLE}>
      Settle
    </ActionButton>
  );
}
