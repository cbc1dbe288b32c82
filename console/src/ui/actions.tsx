/** All writes go through these helpers, so that every page treats roles and the read-only mode alike. */
import { type ReactNode, useRef, useState } from "react";
import {
  allowWrites,
  couldWrite,
  hasRole,
  type Need,
  queryClient,
  type Session,
  useSession,
} from "../api/index.ts";
import { Button, type ButtonProps } from "./controls.tsx";
import { formatDuration } from "./format.ts";
import { confirm, Declined, dismissError, notify, type Question } from "./overlays.tsx";
import { type Send, sender } from "./sender.ts";

/** Whether writes are allowed, after asking the visitor if they were not. */
export async function unlock(session: Session): Promise<boolean> {
  const { writes, name, unlockMilliseconds } = session;
  if (writes !== "locked") return writes === "allowed";
  if (!couldWrite(session)) throw new Error("Your user has no role that may write.");
  const agreed = await confirm({
    title: `Allow writes to ${name}?`,
    body: `This console is read-only. The node will accept changes from this tab for ${formatDuration(unlockMilliseconds)}.`,
    action: "Allow writes",
  });
  if (agreed) await allowWrites(true);
  return agreed;
}

interface Steps {
  readonly confirm?: Question | undefined;
  /** Announced on success. */
  readonly done?: string | undefined;
}

export type Work = (send: Send) => Promise<unknown>;

export interface Action {
  /** Why unlocking would not help; null if the visitor can do it. */
  readonly refusal: string | null;
  readonly isPending: boolean;
  /**
   * Unlocks, confirms, runs `work`, shows the outcome and refreshes all queries. Resolves to whether `work`
   * succeeded; never rejects.
   */
  readonly run: (work: Work, steps?: Steps) => Promise<boolean>;
}

function refusalOf(session: Session, need: Need): string | null {
  if (session.writes === "never") return "The console of this node is configured to be read-only.";
  if (hasRole(session, need)) return null;
  return need.role === "publish"
    ? "This needs the role write in all keyspaces, or a grant to publish."
    : `This needs the role ${need.role} in ${need.keyspace ?? "all keyspaces"}.`;
}

export function useAction(need: Need): Action {
  const session = useSession();
  const [isPending, setPending] = useState(false);
  const [send] = useState(sender);
  const running = useRef(false);
  const refusal = refusalOf(session, need);
  const run: Action["run"] = async (work, steps = {}) => {
    if (running.current) return false;
    running.current = true;
    try {
      if (refusal !== null) throw new Error(refusal);
      if (!(await unlock(session)) || (steps.confirm && !(await confirm(steps.confirm)))) return false;
      setPending(true);
      // Also after an error: it may be indefinite, or mean that the page is out of date.
      await work(send).finally(() => void queryClient.invalidateQueries());
      // The warning of an earlier attempt would invite another.
      if (steps.done === undefined) dismissError();
      else notify(steps.done);
      return true;
    } catch (error) {
      if (!(error instanceof Declined)) notify(error as Error);
      return false;
    } finally {
      running.current = false;
      setPending(false);
    }
  };
  return { refusal, isPending, run };
}

interface ActionButtonProps extends Steps, Omit<ButtonProps, "onPress"> {
  readonly need: Need;
  readonly run: Work;
}

export function ActionButton({
  need,
  run,
  confirm,
  done,
  isDisabled = false,
  ...button
}: ActionButtonProps): ReactNode {
  const action = useAction(need);
  return (
    <span title={action.refusal ?? undefined}>
      <Button
        {...button}
        isDisabled={isDisabled || action.refusal !== null}
        isPending={action.isPending}
        onPress={() => void action.run(run, { confirm, done })}
      />
      {action.refusal !== null && <span className="sr-only">{action.refusal}</span>}
    </span>
  );
}
