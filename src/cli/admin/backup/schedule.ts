/**
 * Takes periodic backups until a signal arrives. If the first one fails, so does the command: it is probably
 * misconfigured, and must not look healthy. A failed test is no sign of that, and the other keys still need backups.
 */
import { sleepUnlessAborted, within } from "../../../io/world/retry.ts";
import type { BackupEndpoint, Cut } from "../../../server/backup/endpoint.ts";
import {
  BackupError,
  CredentialsRefused,
  Interruption,
  isUnavailable,
  TestFailed,
  unlessUnavailable,
} from "../../../server/backup/errors.ts";
import { ChangeFollower } from "../../../server/backup/follower.ts";
import { type Manifest, timeText } from "../../../server/backup/repository/manifest.ts";
import type { Repository } from "../../../server/backup/repository/repository.ts";
import { failureOf, type Session } from "./session.ts";

/** If following ends sooner than this, it restarts with backoff, since each start reads all data. */
const STEADY_MS = 60_000;
const RESTART_MS = 250;
const REPORT_MS = 2000;
/** Longer than a failover, which is no news. */
const TROUBLE_MS = 5000;

/** Makes known a failure that does not end the command. */
type OnFailure = (error: unknown) => Promise<void>;

const endsSchedule = (error: unknown, isFirst: boolean): boolean =>
  error instanceof CredentialsRefused || (isFirst && !(error instanceof TestFailed));

export async function repeat(
  period: number,
  session: Session,
  once: () => Promise<void>,
  onFailure: OnFailure,
): Promise<void> {
  const { signal } = session;
  const start = performance.now();
  let isFirst = true;
  do {
    try {
      await once();
    } catch (error) {
      if (signal.aborted) return;
      if (endsSchedule(error, isFirst)) throw error;
      await onFailure(error);
    }
    isFirst = false;
  } while (await sleepUnlessAborted(period - ((performance.now() - start) % period), signal));
}

interface Following {
  readonly endpoint: BackupEndpoint;
  readonly repository: Repository;
  readonly period: number;
  readonly resolution: number;
  take(onCut: (cut: Cut) => Promise<void>): Promise<Manifest>;
  /** Tells the cluster the latest moment that can be restored. */
  report(time: number): Promise<void>;
  /** Tells the cluster why that moment does not advance. */
  reportTrouble(reason: string): Promise<void>;
  /** Tests, records and prunes. */
  finish(manifest: Manifest): Promise<void>;
  readonly onFailure: OnFailure;
}

/** Changes are fetched from the cut on, while the backup is still being copied. */
async function begin(following: Following): Promise<{ manifest: Manifest; follower: ChangeFollower }> {
  const { endpoint, repository, resolution } = following;
  const begun: { id: string; follower: ChangeFollower }[] = [];
  const discard = async (): Promise<void> => {
    for (const { id, follower } of begun.splice(0)) {
      await follower.stop();
      // Pruning removes a log that has no backup.
      await unlessUnavailable(repository.discardChanges(id));
    }
  };
  try {
    const manifest = await following.take(async (cut) => {
      await discard();
      const beginFile = (file?: string) => repository.beginChanges(cut.id, file);
      begun.push({ id: cut.id, follower: await ChangeFollower.begin(endpoint, cut, beginFile, resolution) });
    });
    return { manifest, follower: begun.pop()!.follower };
  } finally {
    await discard();
  }
}

/** Each backup is followed until the next one is complete. */
export async function follow(following: Following, session: Session): Promise<void> {
  const { signal } = session;
  let current: ChangeFollower | undefined;
  let failures = 0;
  const delay = (): number => Math.min(RESTART_MS * (2 ** failures - 1), STEADY_MS);
  const over = new AbortController();
  const reports = keepReporting(following, () => current, session, over.signal);
  try {
    while (await sleepUnlessAborted(delay(), signal)) {
      const start = performance.now();
      const earlier = current;
      try {
        const { manifest, follower } = await begin(following);
        current = follower;
        await earlier?.finish(signal);
        await following.finish(manifest);
      } catch (error) {
        if (signal.aborted) return;
        if (endsSchedule(error, earlier === undefined)) throw error;
        // Without the lock, no later attempt can succeed.
        await unlessUnavailable(following.repository.confirmLock());
        await following.onFailure(error);
      }
      if (current === undefined || current === earlier) {
        failures++;
        continue;
      }
      const left = start + following.period - performance.now();
      const problem = await within(left, Promise.race([current.ended, current.outdated]), signal);
      if (problem instanceof CredentialsRefused) throw problem;
      if (typeof problem === "string") session.warn(`note: ${problem}; a new backup begins`);
      else if (problem !== null)
        session.warn(
          `changes are kept up to ${timeText(current.reached)}, and again from the next backup: ${failureOf(problem).message}`,
        );
      failures = problem !== null && performance.now() - start < STEADY_MS ? failures + 1 : 0;
    }
  } finally {
    over.abort();
    await Promise.all([current?.stop(), reports]);
  }
}

async function keepReporting(
  following: Following,
  current: () => ChangeFollower | undefined,
  session: Session,
  signal: AbortSignal,
): Promise<void> {
  let wellAt = performance.now();
  let warned: { readonly trouble: string | null; readonly at: number } = { trouble: null, at: -Infinity };
  while (await sleepUnlessAborted(Math.min(following.resolution, REPORT_MS), signal)) {
    const { complete, trouble = null } = current() ?? {};
    if (trouble === null) wellAt = performance.now();
    if (complete === undefined) continue;
    const lasting = performance.now() - wellAt > TROUBLE_MS ? trouble : null;
    if (lasting !== warned.trouble && performance.now() - warned.at > TROUBLE_MS) {
      warned = { trouble: lasting, at: performance.now() };
      session.warn(
        lasting === null
          ? "note: the changes of all keyspaces are kept again"
          : `note: after ${timeText(complete)}, ${lasting}`,
      );
    }
    const reports = [following.report(complete), lasting !== null && following.reportTrouble(lasting)];
    await Promise.all(reports).catch((error: unknown) => {
      // The cluster then shows a growing lag, and the follower meets the same failure.
      if (!(error instanceof Interruption || error instanceof BackupError || isUnavailable(error)))
        throw error;
    });
  }
}
