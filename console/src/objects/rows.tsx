/** A table of a served object: its rows in pages, by key or by an index. */
import { type ReactNode, useState } from "react";
import { call, type Input, type Output } from "../api/index.ts";
import { Block, Line, lineOf, PAGE_ROWS, Paged } from "../listing/index.ts";
import { Button, Card, type Column, Dialog, Empty, Field, formatBytes, plural, Select } from "../ui/index.ts";
import { fieldTexts, valueLines } from "./value-text.ts";

const OBJECT = "GET /v1/keyspaces/{keyspace}/objects/{name}";
const ROWS = "GET /v1/keyspaces/{keyspace}/objects/{name}/rows";
const MAX_LISTED_FIELDS = 16;
const ALL_ROWS = { by: "", equals: "", from: "", to: "" };

type Row = Output<typeof ROWS>["rows"][number];

interface RowsProps extends Pick<Input<typeof OBJECT>, "params" | "query"> {
  readonly table: Output<typeof OBJECT>["tables"][number];
}

function RowFields({ value }: { readonly value: unknown }): ReactNode {
  const texts = fieldTexts(value);
  const more = texts.splice(MAX_LISTED_FIELDS).length;
  return (
    <div className="row-fields">
      {texts.map((text) => (
        <Line key={text} value={text} />
      ))}
      {more > 0 && <span className="muted">and {plural(more, "more field")}</span>}
    </div>
  );
}

export function TableRows({ table: { name, rows, bytes, indexes }, params, query }: RowsProps): ReactNode {
  const [search, setSearch] = useState(ALL_ROWS);
  const [order, setOrder] = useState("descending");
  const [opened, open] = useState<Row | null>(null);
  const { by, equals } = search;
  const bound = by === "" || equals !== "" ? "key" : "value";
  const input = (part: keyof typeof search, label: string): ReactNode => (
    <Field
      label={label}
      type="search"
      mono
      value={search[part]}
      onChange={(text) => setSearch({ ...search, [part]: text })}
    />
  );
  const asked = {
    ...query,
    ...Object.fromEntries(Object.entries(search).filter(([, text]) => text !== "")),
    table: name,
    reverse: String(order === "descending"),
    limit: String(PAGE_ROWS),
  };
  const indexed = indexes.map(({ field, built }) => ({
    value: field,
    label: built ? field : `${field} (being built)`,
  }));
  const columns: Column<Row>[] = [
    { header: "Key", cell: ({ key }) => <Line value={key} /> },
    { header: "Value", cell: ({ value }) => <RowFields value={value} /> },
    {
      header: "Details",
      end: true,
      cell: (row) => (
        <Button small onPress={() => open(row)}>
          Show
        </Button>
      ),
    },
  ];
  return (
    <Card title={`Table ${name}`} description={`${plural(rows, "row")}, ${formatBytes(bytes)}.`}>
      <div className="row">
        <Select
          label="Index"
          options={[{ value: "", label: "(by key)" }, ...indexed]}
          value={by}
          onChange={(field) => setSearch({ ...ALL_ROWS, by: field })}
        />
        {input("equals", by === "" ? "Key" : "Value")}
        {input("from", `From ${bound}`)}
        {input("to", `To ${bound}`)}
        <Select label="Order" options={["descending", "ascending"]} value={order} onChange={setOrder} />
      </div>
      <Paged<Row & { readonly place: number }>
        label={`Rows of ${name}`}
        of={[params, asked]}
        load={async (cursor, signal) => {
          const page = await call(ROWS, { params, query: { ...asked, cursor } }, signal);
          // An index lists a row under each element of an array, so keys can repeat.
          return { ...page, rows: page.rows.map((row, place) => ({ ...row, place })) };
        }}
        columns={columns}
        rowKey={({ place }) => place}
        empty={
          <Empty title="No rows">
            {by !== "" && 'A value is JSON, text or a date: 12, "12", ada or 2026-01-31.'}
          </Empty>
        }
      />
      {opened && (
        <Dialog title={`Row ${lineOf(opened.key, Infinity)}`} closeLabel="Close" onClose={() => open(null)}>
          <p className="muted">Written by version {opened.version} of its class.</p>
          <Block title="Row" value={JSON.stringify(opened.value)} format={valueLines} />
        </Dialog>
      )}
    </Card>
  );
}
