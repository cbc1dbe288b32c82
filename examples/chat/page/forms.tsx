/**
 * The forms. They empty their box in `onSubmit`, before the next key or click. React empties a form with an `action`
 * later, which erases the letters that were typed meanwhile, and lets a double click send twice.
 */
import { type ReactNode, type SubmitEvent, useState } from "react";
import { NAME, NAME_RULE } from "../names.ts";

export function MessageForm({ send }: { send: (method: "post" | "ask", text: string) => void }): ReactNode {
  const [text, setText] = useState("");
  const isEmpty = text.trim() === "";
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    send(event.nativeEvent.submitter?.id === "ask" ? "ask" : "post", text);
    setText("");
  };
  return (
    <form onSubmit={submit}>
      <input
        aria-label="Message"
        autoComplete="off"
        maxLength={2000}
        value={text}
        onChange={({ target }) => setText(target.value)}
      />
      <button disabled={isEmpty}>Send</button>
      <button disabled={isEmpty} id="ask" title="Ask the assistant">
        Ask
      </button>
    </form>
  );
}

interface NameFormProps {
  readonly label: string;
  readonly button: string;
  readonly initial?: string;
  readonly choose: (name: string) => void;
}

export function NameForm({ label, button, initial = "", choose }: NameFormProps): ReactNode {
  const [text, setText] = useState(initial);
  // "é" can be typed as one character or as two, and must be the same name. A channel may be typed with its "#".
  const name = text.trim().normalize().replace(/^#/, "");
  const isValid = NAME.test(name);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    choose(name);
    setText("");
  };
  return (
    <form onSubmit={submit}>
      <input
        aria-label={label}
        placeholder={label}
        autoCapitalize="none"
        value={text}
        onChange={({ target }) => setText(target.value)}
      />
      <button disabled={!isValid}>{button}</button>
      {name !== "" && !isValid && <small role="alert">{NAME_RULE}</small>}
    </form>
  );
}
