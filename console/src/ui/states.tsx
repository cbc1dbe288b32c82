/** Components for status, error, empty and loading states. */
import type { ReactNode } from "react";
import { ApiError, hasCode, isPassing } from "../api/client.ts";
import { Button } from "./controls.tsx";
import { formatTime } from "./format.ts";

export type Tone = "neutral" | "info" | "good" | "warn" | "bad";

interface Toned {
  readonly tone?: Tone;
  readonly children?: ReactNode;
}

export function Badge({ tone = "neutral", children }: Toned): ReactNode {
  return (
    <span className="badge" data-tone={tone}>
      {children}
    </span>
  );
}

interface NoticeProps extends Toned {
  readonly title?: ReactNode;
  readonly actions?: ReactNode;
}

export function Notice({ tone = "info", title, actions, children }: NoticeProps): ReactNode {
  return (
    <div className="notice" data-tone={tone} role={tone === "bad" ? "alert" : "status"}>
      <div>
        {title && <strong className="notice-title">{title}</strong>}
        {children}
      </div>
      {actions && <div className="row">{actions}</div>}
    </div>
  );
}

interface ErrorProps {
  readonly error: Error;
  readonly retry?: () => unknown;
  /** The time of an action that has failed. What its error says may no longer hold. */
  readonly triedAt?: number;
}

export function ErrorNotice({ error, retry, triedAt }: ErrorProps): ReactNode {
  const known = error instanceof ApiError;
  return (
    <Notice
      tone="bad"
      title={error.message}
      actions={
        retry && (
          <Button small onPress={() => void retry()}>
            Try again
          </Button>
        )
      }
    >
      {known && triedAt !== undefined && !error.definite && "The change may or may not have been made. "}
      {known && error.hint}
      {triedAt !== undefined && isPassing(error) && ` That was at ${formatTime(triedAt)}.`}
    </Notice>
  );
}

export function Empty({
  title,
  children,
}: {
  readonly title: string;
  readonly children?: ReactNode;
}): ReactNode {
  return (
    <div className="empty">
      <strong>{title}</strong>
      {children && <div>{children}</div>}
    </div>
  );
}

export function Loading({ label = "Loading…" }: { readonly label?: string }): ReactNode {
  return (
    <div className="empty" role="status">
      <span className="spinner" />
      {label}
    </div>
  );
}

interface LoadedProps<T> {
  readonly query: {
    readonly data: T | undefined;
    readonly error: Error | null;
    readonly refetch?: () => unknown;
  };
  readonly children: (data: T) => ReactNode;
}

/** A query in all its states. When a refresh fails, the last answer stays in sight. */
export function Loaded<T>({ query: { data, error, refetch }, children }: LoadedProps<T>): ReactNode {
  const inBanner = data !== undefined && hasCode(error, "unreachable");
  return (
    <>
      {error !== null && !inBanner && <ErrorNotice error={error} {...(refetch && { retry: refetch })} />}
      {data === undefined ? error === null && <Loading /> : children(data)}
    </>
  );
}
