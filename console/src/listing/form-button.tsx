/** An action that needs input: a button that opens a form, which stays open until it has succeeded. */
import { type ReactNode, useState } from "react";
import type { Need } from "../api/index.ts";
import { agree, type ButtonProps, OpenButton, type Send, WriteDialog } from "../ui/index.ts";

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
  /** For a form that edits something: reads what `initial` would be by now, or throws if that is gone. */
  readonly reread?: () => Promise<Values>;
  readonly submit: (values: Values, send: Send) => Promise<unknown>;
  readonly done?: string;
  readonly children: (bind: Bind<Values>) => ReactNode;
}

const CHANGED = {
  title: "Changed while you were editing",
  body: "It is no longer as this form showed it. To see how it is now, cancel and open the form again.",
  action: "Let mine replace it",
  danger: true,
};

export function FormButton<Values extends object>({
  label,
  title = label,
  need,
  initial,
  reread,
  submit,
  done,
  children,
  ...look
}: FormButtonProps<Values>): ReactNode {
  const [draft, setDraft] = useState<{ readonly values: Values; readonly seen: Values } | null>(null);
  const write = async (send: Send): Promise<unknown> => {
    const { values, seen } = draft!;
    if (reread !== undefined) {
      const now = JSON.stringify(await reread());
      if (now !== JSON.stringify(seen) && now !== JSON.stringify(values)) await agree(CHANGED);
    }
    return submit(values, send);
  };
  return (
    <>
      <OpenButton {...look} need={need} onPress={() => setDraft({ values: initial, seen: initial })}>
        {label}
      </OpenButton>
      {draft && (
        <WriteDialog
          title={title}
          need={need}
          action={label}
          done={done}
          write={write}
          onClose={() => setDraft(null)}
        >
          {children((name) => ({
            value: draft.values[name],
            onChange: (value) => setDraft({ ...draft, values: { ...draft.values, [name]: value } }),
          }))}
        </WriteDialog>
      )}
    </>
  );
}
