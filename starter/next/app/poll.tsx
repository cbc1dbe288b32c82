"use client";
import { connectPage, keepCalls, type ViewOf } from "kvorum-client/page";
import { useView } from "kvorum-client/react";
import { type SubmitEvent, useEffect, useState } from "react";
import { RELEASE } from "../release.ts";
// Only the type: none of the server's code reaches the browser.
import type { App } from "../server/app.ts";

const app = connectPage<App>("/kvorum", {
  release: RELEASE,
  onOutdated: () => location.reload(),
  // Clicks that are still waiting survive that reload.
  persist: keepCalls(),
});

/** A move to another server, as in a deploy, is over at once. So "offline" shows only after a second. */
function useShownStatus(status: string): string {
  const [earlier, setEarlier] = useState(status);
  useEffect(() => {
    const timer = setTimeout(() => setEarlier(status), status === "offline" ? 1000 : 0);
    return () => clearTimeout(timer);
  }, [status]);
  return status === "offline" ? earlier : status;
}

export function Poll({ name, initial }: { name: string; initial: ViewOf<typeof app.polls, "results"> }) {
  const { view, call, optimistic, status, error, present, pending } = useView(app.polls, name, "results", {
    initial,
  });
  const shown = useShownStatus(status);
  const [problem, setProblem] = useState("");
  if (view === undefined || status === "closed")
    return <p role="status">{error?.message ?? "Connecting…"}</p>;

  const attempt = (reply: Promise<unknown>): void => {
    setProblem("");
    reply.catch((error: Error) => setProblem(error.message));
  };
  // The choice shows at once, even offline. The counts follow when the vote is stored.
  const vote = (mine: string): void => attempt(optimistic((view) => ({ ...view, mine })).vote(mine));
  // React empties a form with an `action` later, and with it what was typed meanwhile.
  const suggest = (event: SubmitEvent): void => {
    event.preventDefault();
    attempt(call.suggest(String(new FormData(event.target).get("option"))));
    event.target.reset();
  };
  const total = view.options.reduce((sum, { votes }) => sum + votes, 0);

  return (
    <>
      <h1>What's for {name}?</h1>
      <p role="status" className={shown}>
        {shown === "live" ? `${present.length} here now` : `${shown}, with ${pending} waiting`}
        {error?.code === "unauthenticated" && `. ${error.message}`}
      </p>
      {view.options.map(({ name, votes }) => (
        <button key={name} className="option" aria-pressed={name === view.mine} onClick={() => vote(name)}>
          {name} <b>{votes}</b>
          <i style={{ width: `${(100 * votes) / (total || 1)}%` }} />
        </button>
      ))}
      <form onSubmit={suggest}>
        <input
          name="option"
          aria-label="Another option"
          placeholder="Another option"
          maxLength={40}
          required
        />
        <button>Suggest</button>
      </form>
      <p role="alert">{problem}</p>
    </>
  );
}
