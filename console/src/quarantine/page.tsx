/** The Quarantine page. */
import type { ReactNode } from "react";
import type { Incident } from "../../../src/api/quarantine.ts";
import { describeHarm } from "../../../src/node/catalog/quarantine/cases.ts";
import { hasRole, type Output, useApi, useSession } from "../api/index.ts";
import {
  DetailPage,
  Frame,
  Line,
  ListPage,
  ParameterLink,
  Primer,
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
  formatRelative,
  formatTime,
  href,
  Loaded,
  Notice,
  Table,
} from "../ui/index.ts";

type Info = Output<"GET /v1/quarantine">;
type Case = Info["cases"][number];
type HeldWrite = Info["held"][number];

const QUARANTINE: Subject = {
  id: "quarantine",
  title: "Quarantine",
  description: "Requests that have ended or stalled a process.",
  primer: {
    title: "Nothing is in quarantine",
    sentence:
      "When a request ends or stalls a node, all nodes refuse it for a while, so that retries cannot take them down too. This needs no set-up. From a terminal:",
    snippet: "kvorum quarantine list",
  },
};

const stateOf = ({ state }: Case): ReactNode => (
  <Badge tone={state === "quarantined" ? "bad" : "warn"}>{state}</Badge>
);

const COLUMNS: readonly Column<Case>[] = [
  {
    header: "Request",
    cell: ({ request, fingerprint }) => (
      <a href={href([QUARANTINE.id], { fingerprint })}>
        <Line value={request} />
      </a>
    ),
  },
  { header: "Sent to", cell: ({ service }) => service ?? "Kvorum" },
  { header: "State", cell: stateOf },
  { header: "What it did", cell: describeHarm },
  { header: "Ends", end: true, cell: ({ until }) => formatRelative(until) },
];

const EVIDENCE: Readonly<Record<Incident["evidence"], string>> = {
  proof: "It was seen to do it",
  noted: "It was singled out, and running",
  bystander: "It was unanswered at the time",
};

const INCIDENT_COLUMNS: readonly Column<Incident>[] = [
  { header: "Victim", cell: ({ victim }) => victim },
  { header: "Time", cell: ({ at }) => formatTime(at) },
  { header: "Harm", cell: ({ harm }) => harm },
  { header: "Evidence", cell: ({ evidence }) => EVIDENCE[evidence] },
];

export function QuarantinePage(): ReactNode {
  const query = useApi("GET /v1/quarantine", {}, REFRESH);
  const [fingerprint] = useParameter("fingerprint");
  const seesAll = hasRole(useSession(), { role: "read" });
  const found = query.data?.cases.find((each) => each.fingerprint === fingerprint);
  const held = query.data?.held
    .filter((write) => fingerprint === "" || write.fingerprint === fingerprint)
    .map((write) => <Held key={`${write.group} ${write.index} ${write.fingerprint}`} {...write} />);
  return (
    <Frame selected={fingerprint || null}>
      {fingerprint === "" ? (
        <ListPage subject={QUARANTINE}>
          {held}
          <Loaded query={query}>
            {({ cases }) => (
              <Table
                label="Requests"
                columns={COLUMNS}
                rows={cases}
                rowKey={(each) => each.fingerprint}
                empty={
                  seesAll ? (
                    held?.length === 0 && <Primer subject={QUARANTINE} />
                  ) : (
                    <Notice>Seeing requests needs the role read in all keyspaces.</Notice>
                  )
                }
              />
            )}
          </Loaded>
        </ListPage>
      ) : (
        <DetailPage
          subject={QUARANTINE}
          title={found?.request ?? fingerprint}
          actions={found && held?.length === 0 && <Decision verb="release" fingerprint={fingerprint} />}
        >
          {held}
          <Loaded query={query}>
            {() => (found ? <Evidence {...found} /> : <Empty title="This request is not refused" />)}
          </Loaded>
        </DetailPage>
      )}
    </Frame>
  );
}

function Evidence(found: Case): ReactNode {
  const { service, until, fingerprint, incidents } = found;
  return (
    <Card>
      <Facts
        items={{
          State: stateOf(found),
          "Sent to": service ?? "Kvorum",
          Until: formatTime(until),
          Fingerprint: <code>{fingerprint}</code>,
        }}
      />
      <Table label="Incidents" columns={INCIDENT_COLUMNS} rows={incidents} rowKey={(_, i) => i} />
    </Card>
  );
}

function Held({ keyspace, shard, index, fingerprint, awaited }: HeldWrite): ReactNode {
  const actions = (
    <>
      {awaited.length === 0 && <Decision verb="skip" fingerprint={fingerprint} />}
      <Decision verb="release" fingerprint={fingerprint} />
    </>
  );
  return (
    <Notice
      tone="bad"
      title={`Shard ${shard} of ${keyspace} has stopped before log entry ${index}`}
      actions={actions}
    >
      The entry has the write <ParameterLink name="fingerprint" value={fingerprint} />.{" "}
      {awaited.length > 0
        ? `The shard waits for ${awaited.join(", ")} to come back or be removed.`
        : "It may have been acknowledged, so the shard waits for your decision."}
    </Notice>
  );
}

const DECISIONS = {
  release: {
    title: "Let this request run again?",
    body: "Unless its cause is fixed, it may again end or stall every process that runs it. A write that a shard has stopped before runs at once, on all replicas.",
    action: "Release",
    done: "The request is released.",
  },
  skip: {
    title: "Drop this write for good?",
    body: "All replicas leave it out, and the shard goes on. Its client may have been told that it succeeded.",
    action: "Skip",
    done: "The write is skipped.",
  },
};

function Decision({
  verb,
  fingerprint,
}: {
  readonly verb: keyof typeof DECISIONS;
  readonly fingerprint: string;
}): ReactNode {
  const { done, ...question } = DECISIONS[verb];
  return (
    <ActionButton
      need={{ role: "admin" }}
      confirm={{ ...question, danger: true }}
      done={done}
      run={(send) => send("POST /v1/admin", { body: { type: `quarantine-${verb}`, fingerprint } })}
    >
      {question.action}
    </ActionButton>
  );
}
