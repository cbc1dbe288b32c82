/** Actions on a queue: add a job, pause or resume, and retry dead letters. */
import type { ReactNode } from "react";
import { MAX_JOBS_PER_COMMAND } from "../../../src/api/types/queue/limits.ts";
import { call, type Output } from "../api/index.ts";
import { parseDelay } from "../data/text/durations.ts";
import { asking, FormButton, type Keyed } from "../listing/index.ts";
import { ActionButton, agree, Field, notify, plural, type Work } from "../ui/index.ts";

const JOBS = "GET /v1/keyspaces/{keyspace}/queues/{key}/jobs";

export function AddJob({ at, need }: Keyed): ReactNode {
  return (
    <FormButton
      label="Add job"
      variant="primary"
      need={need}
      initial={{ data: "", id: "", delay: "" }}
      submit={async ({ data, id, delay }, send) => {
        const body = {
          data,
          id: id || undefined,
          delay: parseDelay(delay),
        };
        const job = await send("POST /v1/keyspaces/{keyspace}/queues/{key}/jobs", { ...at, body });
        if (job.outcome === "duplicate") throw new Error(`The queue has a job ${job.id} already.`);
        notify(`Added job ${job.id}.`);
      }}
    >
      {(bind) => (
        <>
          <Field
            label="Data"
            description="Workers of the typed client expect JSON."
            rows={5}
            mono
            autoFocus
            {...bind("data")}
          />
          <Field
            label="Id"
            description="Optional. A second job with the same id is refused."
            mono
            {...bind("id")}
          />
          <Field label="Delay" description="Optional, such as 90s or 1h 30m." {...bind("delay")} />
        </>
      )}
    </FormButton>
  );
}

const PAUSE = {
  title: "Pause this queue?",
  body: "Workers get no more jobs until you resume it. Active jobs go on, and new ones pile up.",
  action: "Pause",
};

export function PauseOrResume({ at, need, paused }: Keyed & { readonly paused: boolean }): ReactNode {
  const verb = paused ? "resume" : "pause";
  return (
    <ActionButton
      need={need}
      run={(send) => send(`POST /v1/keyspaces/{keyspace}/queues/{key}/${verb}`, { ...at, body: {} })}
      confirm={paused ? undefined : PAUSE}
      done={`The queue is ${verb}d.`}
    >
      {paused ? "Resume" : "Pause"}
    </ActionButton>
  );
}

async function deadIds(at: Keyed["at"]): Promise<string[]> {
  const ids = new Set<string>();
  for (let from: string | null | undefined; from !== null;) {
    const input = asking(at, { state: "dead", cursor: from, limit: "1000" });
    const page: Output<typeof JOBS> = await call(JOBS, input);
    for (const { id } of page.jobs) ids.add(id);
    from = page.cursor;
  }
  return [...ids];
}

/** Retries by id, so that jobs which die while the question is open stay dead. */
export function RetryAll({ at, need, dead }: Keyed & { readonly dead: number }): ReactNode {
  const run: Work = async (send) => {
    const ids = await deadIds(at);
    if (ids.length === 0) return notify("No job is dead any more.");
    await agree({
      title: `Retry ${plural(ids.length, "dead job")}?`,
      body: "Each starts over with all its attempts. What earlier attempts did outside Kvorum may happen again.",
      action: "Retry",
    });
    let retried = 0;
    while (ids.length > 0) {
      const body = { ids: ids.splice(0, MAX_JOBS_PER_COMMAND) };
      retried += (await send("POST /v1/keyspaces/{keyspace}/queues/{key}/retry", { ...at, body })).done;
    }
    return notify(`Retried ${plural(retried, "job")}.`);
  };
  return (
    <ActionButton need={need} run={run} isDisabled={dead === 0}>
      Retry dead jobs
    </ActionButton>
  );
}
