/**
 * A command line like redis-cli. The node decides which commands write or are dangerous; the page only asks
 * for confirmation.
 */
import { type ReactNode, useEffect, useRef, useState } from "react";
import {
  ApiError,
  hasCode,
  type Output,
  request,
  type Session,
  useApi,
  useSession,
} from "../../api/index.ts";
import { confirm, Empty, formatDuration, Loaded, Page, unlock } from "../../ui/index.ts";
import { scanAnew } from "../scan.tsx";
import { helpText, type Manual } from "./help.ts";
import { Prompt } from "./prompt.tsx";
import { type Reply, replyText } from "./reply-text.ts";
import "./command.css";

const KEPT_EXCHANGES = 50;
const KEPT_LINES = 200;
const SECRET = /^\W*(auth|hello|acl\s+setuser|config\s+set\s+requirepass)\b/i;

interface Outcome {
  readonly text: string;
  readonly failed?: boolean;
  readonly tookMs?: number;
}

interface Transcript {
  readonly user: string | null;
  readonly history: readonly string[];
  readonly exchanges: readonly (Outcome & { readonly id: number; readonly line: string })[];
}

/** Survives navigation to other pages. Not persisted, since commands contain user data. */
let kept: Transcript | undefined;

async function send(
  command: string,
  session: Session,
  signal: AbortSignal,
  confirmed = false,
): Promise<Outcome> {
  const startedAt = performance.now();
  try {
    // Without `Send`: a command that is typed twice is meant twice.
    const response = await request("POST /v1/commands", { body: { command, confirmed } }, signal);
    const { reply, cut } = (await response.json()) as Output<"POST /v1/commands">;
    const text =
      replyText(reply as Reply) + (cut ? "\n(cut: the reply is longer than the console shows)" : "");
    return {
      text,
      failed: reply instanceof Object && "error" in reply,
      tookMs: performance.now() - startedAt,
    };
  } catch (error) {
    if (hasCode(error, "console-read-only") && session.writes === "locked" && (await unlock(session)))
      return send(command, { ...session, writes: "allowed" }, signal, confirmed);
    if (!hasCode(error, "unconfirmed")) throw error;
    const body = (error as Error).message;
    const typed = /^flush/i.test(command) ? session.name : "";
    const agreed = await confirm({
      title: `Run ${command.slice(0, 60)}?`,
      body,
      action: "Run",
      danger: true,
      typed,
    });
    return agreed ? send(command, session, signal, true) : { text: "(not run)" };
  }
}

function failure(error: Error): Outcome {
  if (error.name === "AbortError") return { text: "(stopped; a write may have been done)" };
  const more = error instanceof ApiError && !error.definite ? " A write may have been done." : "";
  return { text: `(error) ${error.message}${more}`, failed: true };
}

export function CommandPage(): ReactNode {
  return (
    <Page title="Command line" description="Redis commands, with your roles, on the whole cluster.">
      <Loaded query={useApi("GET /v1/commands")}>{(manual) => <Terminal manual={manual} />}</Loaded>
    </Page>
  );
}

function Terminal({ manual }: { readonly manual: Manual }): ReactNode {
  const session = useSession();
  const { user } = session;
  const [transcript, setTranscript] = useState<Transcript>(
    kept?.user === user ? kept : { user, history: [], exchanges: [] },
  );
  const [running, setRunning] = useState<{ readonly line: string; readonly stop: AbortController } | null>(
    null,
  );
  const log = useRef<HTMLDivElement>(null);
  useEffect(() => {
    kept = transcript;
    if (transcript.exchanges.length > 0 || running !== null)
      log.current!.scrollTop = log.current!.scrollHeight;
  }, [transcript, running]);
  useEffect(() => () => running?.stop.abort(), [running]);
  const { history, exchanges } = transcript;

  const run = async (typed: string): Promise<void> => {
    if (/^clear$/i.test(typed)) return setTranscript({ ...transcript, exchanges: [] });
    const line = SECRET.exec(typed)?.[0] ?? typed;
    const topic = /^help(?:\s+|$)(.*)/i.exec(typed)?.[1];
    const stop = new AbortController();
    setRunning({ line, stop });
    const outcome =
      topic === undefined
        ? await send(typed, session, stop.signal).catch(failure)
        : { text: helpText(manual, topic) };
    scanAnew();
    setRunning(null);
    return setTranscript({
      user,
      history: [...new Set([line, ...history])].slice(0, KEPT_LINES),
      exchanges: [...exchanges, { ...outcome, line, id: (exchanges.at(-1)?.id ?? 0) + 1 }].slice(
        -KEPT_EXCHANGES,
      ),
    });
  };
  return (
    <section className="card stack">
      <div ref={log} className="command-log" role="log" aria-label="Replies" tabIndex={0}>
        {exchanges.length === 0 && running === null && (
          <Empty title="Nothing has run yet">
            Try <code>SCAN 0</code>, <code>INFO</code> or <code>KVORUM EXPLAIN user:1</code>.
          </Empty>
        )}
        {exchanges.map(({ id, line, text, failed, tookMs }) => (
          <div key={id} className="command-exchange">
            <kbd>{line}</kbd>
            <small className="muted">{tookMs !== undefined && formatDuration(tookMs)}</small>
            <pre data-failed={failed}>{text}</pre>
          </div>
        ))}
        {running && (
          <div className="command-exchange">
            <kbd>{running.line}</kbd>
            <span className="spinner" />
          </div>
        )}
      </div>
      <Prompt
        manual={manual}
        history={history}
        onRun={(line) => void run(line)}
        onStop={running && (() => running.stop.abort())}
      />
    </section>
  );
}
