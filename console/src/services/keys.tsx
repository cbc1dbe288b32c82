/** The keys of a directory, with their owners. */
import type { ReactNode } from "react";
import { serverLabel } from "../../../src/api/objects/served.ts";
import { call, type Output } from "../api/index.ts";
import {
  asking,
  FormButton,
  type Keyed,
  Line,
  lineOf,
  PAGE_ROWS,
  Paged,
  type Rows,
  useParameter,
} from "../listing/index.ts";
import { Badge, Card, type Column, Empty, Field, Select } from "../ui/index.ts";

type Placement = Output<"GET /v1/keyspaces/{keyspace}/directories/{key}/owners">;

interface KeysProps extends Keyed {
  /** The names of all servers, and of those that take keys. */
  readonly servers: readonly string[];
  readonly up: readonly string[];
  /** How many objects busy servers own without an entry. */
  readonly implicit: number;
}

const namesOf = ({ owners, holder }: Placement): string[] =>
  holder === undefined ? owners.map(({ name }) => name) : [holder];

const COLUMNS: readonly Column<Placement>[] = [
  { header: "Key", cell: ({ key }) => <Line value={key} /> },
  {
    header: "Owner",
    cell: (row) => (
      <>
        {namesOf(row)
          .map((name) => serverLabel(name))
          .join(", ")}{" "}
        {row.moving && <Badge tone="info">moving</Badge>}
      </>
    ),
  },
  { header: "Fencing token", end: true, cell: ({ owners }) => owners.map(({ token }) => token).join(", ") },
];

export function Keys(props: KeysProps): ReactNode {
  const { at, servers, implicit } = props;
  const [server, setServer] = useParameter("server");
  const [wanted, setWanted] = useParameter("find");
  const load = async (from: string | undefined, signal: AbortSignal): Promise<Rows<Placement>> => {
    if (wanted !== "") {
      const found = await call(
        "GET /v1/keyspaces/{keyspace}/directories/{key}/owners",
        asking(at, { of: wanted }),
        signal,
      );
      return { rows: namesOf(found).length === 0 ? [] : [found], cursor: null };
    }
    const input = asking(at, { server: server || undefined, cursor: from, limit: String(PAGE_ROWS) });
    const { keys, cursor } = await call("GET /v1/keyspaces/{keyspace}/directories/{key}/keys", input, signal);
    // A shared key may come once for each of its servers.
    return { rows: [...new Map(keys.map((each) => [each.key, each])).values()], cursor };
  };
  const options = [...new Set(["", ...servers, server])].map((value) => ({
    value,
    label: value || "All servers",
  }));
  const filters = (
    <>
      <Select
        label="Server"
        hideLabel
        value={server}
        onChange={setServer}
        options={options}
        isDisabled={wanted !== ""}
      />
      <Field
        label="Exact key"
        placeholder="Exact key"
        hideLabel
        type="search"
        value={wanted}
        onChange={setWanted}
      />
    </>
  );
  return (
    <Card title="Keys" actions={filters}>
      <Paged<Placement>
        label="Keys"
        of={[at, server, wanted]}
        load={load}
        rowKey={({ key }) => key}
        columns={[
          ...COLUMNS,
          { header: "Action", end: true, cell: (row) => <Move {...props} placement={row} /> },
        ]}
        empty={<Empty title="No key found">A key gets its owner when a client first looks it up.</Empty>}
      />
      {implicit > 0 && <p>Objects without an entry, which only their exact key finds here: {implicit}.</p>}
    </Card>
  );
}

function Move({ at, need, up, placement }: KeysProps & { readonly placement: Placement }): ReactNode {
  const { key } = placement;
  const others = up.filter((server) => !namesOf(placement).includes(server));
  if (others.length === 0) return null;
  return (
    <FormButton
      small
      label="Move"
      title={`Move ${lineOf(key)}`}
      need={need}
      initial={{ to: others[0]! }}
      done="Its owner is told to hand the key over."
      submit={({ to }, send) =>
        send("POST /v1/keyspaces/{keyspace}/directories/{key}/move", { ...at, body: { key, to } })
      }
    >
      {(bind) => (
        <>
          <p>Its owner hands it over with its state. Requests for the key wait meanwhile.</p>
          <Select label="To" options={others} {...bind("to")} />
        </>
      )}
    </FormButton>
  );
}
