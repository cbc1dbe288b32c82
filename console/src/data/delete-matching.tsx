/** Deletes all keys that match the search: a confirmation with their number, then the progress. */
import { type ReactNode, useCallback, useEffect, useId, useRef, useState } from "react";
import { ApiError, call, type Output } from "../api/index.ts";
import {
  Badge,
  Button,
  Dialog,
  Field,
  formatCount,
  formatDuration,
  Notice,
  OpenButton,
  plural,
  useAction,
} from "../ui/index.ts";
import { writing } from "./key/calls.ts";
import type { DataPlace } from "./place.ts";
import { scanAnew, ScanControl, useScan } from "./scan.tsx";
import { type Counts, searchInput, useCounts } from "./searching.ts";
import { inUrl, labelOf, nameOf } from "./text/bytes.ts";
import { patternOf } from "./text/search.ts";

const ROUTE = "POST /v1/keyspaces/{keyspace}/delete-matching";
const EXAMPLES = 6;
/** For more keys, the keyspace's name has to be typed. */
const MAX_UNTYPED_KEYS = 100;

interface Progress {
  /** As counted before; null if that count was not finished. */
  readonly total: number | null;
  readonly deleted: number;
  readonly kept: number;
  readonly keptExamples: Output<typeof ROUTE>["kept"];
  readonly spentMs: number;
  /** Undefined at the beginning, null at the end. */
  readonly cursor: string | null | undefined;
}

export function DeleteMatching({ place }: { readonly place: DataPlace }): ReactNode {
  // A copy, so that the Back button cannot change the pattern of a confirmed deletion.
  const [target, setTarget] = useState<DataPlace | null>(null);
  return (
    <>
      <OpenButton small variant="danger" need={writing(place)} onPress={() => setTarget(place)}>
        Delete matching…
      </OpenButton>
      {target && <Deletion place={target} onClose={() => setTarget(null)} />}
    </>
  );
}

interface DeletionProps {
  readonly place: DataPlace;
  readonly onClose: () => void;
}

async function deleteStep(
  { keyspace, q = "", type }: DataPlace,
  before: Progress,
): Promise<[Progress, ApiError | null]> {
  const began = performance.now();
  const { deleted, kept, error, cursor } = await call(ROUTE, {
    params: { keyspace },
    query: { keyEncoding: "base64url" },
    body: { match: inUrl(patternOf(q)), type, cursor: before.cursor ?? undefined },
  });
  const progress = {
    total: before.total,
    deleted: before.deleted + deleted,
    kept: before.kept + kept.length,
    keptExamples: [...before.keptExamples, ...kept].slice(0, EXAMPLES),
    spentMs: before.spentMs + performance.now() - began,
    cursor,
  };
  return [progress, error && new ApiError(200, error)];
}

function Deletion({ place, onClose }: DeletionProps): ReactNode {
  const { run, isPending } = useAction(writing(place));
  const [progress, setProgress] = useState<Progress | null>(null);
  const goesOn = useRef(false);
  // The step under way is not aborted, so that the number of deleted keys stays exact.
  const stop = useCallback((): void => void (goesOn.current = false), []);
  useEffect(() => stop, [stop]);
  const work = async (from: Progress): Promise<void> => {
    let now = from;
    setProgress(now);
    try {
      while (goesOn.current && now.cursor !== null) {
        const [next, error] = await deleteStep(place, now);
        setProgress((now = next));
        if (error !== null) throw error;
      }
    } finally {
      scanAnew();
    }
  };
  const begin = (from: Progress): void => {
    goesOn.current = true;
    void run(() => work(from));
  };
  if (progress === null) {
    const fresh = { deleted: 0, kept: 0, keptExamples: [], spentMs: 0, cursor: undefined };
    return <Preview place={place} onClose={onClose} onAgree={(total) => begin({ ...fresh, total })} />;
  }
  const isDone = progress.cursor === null;
  const action = (
    <Button
      variant={isPending ? "primary" : "danger"}
      autoFocus
      onPress={isPending ? stop : () => begin(progress)}
    >
      {isPending ? "Stop" : "Continue deleting"}
    </Button>
  );
  return (
    <Dialog
      title={isDone ? "Keys deleted" : isPending ? "Deleting keys…" : "Deletion stopped"}
      onClose={onClose}
      closeLabel={isPending ? "Stop and close" : "Close"}
      actions={!isDone && action}
    >
      <Scope place={place} />
      <Outcome progress={progress} isRunning={isPending} />
    </Dialog>
  );
}

