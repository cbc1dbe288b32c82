/** Overlays: dialogs, confirmations and toasts. */
import { type ReactNode, useState, useSyncExternalStore } from "react";
import * as Aria from "react-aria-components";
import { useSession } from "../api/session.ts";
import { Button, Field } from "./controls.tsx";
import { ErrorNotice, Notice } from "./states.tsx";

interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  /** Called by Escape. Default: `onClose`. */
  readonly onEscape?: () => void;
  /** Called whenever something is typed or chosen in it. */
  readonly onInput?: () => void;
  /** Called by a button of type "submit", or Enter in a field. */
  readonly onSubmit?: () => void;
  /** Next to Cancel. */
  readonly actions?: ReactNode;
  /** In place of Cancel, where closing undoes nothing. */
  readonly closeLabel?: string | undefined;
  readonly children?: ReactNode;
}

/** Open while it is rendered. It covers the top bar, so it names the cluster itself. */
export function Dialog({
  title,
  onClose,
  onEscape = onClose,
  onInput,
  onSubmit,
  actions,
  closeLabel,
  children,
}: DialogProps): ReactNode {
  const { name } = useSession();
  return (
    <Aria.ModalOverlay isOpen onOpenChange={onEscape} className="overlay">
      <Aria.Modal className="modal">
        <Aria.Dialog>
          <div onInput={onInput}>
            <p className="modal-cluster">{name}</p>
            <Aria.Form
              className="stack"
              onSubmit={(event) => {
                event.preventDefault();
                event.stopPropagation();
                onSubmit?.();
              }}
            >
              <Aria.Heading slot="title">{title}</Aria.Heading>
              {children}
              <div className="row end">
                <Button onPress={onClose}>{closeLabel ?? (actions ? "Cancel" : "Close")}</Button>
                {actions}
              </div>
            </Aria.Form>
          </div>
        </Aria.Dialog>
      </Aria.Modal>
    </Aria.ModalOverlay>
  );
}

export interface Question {
  readonly title: string;
  readonly body?: ReactNode;
  /** The label of the button that agrees. */
  readonly action: string;
  /** The label of the button that declines. */
  readonly cancel?: string;
  readonly danger?: boolean;
  /** Text that must be typed to confirm a very destructive action. */
  readonly typed?: string;
}

type Asked = Question & { readonly answer: (yes: boolean) => void };

interface Shown {
  readonly question: Asked | null;
  readonly toast: { readonly message: string | Error; readonly at: number; readonly faded?: true } | null;
}

const TOAST_MS = 6_000;
let shown: Shown = { question: null, toast: null };
const listeners = new Set<() => void>();

function show(change: Partial<Shown>): void {
  shown = { ...shown, ...change };
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

export function confirm(question: Question): Promise<boolean> {
  shown.question?.answer(false);
  return new Promise((resolve) => {
    const answer = (yes: boolean): void => {
      show({ question: null });
      resolve(yes);
    };
    show({ question: { ...question, answer } });
  });
}

/** Ends an action without a message. */
export class Declined extends Error {}

/** For a question in the middle of an action. */
export async function agree(question: Question): Promise<void> {
  if (!(await confirm(question))) throw new Declined();
}

/** An error stays until the page changes or an action succeeds. */
export function dismissError(): void {
  if (shown.toast?.message instanceof Error) show({ toast: null });
}

/**
 * Shows an action's outcome until the next one. A success fades visually, but stays available to screen
 * readers.
 */
export function notify(message: string | Error): void {
  const toast = { message, at: Date.now() };
  show({ toast });
  if (typeof message === "string")
    setTimeout(() => shown.toast === toast && show({ toast: { ...toast, faded: true } }), TOAST_MS);
}

function Confirmation({ title, body, action, cancel, danger, typed = "", answer }: Asked): ReactNode {
  const [text, setText] = useState("");
  const button = (
    <Button type="submit" variant={danger ? "danger" : "primary"} isDisabled={text !== typed}>
      {action}
    </Button>
  );
  return (
    <Dialog
      title={title}
      onClose={() => answer(false)}
      onSubmit={() => answer(true)}
      actions={button}
      closeLabel={cancel}
    >
      {body && <div>{body}</div>}
      {typed !== "" && (
        <Field label={`Type "${typed}" to confirm`} value={text} onChange={setText} mono autoFocus />
      )}
    </Dialog>
  );
}

/** Where `confirm` and `notify` appear. */
export function Overlays(): ReactNode {
  const { question, toast } = useSyncExternalStore(subscribe, () => shown);
  return (
    <>
      {question && <Confirmation key={question.title} {...question} />}
      {/* As the top layer it stays usable while a dialog is open. */}
      <section
        className={toast?.faded ? "toast faded" : "toast"}
        aria-label="Outcome"
        aria-live="polite"
        data-react-aria-top-layer
      >
        {toast && (
          <>
            {typeof toast.message === "string" ? (
              <Notice tone="good">{toast.message}</Notice>
            ) : (
              <ErrorNotice error={toast.message} triedAt={toast.at} />
            )}
            <Button small variant="quiet" aria-label="Dismiss" onPress={() => show({ toast: null })}>
              ×
            </Button>
          </>
        )}
      </section>
    </>
  );
}
