/** A lesson's question, its steps so far, and one button that always leads on. */
import { type ReactNode, useEffect, useRef, useState } from "react";
import { LESSONS } from "../../../../src/sim/playground/lessons/lessons.ts";
import type { Conclusion, LessonInfo, LessonView } from "../../../../src/sim/playground/lessons/view.ts";
import { Prose } from "../controls.tsx";
import { type Player, type PlayerProps, reducedMotion, usePlayer } from "../player.ts";
import { go, lessonLink } from "../route.ts";
import { classes } from "../words.ts";

function wayOn(
  player: Player,
  info: LessonInfo,
  view: LessonView,
  isPlaying: boolean,
): readonly [label: string, press: () => void] {
  switch (view.phase) {
    case "act":
      return [view.button, () => player.act(...view.actions)];
    case "watch":
      return isPlaying || reducedMotion.matches
        ? ["Skip to the result", () => player.finishStep()]
        : ["Watch", () => player.play()];
    case "strayed":
      return ["Back to the lesson", () => player.rewind(view.back)];
    case "done": {
      const next = LESSONS[LESSONS.findIndex(({ id }) => id === info.id) + 1];
      return next === undefined
        ? ["All lessons", () => go("#")]
        : ["Next lesson", () => go(lessonLink(next.id))];
    }
  }
}

export function LessonPanel({ player, info }: PlayerProps & { readonly info: LessonInfo }): ReactNode {
  const view = usePlayer(player, "lesson")!;
  const isPlaying = usePlayer(player, "playing");
  const undo = usePlayer(player, "undo");
  const [guess, setGuess] = useState<number | null>(null);
  const [hasStarted, setStarted] = useState(false);
  const text = useRef<HTMLDivElement>(null);
  const done = view.steps.filter(({ outcome }) => outcome !== null);
  const outcomes = done.length + (view.phase === "strayed" ? 1 : 0);
  // The question comes alone, because a small screen has no room for the first step beside it.
  const asks = !hasStarted && outcomes === 0 && view.phase === "act";
  const steps = asks ? [] : view.steps;
  useEffect(() => {
    // Scroll to the latest outcome, which should be read first, or else to the first step.
    const latest = text.current!.querySelectorAll<HTMLElement>(".outcome")[outcomes - 1];
    const top = asks ? null : (latest ?? text.current!.querySelector("li"));
    text.current!.scrollTop = (top?.offsetTop ?? 0) - 12;
    // On a phone it is the page that scrolls.
    if (view.phase !== "strayed") scrollTo(0, 0);
  }, [asks, outcomes, view.phase]);
  const [label, press] = asks ? ["Find out", () => setStarted(true)] : wayOn(player, info, view, isPlaying);
  return (
    <section className="lesson" aria-label="Lesson" data-phase={view.phase}>
      <div className="text stack" ref={text} tabIndex={0}>
        <fieldset disabled={view.phase === "done"}>
          <legend>
            <Prose text={info.question} />
          </legend>
          {info.choices.map((choice, i) => (
            <label key={choice} className="toggle">
              <input type="radio" name="guess" checked={guess === i} onChange={() => setGuess(i)} />
              <span>
                <Prose text={choice} />
              </span>
            </label>
          ))}
        </fieldset>
        <div className="stack" aria-live="polite">
          <ol className="steps">
            {steps.map(({ text, outcome, start }, i) => (
              <li key={i} aria-current={outcome === null && "step"}>
                <button
                  title={`Go back to step ${i + 1}`}
                  aria-label={`Go back to step ${i + 1}`}
                  onClick={() => player.rewind(start)}
                >
                  {i + 1}
                </button>
                <p>
                  <Prose text={text} />
                </p>
                {outcome !== null && (
                  <p className="outcome">
                    <Prose text={outcome} />
                  </p>
                )}
              </li>
            ))}
          </ol>
          {view.phase === "strayed" && (
            <p className="outcome strayed">
              <Prose text={view.reason} />
            </p>
          )}
          {view.phase === "done" && <Answer info={info} conclusion={view.conclusion} guess={guess} />}
        </div>
      </div>
      <footer>
        <progress aria-label="Steps done" max={info.steps} value={done.length} />
        <button aria-disabled={undo === null} onClick={() => undo && player.rewind(undo)}>
          Undo
        </button>
        <button
          className={classes("onward", !(view.phase === "watch" && isPlaying) && "primary")}
          // The button has another meaning after each click, so the second of a double click is ignored.
          onClick={({ detail }) => detail < 2 && press()}
        >
          <Prose text={label} />
        </button>
      </footer>
    </section>
  );
}

interface AnswerProps {
  readonly info: LessonInfo;
  readonly conclusion: Conclusion;
  readonly guess: number | null;
}

const Answer = ({ info, conclusion, guess }: AnswerProps): ReactNode => (
  <div className="answer">
    <h2>
      The answer
      {guess !== null && (guess === conclusion.answer ? ", as you predicted" : " is not your prediction")}
    </h2>
    <small>
      <Prose text={info.question} />
    </small>
    <strong>
      <Prose text={info.choices[conclusion.answer]!} />
    </strong>
    <p>
      <Prose text={conclusion.explanation} />
    </p>
    <h2>In practice</h2>
    <p>
      <Prose text={conclusion.inPractice} />
    </p>
    <h2>Try next</h2>
    <p>
      <Prose text={conclusion.tryNext} />
    </p>
  </div>
);
