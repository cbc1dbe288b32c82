/** A dialog that writes, and the button that opens it. */
import type { ReactNode } from "react";
import type { Need } from "../api/index.ts";
import { useAction } from "./actions.tsx";
import { Button, type ButtonProps } from "./controls.tsx";
import { Dialog } from "./overlays.tsx";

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
  readonly write: () => Promise<unknown>;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

export function WriteDialog({ need, action, done, write, ...dialog }: WriteDialogProps): ReactNode {
  const { run, refusal, isPending } = useAction(need);
  const submit = async (): Promise<void> => {
    if (await run(write, { done })) dialog.onClose();
  };
  const button = refusal === null && (
    <Button type="submit" variant="primary" isPending={isPending}>
      {action}
    </Button>
  );
  return <Dialog {...dialog} onSubmit={() => void submit()} actions={button} />;
}
