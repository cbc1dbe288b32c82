/** An action that needs input: a button that opens a form, which stays open until it has succeeded. */
import { type ReactNode, useState } from "react";
import type { Need } from "../api/index.ts";
import { type ButtonProps, OpenButton, WriteDialog } from "../ui/index.ts";

/** Gives the props that tie a control to a field. */
type Bind<Values> = <Name extends keyof Values>(
  name: Name,
) => {
  readonly value: Values[Name];
  readonly onChange: (value: Values[Name]) => void;
};

interface FormButtonProps<Values> extends Pick<ButtonProps, "variant" | "small"> {
  readonly label: string;
  readonly title?: string;
  readonly need: Need;
  readonly initial: Values;
  /** `once` is stable until a value changes, so that a retry after a lost reply is not applied twice. */
  readonly submit: (values: Values, once: { readonly "idempotency-key": string }) => Promise<unknown>;
  readonly done?: string;
  readonly children: (bind: Bind<Values>) => ReactNode;
}

/** Pages without TLS have no `randomUUID`. */
const newKey = (): string => crypto.getRandomValues(new Uint32Array(4)).join("-");

export function FormButton<Values extends object>({
  label,
  title = label,
  need,
  initial,
  submit,
  done,
  children,
  ...look
}: FormButtonProps<Values>): ReactNode {
  const [draft, setDraft] = useState<{ readonly values: Values; readonly key: string } | null>(null);
  const edit = (values: Values): void => setDraft({ values, key: newKey() });
  return (
    <>
      <OpenButton {...look} need={need} onPress={() => edit(initial)}>
        {label}
      </OpenButton>
      {draft && (
        <WriteDialog
          title={title}
          need={need}
          action={label}
          done={done}
          write={() => submit(draft.values, { "idempotency-key": draft.key })}
          onClose={() => setDraft(null)}
        >
          {children((name) => ({
            value: draft.values[name],
            onChange: (value) => edit({ ...draft.values, [name]: value }),
          }))}
        </WriteDialog>
      )}
    </>
  );
}
