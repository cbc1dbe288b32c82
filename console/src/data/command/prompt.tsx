/**
 * The command prompt: a combobox whose arrow keys move through the completions, if any, or else the history.
 */
import { type KeyboardEvent, type ReactNode, useId, useState } from "react";
import { Badge, Button, notify } from "../../ui/index.ts";
import { completions, entryFor, type Manual } from "./help.ts";

interface PromptProps {
  readonly manual: Manual;
  /** The latest first. */
  readonly history: readonly string[];
  readonly onRun: (line: string) => void;
  /** Null while nothing runs. */
  readonly onStop: (() => void) | null;
}

export function Prompt({ manual, history, onRun, onStop }: PromptProps): ReactNode {
  const id = useId();
  const [typed, setTyped] = useState("");
  const [recalled, setRecalled] = useState(-1);
  /** The index of the selected completion. -1: none; null: the list is closed. */
  const [chosen, setChosen] = useState<number | null>(null);
  const line = history[recalled] ?? typed;
  const offered = chosen === null || recalled >= 0 ? [] : completions(manual, line);
  const selected = offered[chosen ?? -1];
  const entry = entryFor(manual, selected?.line ?? line);
  const type = (text: string): void => {
    setTyped(text);
    setRecalled(-1);
    setChosen(-1);
  };
  const run = (): void => {
    if (line.trim() === "" || onStop !== null) return;
    type("");
    onRun(line.trim());
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.nativeEvent.isComposing) return;
    const { key } = event;
    const step = key === "ArrowDown" ? 1 : key === "ArrowUp" ? -1 : 0;
    const taken =
      key === "Tab" && !event.shiftKey ? (selected ?? offered[0]) : key === "Enter" ? selected : undefined;
    if (taken !== undefined) type(taken.line);
    else if (key === "Enter") run();
    else if (key === "Escape" && offered.length > 0) setChosen(null);
    else if (key === "Escape") onStop?.();
    else if (step !== 0 && offered.length > 0) setChosen(within(chosen! + step, offered));
    else if (step !== 0) setRecalled(within(recalled - step, history));
    else return;
    event.preventDefault();
  };
  return (
    <div className="command-prompt">
      {offered.length > 0 && (
        <ul id={id} role="listbox" aria-label="Completions" onMouseDown={(event) => event.preventDefault()}>
          {offered.map((each, index) => (
            <li
              key={each.word}
              id={`${id}-${index}`}
              role="option"
              aria-selected={each === selected}
              onClick={() => type(each.line)}
            >
              <code>{each.word}</code> <span className="muted">{each.summary}</span>
            </li>
          ))}
        </ul>
      )}
      <input
        className="input mono"
        role="combobox"
        aria-label="Command"
        aria-autocomplete="list"
        aria-expanded={offered.length > 0}
        aria-controls={id}
        aria-activedescendant={selected && `${id}-${chosen}`}
        aria-describedby={`${id}-help`}
        autoFocus
        autoCapitalize="off"
        autoComplete="off"
        autoCorrect="off"
        spellCheck={false}
        enterKeyHint="send"
        placeholder="GET user:1"
        value={line}
        onChange={({ target }) => type(target.value)}
        onKeyDown={onKeyDown}
        onBlur={() => setChosen(null)}
        onPaste={(event) => {
          // The input would join pasted lines, and `DEL a` would take the next line as more keys.
          if (!/[\r\n]/.test(event.clipboardData.getData("text").trim())) return;
          event.preventDefault();
          notify(new Error("That is several lines. Paste one command at a time."));
        }}
      />
      <Button variant={onStop ? "danger" : "primary"} onPress={onStop ?? run}>
        {onStop ? "Stop" : "Run"}
      </Button>
      <p id={`${id}-help`} className="muted">
        {entry === undefined ? (
          "Tab completes, ↑ recalls, Esc stops. HELP explains, CLEAR empties the screen."
        ) : (
          <>
            <code>
              <strong>{entry.name}</strong> {entry.syntax}
            </code>
            <br />
            {entry.summary} {entry.effect === "write" && <Badge tone="warn">writes</Badge>}
          </>
        )}
      </p>
    </div>
  );
}

const within = (index: number, list: readonly unknown[]): number =>
  Math.max(-1, Math.min(index, list.length - 1));
