/** The fault injection page, available under `kvorum dev`. */
import { type ReactNode, useEffect } from "react";
import { hasRole, type Input, type Output, useApi, useSession } from "../api/index.ts";
import { useLive } from "../live/use-live.ts";
import { ActionButton, Badge, Card, Empty, Loaded, Loading, Page } from "../ui/index.ts";
import { WhatHappened } from "./events.tsx";
import { Health } from "./health.tsx";
import { isSystem, ledBy, type Overview } from "./overview.tsx";
import { WhatClientsSee } from "./probes.tsx";

type Process = Output<"GET /v1/dev/processes">[number];
type Action = Input<"POST /v1/dev/faults">["body"]["action"];

const ADMIN = { role: "admin" } as const;
const TONES = { running: "good", starting: "info", paused: "warn", stopped: "neutral", died: "bad" } as const;

export function useCanBreak(): boolean {
  const session = useSession();
  return session.dev !== null && hasRole(session, ADMIN);
}

export function BreakPage(): ReactNode {
  const { dev } = useSession();
  const canBreak = useCanBreak();
  return (
    <Page
      title="Break it"
      description="Kill is a crash, and Pause freezes the process. A node that is cut off loses the other nodes, but not its clients."
    >
      {!canBreak ? (
        <Empty title="Not available here">
          This page is for administrators of a cluster that <code>kvorum dev</code> runs.
        </Empty>
      ) : dev!.here ? (
        <Bench />
      ) : (
        <MoveTo port={dev!.port} />
      )}
    </Page>
  );
}

/** Redirects to a port that outlives the nodes: a page served by a node could not restart that node. */
function MoveTo({ port }: { readonly port: number }): ReactNode {
  useEffect(() => location.replace(`http://${location.hostname}:${port}/${location.hash}`), [port]);
  return <Loading label={`Moving to port ${port}, which outlives the nodes…`} />;
}

function Bench(): ReactNode {
  const live = useLive<Overview>("cluster");
  const processes = useApi("GET /v1/dev/processes", {}, { everyMs: 500 });
  const keyspaces = live.data?.keyspaces.filter((keyspace) => !isSystem(keyspace)).map(({ name }) => name);
  return (
    <>
      <Loaded query={processes}>
        {(all) => (
          <div className="cluster-processes">
            {all.map((process) => (
              <ProcessCard key={process.name} process={process} overview={live.data} />
            ))}
          </div>
        )}
      </Loaded>
      <WhatClientsSee keyspaces={keyspaces ?? []} />
      <div className="grid cluster-outcome">
        <Health live={live} />
        <WhatHappened />
      </div>
    </>
  );
}

function ProcessCard({
  process: { name, state, isCut, pid },
  overview,
}: {
  readonly process: Process;
  readonly overview: Overview | undefined;
}): ReactNode {
  const isGone = pid === null;
  const button = (
    action: Action,
    label: string,
    variant: "normal" | "primary",
    isDisabled = isGone,
  ): ReactNode => (
    <ActionButton
      small
      need={ADMIN}
      variant={variant}
      isDisabled={isDisabled}
      aria-label={`${label} ${name}`}
      run={(send) => send("POST /v1/dev/faults", { body: { action, node: name } })}
    >
      {label}
    </ActionButton>
  );
  return (
    <Card
      title={name}
      actions={
        <span className="row" role="status" aria-label={`State of ${name}`}>
          {isCut && <Badge tone="warn">cut off</Badge>}
          <Badge tone={TONES[state]}>{state}</Badge>
        </span>
      }
    >
      <p className="muted">
        {isGone ? "Its data is still on disk." : `Leads ${overview ? ledBy(overview, name) : "…"}`}
      </p>
      <div className="row">
        {isGone ? button("restart", "Start", "primary", false) : button("kill", "Kill", "normal")}
        {state === "paused" ? button("resume", "Resume", "primary") : button("pause", "Pause", "normal")}
        {isCut ? button("heal", "Heal", "primary") : button("cut", "Cut off", "normal")}
        {button("restart", "Restart", "normal")}
      </div>
    </Card>
  );
}
