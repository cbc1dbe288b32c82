/** The Ledgers page: the list of ledgers, and the entries of one. */
import type { ReactNode } from "react";
import { headText } from "../../../src/api/types/ledger/verify.ts";
import { call, type Output, useApi } from "../api/index.ts";
import {
  asking,
  counted,
  DetailPage,
  FormButton,
  type Keyed,
  KeyedPage,
  Line,
  lineOf,
  Lookup,
  PAGE_ROWS,
  Paged,
  ParameterLink,
  REFRESH,
  type Rows,
  type Subject,
  useParameter,
} from "../listing/index.ts";
import { Card, type Column, Empty, Facts, Field, formatCount, formatTime, Loaded } from "../ui/index.ts";
import { EntryDialog, Verification } from "./verify.tsx";

type Listed = Output<"GET /v1/keyspaces/{keyspace}/ledgers">["ledgers"][number];
type Entry = Output<"GET /v1/keyspaces/{keyspace}/ledgers/{key}/entries">["entries"][number];

const LEDGERS: Subject = {
  id: "ledgers",
  title: "Ledgers",
  description: "Append-only histories, with proofs that nothing was changed.",
  primer: {
    title: "No ledgers yet",
    sentence:
      "A ledger hashes its entries into one head: whoever keeps that head can tell later whether history was rewritten. The first entry creates it:",
    snippet: "kvorum ledger append audit 'alice paid 5'",
  },
};

const short = (hash: string): ReactNode => <code>{lineOf(hash, 16)}</code>;

const COLUMNS: readonly Column<Listed>[] = [
  { header: "Root", cell: ({ root }) => short(root) },
  counted("Entries", ({ size }) => size),
];

const ENTRY_COLUMNS: readonly Column<Entry>[] = [
  { header: "Index", cell: ({ index }) => <ParameterLink name="entry" value={String(index)} /> },
  { header: "Time", cell: ({ time }) => formatTime(time) },
  { header: "Data", cell: ({ data }) => <Line value={data} /> },
  { header: "Hash", cell: ({ hash }) => short(hash) },
];

export const LedgersPage = (): ReactNode => (
  <KeyedPage<Listed>
    subject={LEDGERS}
    columns={COLUMNS}
    detail={Ledger}
    list={async (input, signal) => {
      const { ledgers, cursor } = await call("GET /v1/keyspaces/{keyspace}/ledgers", input, signal);
      return { rows: ledgers, cursor };
    }}
  />
);

/**
 * Returns entries newest first. The node reads forwards and stops after 1 MiB, so with large entries the page
 * starts later.
 */
async function entriesBefore(
  at: Keyed["at"],
  before: number | undefined,
  signal: AbortSignal,
): Promise<Rows<Entry, number>> {
  const end = before ?? (await call("GET /v1/keyspaces/{keyspace}/ledgers/{key}", at, signal)).size;
  for (let count = Math.min(PAGE_ROWS, end); count > 0;) {
    const from = end - count;
    const input = asking(at, { from: String(from), limit: String(count) });
    const { entries } = await call("GET /v1/keyspaces/{keyspace}/ledgers/{key}/entries", input, signal);
    if (entries.length === count) return { rows: entries.toReversed(), cursor: from === 0 ? null : from };
    count = entries.length;
  }
  return { rows: [], cursor: null };
}

function Ledger({ heading, at, need }: Keyed): ReactNode {
  const query = useApi("GET /v1/keyspaces/{keyspace}/ledgers/{key}", at, REFRESH);
  const [shown, show] = useParameter("entry");
  const append = (
    <FormButton
      label="Append"
      title="Append an entry"
      need={need}
      initial={{ data: "" }}
      done="The entry is appended."
      submit={(body, send) => send("POST /v1/keyspaces/{keyspace}/ledgers/{key}/append", { ...at, body })}
    >
      {(bind) => (
        <Field
          label="Data"
          description="An entry can never be changed or taken out."
          rows={5}
          mono
          isRequired
          autoFocus
          {...bind("data")}
        />
      )}
    </FormButton>
  );
  return (
    <DetailPage {...heading} actions={append}>
      <Loaded query={query}>
        {(head) => (
          <>
            <Card>
              <Facts
                items={{
                  Entries: formatCount(head.size),
                  "Head, to keep elsewhere": <code>{headText(head)}</code>,
                }}
              />
            </Card>
            <Verification at={at} />
            <Card
              title="Entries"
              description="Open one to check its proof."
              actions={
                <Lookup label="Index" action="Open" onSubmit={(index) => show(index.replace(/[\s,]/g, ""))} />
              }
            >
              <Paged<Entry, number>
                label="Entries"
                of={[at]}
                load={(before, signal) => entriesBefore(at, before, signal)}
                columns={ENTRY_COLUMNS}
                rowKey={({ index }) => index}
                empty={<Empty title="This ledger has no entries" />}
              />
            </Card>
          </>
        )}
      </Loaded>
      {shown !== "" && <EntryDialog at={at} index={shown} close={() => show("")} />}
    </DetailPage>
  );
}
