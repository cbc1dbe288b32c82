/** The clients' operations as bars from invocation to completion, with the checker's verdict. */
import { memo, type ReactNode, useEffect, useRef } from "react";
import type { Judgement, OperationView } from "../../../../src/sim/playground/frame.ts";
import { Panel } from "../controls.tsx";
import { type PlayerProps, usePlayer } from "../player.ts";
import { classes, outcomeOf, seconds } from "../words.ts";
import { barsOf } from "./bars.ts";

const VERDICTS: Record<Judgement["verdict"], string> = {
  linearizable: "Linearizable",
  unpromised: "No guarantee of linearizability",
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
          const { id, state, invokedAt, completedAt } = operation;
          const contradicts = judgement.operations.includes(id);
          return (
            <li key={id} className={classes(state, contradicts && "contradicts")}>
              <Summary player={player} operation={operation} contradicts={contradicts} />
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

interface SummaryProps extends PlayerProps {
  readonly operation: OperationView;
  readonly contradicts: boolean;
}

const Summary = memo(function Summary({ player, operation, contradicts }: SummaryProps): ReactNode {
  const { id, client, node, command, state, attempts, result } = operation;
  const unanswered = state === "failed" || state === "unknown";
  return (
    <>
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
    </>
  );
});
