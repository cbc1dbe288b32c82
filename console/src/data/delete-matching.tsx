/**
 * Deletes the keys that match the search: a confirmation with their number, then the progress. It deletes by
 * name, so keys that are written after the count stay.
 */
import { type ReactNode, useCallback, useEffect, useId, useRef, useState } from "react";
import { ApiError, call, type Output } from "../api/index.ts";
import {
  Button,
  Dialog,
  Field,
  formatCount,
  formatDuration,
  Notice,
  OpenButton,
  plural,
  type Send,
  useAction,
} from "../ui/index.ts";
import { writing } from "./key/calls.ts";
import type { DataPlace } from "./place.ts";
import { scanAnew, ScanControl, useScan } from "./scan.tsx";
import { searchInput } from "./searching.ts";
import { type Bytes, inUrl, labelOf, nameOf } from "./text/bytes.ts";
import { patternOf } from "./text/search.ts";

const ROUTE = "POST /v1/keyspaces/{keyspace}/delete-named";
const EXAMPLES = 6;
const STEP_KEYS = 1000;
/** Even a keyspace for the smallest values takes a request of this size. */
const STEP_BYTES = 60_000;
/** For more keys, the keyspace's name has to be typed. */
const MAX_UNTYPED_KEYS = 100;

interface Progress {
  readonly keys: readonly Bytes[];
  /** How many of them are deleted, kept, or were gone already. */
  readonly handled: number;
  readonly deleted: number;
  readonly kept: number;
  readonly keptExamples: Output<typeof ROUTE>["kept"];
  readonly spentMs: number;
  /** The next step has been tried, and may have deleted some or all of its keys. */
  readonly isInDoubt?: true;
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

function nextKeys({ keys, handled }: Progress): readonly Bytes[] {
  let bytes = 0;
  return keys.slice(handled, handled + STEP_KEYS).filter((key, at) => {
    bytes += new TextEncoder().encode(JSON.stringify(key)).length + 1;
    return at === 0 || bytes <= STEP_BYTES;
  });
}

/** Keys behind the failed one may be deleted too, so the whole step is repeated, under its idempotency key. */
function refuseUnfinished({ error }: Output<typeof ROUTE>): void {
  if (error !== null) throw new ApiError(200, { ...error, definite: false });
}

async function deleteStep(send: Send, { keyspace, type }: DataPlace, before: Progress): Promise<Progress> {
  const began = performance.now();
  const input = { params: { keyspace }, body: { keys: nextKeys(before), type } };
  const { handled, deleted, kept } = await send(ROUTE, input, refuseUnfinished);
  return {
    keys: before.keys,
    handled: before.handled + handled,
    deleted: before.deleted + deleted,
    kept: before.kept + kept.length,
    keptExamples: [...before.keptExamples, ...kept].slice(0, EXAMPLES),
    spentMs: before.spentMs + performance.now() - began,
  };
}

function Deletion({ place, onClose }: DeletionProps): ReactNode {
  const { run, isPending } = useAction(writing(place));
  const [progress, setProgress] = useState<Progress | null>(null);
  const goesOn = useRef(false);
  // The step under way is not aborted, so that the number of deleted keys stays exact.
  const stop = useCallback((): void => void (goesOn.current = false), []);
  useEffect(() => stop, [stop]);
  const work = async (send: Send, from: Progress): Promise<void> => {
    let now = from;
    setProgress(now);
    try {
      while (goesOn.current && now.handled < now.keys.length)
        setProgress((now = await deleteStep(send, place, now)));
    } catch (error) {
      if (error instanceof ApiError && !error.definite) setProgress({ ...now, isInDoubt: true });
      throw error;
    } finally {
      scanAnew();
    }
  };
  const begin = (from: Progress): void => {
    goesOn.current = true;
    void run((send) => work(send, from));
  };
  if (progress === null) {
    const fresh = { handled: 0, deleted: 0, kept: 0, keptExamples: [], spentMs: 0 };
    return <Preview place={place} onClose={onClose} onAgree={(keys) => begin({ ...fresh, keys })} />;
  }
  const isDone = progress.handled === progress.keys.length;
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

function Preview({
  place,
  onClose,
  onAgree,
}: DeletionProps & { readonly onAgree: (keys: readonly Bytes[]) => void }): ReactNode {
  const scan = useScan({
    key: ["names", useId()],
    isFrozen: true,
    step: (cursor, signal) => call("GET /v1/keyspaces/{keyspace}/names", searchInput(place, cursor), signal),
  });
  const total = scan.steps.reduce((sum, { keys }) => sum + keys.length, 0);
  const examples = scan.steps.flatMap(({ keys }) => keys.slice(0, EXAMPLES)).slice(0, EXAMPLES);
  const [typed, setTyped] = useState("");
  const isCounted = scan.state === "done";
  const asksName = scan.state === "stopped" || total > MAX_UNTYPED_KEYS;
  const mayBegin = scan.state !== "running" && total > 0 && (!asksName || typed === place.keyspace);
  const agree = (
    <Button type="submit" variant="danger" isDisabled={!mayBegin}>
      Delete {plural(total, "key")}
    </Button>
  );
  return (
    <Dialog
      title="Delete the matching keys?"
      onClose={onClose}
      onSubmit={() => mayBegin && onAgree(scan.steps.flatMap(({ keys }) => keys))}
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
      {examples.length > 0 && (
        <ul className="data-examples" aria-label="The first of them">
          {examples.map((key) => (
            <li key={inUrl(key)}>
              <code>{labelOf(key)}</code>
            </li>
          ))}
          {total > examples.length && (
            <li className="muted">and {formatCount(total - examples.length)} more</li>
          )}
        </ul>
      )}
      {total > 0 && (
        <p className="muted">
          This cannot be undone. Only the keys counted here are deleted. Matching queues and locks go too;
          ledgers, and directories in use, are kept.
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
  const { keys, handled, deleted, kept, keptExamples, spentMs } = progress;
  const total = keys.length;
  const gone = handled - deleted - kept;
  const share = handled / total;
  const leftMs = isRunning && share > 0 && share < 1 ? spentMs / share - spentMs : null;
  return (
    <>
      <progress aria-label="Deletion" value={share} />
      <div className="data-spread">
        <strong role="status" aria-busy={isRunning}>
          {handled === total ? plural(deleted, "key") : `${formatCount(deleted)} of ${plural(total, "key")}`}{" "}
          {progress.isInDoubt ? "known to be deleted" : "deleted"}
        </strong>
        {leftMs !== null && (
          <span className="muted">about {formatDuration(Math.ceil(leftMs / 1000) * 1000)} left</span>
        )}
      </div>
      {progress.isInDoubt && (
        <p className="muted">{plural(nextKeys(progress).length, "more key")} may be deleted too.</p>
      )}
      {gone > 0 && <p className="muted">{plural(gone, "key was", "keys were")} gone already.</p>}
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
