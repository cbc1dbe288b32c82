/** A dialog that writes, and the button that opens it. */
import { type ReactNode, useState } from "react";
import type { Need } from "../api/index.ts";
import { useAction, type Work } from "./actions.tsx";
import { Button, type ButtonProps } from "./controls.tsx";
import { mayDiscard, useDraft } from "./drafts.ts";
import { Dialog } from "./overlays.tsx";
import { Notice } from "./states.tsx";

export function OpenButton({ need, ...button }: ButtonProps & { readonly need: Need }): ReactNode {
  const { refusal } = useAction(need);
  return (
    <span title={refusal ?? undefined}>
      <Button {...button} isDisabled={refusal !== null} />
      {refusal !== null && <span className="sr-only">{refusal}</span>}
    </span>
  );
}

interface WriteDialogProps {
  readonly title: string;
  readonly need: Need;
  /** The label of its button. */
  readonly action: string;
  readonly done: string | undefined;
  /** If it throws, the dialog stays open with what was typed. */
  readonly write: Work;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

export function WriteDialog({ need, action, done, write, children, ...dialog }: WriteDialogProps): ReactNode {
  const { run, refusal, isPending } = useAction(need);
  const [isTouched, setTouched] = useState(false);
  // A write may itself lead to another place.
  useDraft(isTouched && !isPending);
  const escape = async (): Promise<void> => {
    if (!isTouched || (await mayDiscard())) dialog.onClose();
  };
  const submit = async (): Promise<void> => {
    if (await run(write, { done })) dialog.onClose();
  };
  const button = refusal === null && (
    <Button type="submit" variant="primary" isPending={isPending}>
      {action}
    </Button>
  );
  return (
    <Dialog
      {...dialog}
      onInput={() => setTouched(true)}
      onEscape={() => void escape()}
      onSubmit={() => void submit()}
      actions={button}
    >
      {children}
      {refusal !== null && <Notice>{refusal}</Notice>}
    </Dialog>
  );
}