function Scope({ place: { keyspace, q = "", type } }: Pick<DeletionProps, "place">): ReactNode {
  return (
    <p>
      Keys {type && `of the type ${type} `}in <strong>{keyspace}</strong> that match{" "}
      <code className="data-pattern">{nameOf(patternOf(q))}</code>
    </p>
  );
}

const amountOf = ({ scan, total }: Counts): string =>
  `${scan.state === "done" ? "" : "at least "}${plural(total, "key")}`;

function Preview({
  place,
  onClose,
  onAgree,
}: DeletionProps & { readonly onAgree: (total: number | null) => void }): ReactNode {
  const owner = useId();
  const counts = useCounts(place, undefined, owner);
  const first = useScan({
    key: ["examples", owner],
    step(cursor, signal) {
      const { params, query } = searchInput(place, cursor);
      return call(
        "GET /v1/keyspaces/{keyspace}/search",
        { params, query: { ...query, limit: String(EXAMPLES) } },
        signal,
      );
    },
    isEnough: (steps) => steps.flatMap(({ keys }) => keys).length >= EXAMPLES,
  });
  const examples = first.steps.flatMap(({ keys }) => keys).slice(0, EXAMPLES);
  const [typed, setTyped] = useState("");
  const { scan, total } = counts;
  const isCounted = scan.state === "done";
  const asksName = scan.state === "stopped" || total > MAX_UNTYPED_KEYS;
  const mayBegin = scan.state !== "running" && total > 0 && (!asksName || typed === place.keyspace);
  const agree = (
    <Button type="submit" variant="danger" isDisabled={!mayBegin}>
      Delete {amountOf(counts)}
    </Button>
  );
  return (
    <Dialog
      title="Delete the matching keys?"
      onClose={onClose}
      onSubmit={() => mayBegin && onAgree(isCounted ? total : null)}
      actions={agree}
    >
      <Scope place={place} />
      <div className="data-spread">
        <strong role="status" aria-busy={scan.state === "running"}>
          {plural(total, "key matches", "keys match")}
          {!isCounted && " so far"}
        </strong>
        <ScanControl scan={scan} doing="counting" />
      </div>
      {first.error && <ScanControl scan={first} doing="searching" />}
      {examples.length > 0 && (
        <ul className="data-examples" aria-label="The first of them">
          {examples.map(({ key, type }) => (
            <li key={inUrl(key)}>
              <code>{labelOf(key)}</code> <Badge tone={type === "string" ? "neutral" : "info"}>{type}</Badge>
            </li>
          ))}
          {total > examples.length && (
            <li className="muted">and {formatCount(total - examples.length)} more</li>
          )}
        </ul>
      )}
      {total > 0 && (
        <p className="muted">
          This cannot be undone. Matching queues and locks go too; ledgers, and directories in use, are kept.
        </p>
      )}
      {asksName && (
        <Field label={`Type "${place.keyspace}" to confirm`} mono value={typed} onChange={setTyped} />
      )}
    </Dialog>
  );
}

function Outcome({
  progress,
  isRunning,
}: {
  readonly progress: Progress;
  readonly isRunning: boolean;
}): ReactNode {
  const { total, deleted, kept, keptExamples, spentMs, cursor } = progress;
  const seen = deleted + kept;
  const share = cursor === null ? 1 : total === null ? undefined : Math.min(seen / total, 1);
  const leftMs =
    isRunning && share !== undefined && share > 0 && share < 1 ? spentMs / share - spentMs : null;
  return (
    <>
      {(isRunning || share !== undefined) && <progress aria-label="Deletion" value={share} />}
      <div className="data-spread">
        <strong role="status" aria-busy={isRunning}>
          {cursor === null || total === null || deleted > total
            ? plural(deleted, "key")
            : `${formatCount(deleted)} of ${plural(total, "key")}`}{" "}
          deleted
        </strong>
        {leftMs !== null && (
          <span className="muted">about {formatDuration(Math.ceil(leftMs / 1000) * 1000)} left</span>
        )}
      </div>
      {kept > 0 && (
        <Notice tone="warn" title={`${plural(kept, "protected key")} kept`}>
          {keptExamples.map(({ key, reason }) => (
            <p key={inUrl(key)}>
              <code>{labelOf(key)}</code>: {reason}
            </p>
          ))}
        </Notice>
      )}
    </>
  );
}
