/** What the clients saw, as bars from invocation to completion, and the checker's verdict on it. */
import { type ReactNode, useEffect, useRef } from "react";
import type { Judgement } from "../../../../src/playground/frame.ts";
import { Panel } from "../controls.tsx";
import { type PlayerProps, usePlayer } from "../player.ts";
import { classes, outcomeOf, seconds } from "../words.ts";
import { barsOf } from "./bars.ts";

const VERDICTS: Record<Judgement["verdict"], string> = {
  linearizable: "Linearizable",
  violated: "Not linearizable",
  undecided: "No verdict",
};

export function Operations({ player }: PlayerProps): ReactNode {
  const operations = usePlayer(player, "operations");
  const judgement = usePlayer(player, "judgement");
  const bars = barsOf(operations);
  const box = useRef<HTMLOListElement>(null);
  const culprit = judgement.operations[0];
  useEffect(() => {
    if (operations.length > 0) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [operations.length]);
  useEffect(() => {
    if (culprit === undefined) return;
    const first = box.current?.querySelector<HTMLElement>(".contradicts");
    if (first) box.current!.scrollTop = first.offsetTop;
  }, [culprit]);
  if (operations.length === 0)
    return (
      <Panel title="What clients saw">
        <small>No request yet. The linearizability checker will judge every reply.</small>
      </Panel>
    );
  return (
    <Panel title="What clients saw">
      <p className={`verdict ${judgement.verdict}`} role="status">
        <strong>{VERDICTS[judgement.verdict]}</strong> {judgement.sentence}
      </p>
      <ol className="operations" ref={box} tabIndex={0}>
        {operations.map((operation, i) => {
          const { id, client, node, command, state, attempts, invokedAt, completedAt, result } = operation;
          const contradicts = judgement.operations.includes(id);
          const unanswered = state === "failed" || state === "unknown";
          return (
            <li key={id} className={classes(state, contradicts && "contradicts")}>
              <div className="row">
                <small>
                  {client} at {node}
                </small>
                <code>
                  {command} → <b>{outcomeOf(operation)}</b>
                </code>
                {attempts > 1 && (
                  <span className="tag" data-tone="neutral">
                    {attempts} attempts
                  </span>
                )}
                {contradicts && (
                  <span className="tag" data-tone="bad">
                    contradiction
                  </span>
                )}
                {unanswered && (
                  <button
                    className="chip"
                    aria-label={`Retry ${command}`}
                    onClick={() => player.act({ type: "retry", operation: id })}
                  >
                    Retry
                  </button>
                )}
              </div>
              {unanswered && <small title={result ?? ""}>{result?.split(". ")[0]}</small>}
              <div
                className="track"
                role="img"
                title={`From ${seconds(invokedAt)}${completedAt === null ? "" : ` to ${seconds(completedAt)}`}`}
              >
                <i style={{ left: `${100 * bars[i]!.start}%`, right: `${100 * (1 - bars[i]!.end)}%` }} />
              </div>
            </li>
          );
        })}
      </ol>
      <small>Bars that overlap were concurrent. Not to scale.</small>
    </Panel>
  );
}
