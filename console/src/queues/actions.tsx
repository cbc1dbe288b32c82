/** Actions on a queue: add a job, pause or resume, and retry dead letters. */
import type { ReactNode } from "react";
import { call } from "../api/index.ts";
import { FormButton, type Keyed } from "../listing/index.ts";
import { ActionButton, Field, notify, plural } from "../ui/index.ts";

export function AddJob({ at, need }: Keyed): ReactNode {
  return (
    <FormButton
      label="Add job"
      variant="primary"
      need={need}
      initial={{ data: "", id: "", delay: "" }}
      submit={async ({ data, id, delay }, headers) => {
        const body = {
          data,
          id: id || undefined,
          delay: delay.replaceAll(" ", "") || undefined,
        };
        const job = await call("POST /v1/keyspaces/{keyspace}/queues/{key}/jobs", { ...at, headers, body });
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
          <Field label="Delay" description="Optional, such as 30s, 5m or 2h." {...bind("delay")} />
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
      run={() => call(`POST /v1/keyspaces/{keyspace}/queues/{key}/${verb}`, { ...at, body: {} })}
      confirm={paused ? undefined : PAUSE}
      done={`The queue is ${verb}d.`}
    >
      {paused ? "Resume" : "Pause"}
    </ActionButton>
  );
}

export function RetryAll({ at, need, dead }: Keyed & { readonly dead: number }): ReactNode {
  const run = async (): Promise<void> => {
    let retried = 0;
    // Not until none is left: jobs may die again as fast as they are retried.
    while (retried < dead) {
      const { done, left } = await call("POST /v1/keyspaces/{keyspace}/queues/{key}/retry", {
        ...at,
        body: {},
      });
      retried += done;
      if (done === 0 || left === 0) break;
    }
    notify(`Retried ${plural(retried, "job")}.`);
  };
  const question = {
    title: `Retry ${plural(dead, "dead job")}?`,
    body: "Each starts over with all its attempts. What earlier attempts did outside Kvorum may happen again.",
    action: "Retry",
  };
  return (
    <ActionButton need={need} run={run} confirm={question} isDisabled={dead === 0}>
      Retry dead jobs
    </ActionButton>
  );
}
