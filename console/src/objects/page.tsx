/** The Objects page: the objects of replicated and served classes, and the state and log of one. */
import type { ReactNode } from "react";
import { pauseText } from "../../../src/api/objects/crashes.ts";
import { serverLabel, SERVERS_KEY } from "../../../src/api/objects/served.ts";
import { upkeepText } from "../../../src/api/objects/tables.ts";
import { call, type Output, useApi } from "../api/index.ts";
import { Block, DetailPage, type Keyed, KeyedPage, Line, REFRESH, type Subject } from "../listing/index.ts";
import {
  Badge,
  Card,
  type Column,
  Empty,
  Facts,
  formatBytes,
  formatCount,
  formatTime,
  href,
  Loaded,
  Notice,
  plural,
  Table,
} from "../ui/index.ts";
import { Activity, Visitors } from "./activity.tsx";
import { CallMethod } from "./call.tsx";
import { Migrations } from "./migrations.tsx";
import { TableRows } from "./rows.tsx";
import { valueLines } from "./value-text.ts";
import { IncomingMessages, WaitingWork } from "./waiting.tsx";

type Summary = Output<"GET /v1/keyspaces/{keyspace}/objects">["objects"][number];
type Shown = Output<"GET /v1/keyspaces/{keyspace}/objects/{name}">;
type Listed = Summary & { readonly key: string };
type Logged = Shown["log"][number] & { readonly place: number };

const OBJECTS: Subject = {
  id: "objects",
  title: "Objects",
  description: "Instances of your own classes: replicated to every holder, or served by one owner.",
  primer: {
    title: "No objects yet",
    sentence:
      "The typed client replicates a class of your own, whose code runs in your processes. The first call creates an object:",
    snippet:
      'const keyspaces = { auctions: replicated(Auction) };\nconst db = await connect(url, { keyspaces, ensure: true });\nconst lamp = await db.auctions.open("lamp");\nawait lamp.call.bid("ada", 12);',
  },
};

const known = (value: number | null, format: (value: number) => string = formatCount): string | null =>
  value === null ? null : format(value);

const way = (object: Summary): ReactNode =>
  object.problem === null ? <Badge tone="neutral">{object.way}</Badge> : <Badge tone="bad">unreadable</Badge>;

const crashText = ({ work, crashes, pausedUntil }: Summary["crashing"][number]): string =>
  `${work} ${pauseText(crashes, formatTime(pausedUntil))}`;

const COLUMNS: readonly Column<Listed>[] = [
  {
    header: "Way",
    cell: (object) => (
      <>
        {way(object)} {object.crashing.length > 0 && <Badge tone="bad">ends its servers</Badge>}{" "}
        {object.upkeep.length > 0 && <Badge tone="warn">tables not up to date</Badge>}{" "}
        {object.waitingSince !== null && <Badge tone="warn">work waits</Badge>}
      </>
    ),
  },
  { header: "Owner", cell: ({ owner }) => (owner === null ? "–" : <Line value={serverLabel(owner)} />) },
  { header: "Version", end: true, cell: ({ version }) => version ?? "–" },
  { header: "Size", end: true, cell: ({ size }) => known(size, formatBytes) ?? "–" },
  { header: "Calls", end: true, cell: ({ calls }) => known(calls) ?? "–" },
  { header: "Log", end: true, cell: ({ entries }) => known(entries) ?? "–" },
];

const LOG_COLUMNS: readonly Column<Logged>[] = [
  { header: "Time", cell: ({ time }) => formatTime(time) },
  {
    header: "Call",
    cell: ({ call: text }) =>
      text === null ? <Badge tone="warn">malformed entry</Badge> : <Line value={text} />,
  },
  { header: "Entry", cell: ({ entry }) => <Line value={entry} /> },
  { header: "In the state shown", cell: ({ inState }) => (inState ? "yes" : "no") },
];

export const ObjectsPage = (): ReactNode => (
  <KeyedPage<Listed>
    subject={OBJECTS}
    columns={COLUMNS}
    detail={Details}
    above={(keyspace) => <WaitingWork key={keyspace} keyspace={keyspace} />}
    list={async (input, signal) => {
      const { objects, cursor } = await call("GET /v1/keyspaces/{keyspace}/objects", input, signal);
      return { rows: objects.map((object) => ({ ...object, key: object.name })), cursor };
    }}
  />
);

function Details({ heading, at }: Keyed): ReactNode {
  const { keyspace, key: name } = at.params;
  const input = { params: { keyspace, name }, query: at.query };
  const query = useApi("GET /v1/keyspaces/{keyspace}/objects/{name}", input, REFRESH);
  return (
    <DetailPage {...heading}>
      <Loaded query={query}>
        {(object) => (
          <>
            {object.problem !== null && (
              <Notice tone="bad" title="This object cannot be read">
                {object.problem}
              </Notice>
            )}
            {object.crashing.length > 0 && (
              <Notice tone="bad" title="This object ends its servers">
                {object.crashing.map(crashText).join(" ")} Deploying a change of the class ends the pause.
              </Notice>
            )}
            {object.upkeep.length > 0 && (
              <Notice tone="warn" title="Its tables are not up to date">
                {object.upkeep.map(upkeepText).join(" ")}
              </Notice>
            )}
            {object.way === "served" && <WaitingWork keyspace={keyspace} object={object.name} />}
            <Card title={object.way === "served" ? "Now" : "At the last snapshot"}>
              <Facts
                items={{
                  Way: way(object),
                  Owner: object.way === "served" ? <Owner keyspace={keyspace} name={object.owner} /> : null,
                  Version: object.version,
                  "Needs no migrations":
                    (object.migrated ?? 1) > 1 ? `up to version ${object.migrated}` : null,
                  Size: known(object.size, formatBytes),
                  Calls: known(object.calls),
                  Alarm: known(object.alarm, formatTime),
                }}
              />
              <State {...object} />
            </Card>
            {object.way === "served" && (object.version ?? 1) > 1 && <Migrations keyspace={keyspace} />}
            {object.tables.map((table) => (
              <TableRows key={`${keyspace}:${name}:${table.name}`} table={table} {...input} />
            ))}
            {object.way === "replicated" && object.problem === null && <Log {...object} />}
            {object.way === "served" && object.problem === null && (
              <>
                <CallMethod key={`${keyspace}:${name}`} {...input} />
                <Activity {...input} />
              </>
            )}
            <IncomingMessages keyspace={keyspace} object={object.name} />
            <Visitors {...input} />
          </>
        )}
      </Loaded>
    </DetailPage>
  );
}

function Owner({ keyspace, name }: { readonly keyspace: string; readonly name: string | null }): ReactNode {
  if (name === null) return "none until its next call";
  return (
    <a href={href(["services"], { keyspace, key: SERVERS_KEY })}>
      <Line value={serverLabel(name)} />
    </a>
  );
}

function State({ state, size, problem }: Shown): ReactNode {
  if (problem !== null) return null;
  if (state === null)
    return (
      <p className="muted">{size === null ? "It has no snapshot yet." : "Its state is too large to show."}</p>
    );
  return <Block title="State" value={state.text} format={valueLines} />;
}

function Log({ log, entries }: Shown): ReactNode {
  return (
    <Card title="Recent calls" description={`The log has ${plural(entries ?? 0, "entry", "entries")}.`}>
      <Table
        label="Recent calls"
        columns={LOG_COLUMNS}
        rows={log.map((logged, place) => ({ ...logged, place }))}
        rowKey={({ place }) => place}
        empty={<Empty title="No recent calls" />}
      />
    </Card>
  );
}
