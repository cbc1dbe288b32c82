/** The Services page: the list of directories, and the servers of one. */
import type { ReactNode } from "react";
import { call, type Output, useApi } from "../api/index.ts";
import { counted, DetailPage, type Keyed, KeyedPage, Line, REFRESH, type Subject } from "../listing/index.ts";
import {
  ActionButton,
  Badge,
  Card,
  type Column,
  Empty,
  Facts,
  formatCompact,
  formatCount,
  formatDuration,
  Loaded,
  notify,
  plural,
  Table,
  type Tone,
  type Work,
} from "../ui/index.ts";
import { Keys } from "./keys.tsx";

type Listed = Output<"GET /v1/keyspaces/{keyspace}/directories">["directories"][number];
type Server = Listed["servers"][number];

const SERVICES: Subject = {
  id: "services",
  title: "Services",
  description: "Directories: which of your servers owns which key.",
  primer: {
    title: "No services yet",
    sentence:
      "A directory gives each key of your service, such as a chat room, to one of its servers, and to another when that one fails. This registers a server for a minute, and gives it a key:",
    snippet:
      "kvorum exec DIRECTORY.JOIN chat http://a:8080 NAME a TTL 60000\nkvorum exec DIRECTORY.LOOKUP chat room-1",
  },
};

const TONES: Readonly<Record<Server["status"], Tone>> = {
  up: "good",
  draining: "warn",
  shunned: "bad",
  replaced: "neutral",
};

const upOf = (servers: readonly Server[]): string[] =>
  servers.filter(({ status }) => status === "up").map(({ name }) => name);

function health({ servers }: Pick<Listed, "servers">): ReactNode {
  const up = upOf(servers).length;
  return (
    <Badge tone={up === 0 ? "bad" : up < servers.length ? "warn" : "good"}>
      {up} of {servers.length} up
    </Badge>
  );
}

const COLUMNS: readonly Column<Listed>[] = [
  { header: "Servers", cell: health },
  counted("Keys", ({ keys }) => keys),
  counted("Moving", ({ moving }) => moving),
];

const SERVER_COLUMNS: readonly Column<Server>[] = [
  { header: "Server", cell: ({ name }) => <Line value={name} /> },
  { header: "Status", cell: ({ status }) => <Badge tone={TONES[status]}>{status}</Badge> },
  { header: "Address", cell: ({ url }) => <Line value={url} /> },
  { header: "Zone", cell: ({ zone }) => zone },
  counted("Keys", ({ keys }) => keys),
  { header: "Load", end: true, cell: ({ load }) => formatCompact(load) },
  { header: "Lease left", end: true, cell: ({ ttl }) => formatDuration(ttl) },
];

export const ServicesPage = (): ReactNode => (
  <KeyedPage<Listed>
    subject={SERVICES}
    columns={COLUMNS}
    detail={Service}
    list={async (input, signal) => {
      const { directories, cursor } = await call("GET /v1/keyspaces/{keyspace}/directories", input, signal);
      return { rows: directories, cursor };
    }}
  />
);

function Service(service: Keyed): ReactNode {
  const query = useApi("GET /v1/keyspaces/{keyspace}/directories/{key}", service.at, REFRESH);
  const up = upOf(query.data?.servers ?? []);
  const action = (server: Server): ReactNode =>
    server.status !== "replaced" && <DrainOrResume {...service} server={server} isLast={up.length === 1} />;
  return (
    <DetailPage {...service.heading} actions={up.length > 1 && <Rebalance {...service} />}>
      <Loaded query={query}>
        {(info) => (
          <>
            <Card>
              <Facts
                items={{
                  Servers: health(info),
                  Keys: formatCount(info.keys),
                  Moving: formatCount(info.moving),
                  "Waiting for a server": formatCount(info.parked),
                }}
              />
              <Table
                label="Servers"
                columns={[...SERVER_COLUMNS, { header: "Action", end: true, cell: action }]}
                rows={info.servers}
                rowKey={({ lease }) => lease}
                empty={<Empty title="No server has a lease" />}
              />
            </Card>
            <Keys
              {...service}
              servers={info.servers.map(({ name }) => name)}
              up={up}
              implicit={info.servers.reduce((sum, { implicit = 0 }) => sum + implicit, 0)}
            />
          </>
        )}
      </Loaded>
    </DetailPage>
  );
}

function DrainOrResume({
  at,
  need,
  server: { name, status, keys },
  isLast,
}: Keyed & { readonly server: Server; readonly isLast: boolean }): ReactNode {
  const drains = status === "up";
  const verb = drains ? "drain" : "resume";
  const question = {
    title: `Drain ${name}?`,
    body: isLast
      ? "It is the only server that is up. No key gets a new owner until another one is up, or you resume this one."
      : `It hands ${plural(keys, "key")} to the other servers, and gets no new ones until you resume it. Requests for a key wait while it moves.`,
    action: "Drain",
    danger: true,
  };
  return (
    <ActionButton
      small
      need={need}
      confirm={drains ? question : undefined}
      done={drains ? `${name} is draining.` : `${name} takes keys again.`}
      run={(send) =>
        send(`POST /v1/keyspaces/{keyspace}/directories/{key}/${verb}`, { ...at, body: { server: name } })
      }
    >
      {drains ? "Drain" : "Resume"}
    </ActionButton>
  );
}

function Rebalance({ at, need }: Keyed): ReactNode {
  const run: Work = async (send) => {
    const { moves } = await send("POST /v1/keyspaces/{keyspace}/directories/{key}/rebalance", {
      ...at,
      body: {},
    });
    notify(
      moves > 0
        ? `Moving ${plural(moves, "key")}.`
        : "Nothing to move: the load is even, or keys are still moving.",
    );
  };
  const question = {
    title: "Rebalance this service?",
    body: "Some keys move from servers above their share of the load to those below. Requests for a key wait while it moves.",
    action: "Rebalance",
  };
  return (
    <ActionButton need={need} run={run} confirm={question}>
      Rebalance
    </ActionButton>
  );
}
