/** `kvorum object delete`: named objects through their owners, or all that match patterns while those are closed. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeStatus } from "../../../api/status.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatDuration } from "../../../core/text/quantities.ts";
import { SINCE } from "../../../core/versions.ts";
import { compileGlob, refuseGlobs } from "../../../data/engine/arguments/glob.ts";
import { DEFAULT_WAIT_MS, Deletion, type Matching, matchingIn } from "../../../server/backup/deletion.ts";
import { BackupError } from "../../../server/backup/errors.ts";
import { binaryOf, typed } from "../../../server/backup/selection.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import type { ReportFlags } from "../../shared/help.ts";
import { isConfirmed } from "../../shared/input/confirmation.ts";
import { durationOf } from "../../shared/input/duration-flag.ts";
import { withProgress } from "../../shared/progress/progress.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { encoded, orderedKeyspaces, RemoteData } from "../../shared/remote/data.ts";
import { requireVersion } from "../../shared/remote/floor.ts";
import { lookUp, type Reached } from "../../shared/remote/http-client.ts";
import { jsonText } from "../../shared/text/output.ts";
import { oneLine } from "../../shared/text/printable.ts";
import { withCluster } from "../backup/remote.ts";
import { inSession, type Session } from "../backup/session.ts";
import { listWaiting, scopeOf } from "./waiting.ts";

export interface DeleteFlags extends ReportFlags {
  readonly match?: string[];
  readonly wait?: string;
  readonly yes?: true;
}

/** For the calls that have waited for the closed names, and are repeated once those are open. */
const LAST_LOOK_MS = 4000;
const LISTS_POLL_MS = 500;
/** The route of the listing takes 256 characters. */
const MAX_PREFIX_CHARACTERS = 128;
const EXAMPLE = "Write it as KEYSPACE:NAME, such as --match '*:acme/*'.";

export function deleteObjects(
  names: readonly string[],
  flags: DeleteFlags,
  context: CliContext,
): Promise<void> {
  if ((flags.match === undefined) === (names.length === 0))
    throw usage("name either objects, or a pattern with --match", "`kvorum object ls` lists the objects.");
  if (flags.match !== undefined)
    return inSession(context, flags, (session) => deleteMatching(flags.match!, flags, context, session));
  if (flags.wait !== undefined) throw usage("--wait belongs to --match", "Leave it out.");
  return deleteNamed([...new Set(names)], flags, context);
}

async function confirm(
  what: string,
  { yes }: DeleteFlags,
  context: CliContext,
  signal?: AbortSignal,
): Promise<void> {
  if (yes !== true && !(await isConfirmed(context, `Delete ${what}? This cannot be undone.`, signal)))
    throw usage(`this would delete ${what}, and cannot be undone`, "Add --yes to do it.");
}

const resultText = (deleted: number, { json }: DeleteFlags): string =>
  json ? jsonText({ deleted }) : `deleted ${plural(deleted, "object")}\n`;

async function deleteNamed(names: readonly string[], flags: DeleteFlags, context: CliContext): Promise<void> {
  const reached = await reachCurrent(flags.url, context);
  const objects = names.map((whole) => {
    const { keyspaces, object } = scopeOf(reached, whole);
    if (object) return { whole, object, data: new RemoteData(reached.url, keyspaces[0]!) };
    throw usage(`"${oneLine(whole)}" names no object`, `For all objects, use --match '${keyspaces[0]}:*'.`);
  });
  await confirm(plural(names.length, "object"), flags, context);
  const absent: string[] = [];
  await withProgress(context, async (progress) => {
    for (const [done, { whole, object, data }] of objects.entries()) {
      progress.update("deleting", { done, total: objects.length, unit: "object" });
      const query = { keyEncoding: "base64url" };
      try {
        const { deleted } = await data.delete("/objects/{name}", encoded(object), "kvorum object ls", query);
        if (!deleted) absent.push(whole);
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        const problem = `deleted ${plural(done - absent.length, "object")}, but failed for ${oneLine(whole)}`;
        throw new CliError(`${problem}: ${error.message}`, error.advice, error.exitCode);
      }
    }
  });
  for (const name of absent) context.stderr.write(`note: there is no object ${oneLine(name)}\n`);
  context.stdout.write(resultText(names.length - absent.length, flags));
}

/** The names of the objects that exist, as KEYSPACE:NAME, by their keyspaces. */
async function existing({ url }: Reached, matching: readonly Matching[], session: Session) {
  const found = new Map<string, Set<string>>();
  for (const { keyspace, pattern, start } of matching) {
    const [data, matches] = [new RemoteData(url, keyspace), compileGlob(pattern)];
    const prefix = Array.from(typed(start)).slice(0, MAX_PREFIX_CHARACTERS).join("");
    const names = found.get(keyspace) ?? new Set();
    for (let cursor: string | null | undefined; cursor !== null;) {
      session.signal.throwIfAborted();
      session.onProgress(`counting in ${keyspace}`, { done: names.size, unit: "object" });
      const page = await data.get("/objects", { prefix, cursor, limit: 1000 });
      // The listing also has absent objects in which servers have recently crashed.
      for (const { name, exists } of page.objects)
        if (exists && matches(binaryOf(`${keyspace}:${name}`))) names.add(`${keyspace}:${name}`);
      ({ cursor } = page);
    }
    if (names.size > 0) found.set(keyspace, names);
  }
  return found;
}

async function deleteMatching(
  patterns: readonly string[],
  flags: DeleteFlags,
  context: CliContext,
  session: Session,
): Promise<void> {
  const waitMs = durationOf("--wait", flags.wait, 0) ?? DEFAULT_WAIT_MS;
  if (refuseGlobs(patterns.map((each) => Buffer.from(each))) !== null)
    throw usage("--match: a pattern is too long", EXAMPLE);
  const reached = await reachCurrent(flags.url, context);
  // Older nodes would leave the rows of the deleted objects in lists.
  requireVersion(reached.status, SINCE.checkedLists, "--match");
  const keyspaces = orderedKeyspaces(reached).sort();
  for (const pattern of patterns)
    if (!/^[^:]+:./s.test(pattern) || matchingIn(keyspaces, binaryOf(pattern)).length === 0)
      throw usage(`--match: "${oneLine(pattern)}" names no keyspace that can have objects`, EXAMPLE);
  const pause = (task: string, duration: number): Promise<void> => {
    session.onProgress(task);
    return sleep(duration, undefined, { signal: session.signal });
  };
  let ifInterrupted = "Nothing was deleted.";
  // Unlike that of the session, this client reports a missing role at once.
  await withCluster([reached.url], async (cluster) => {
    const deletion = new Deletion(cluster, patterns.map(binaryOf), session);
    await deletion.check(keyspaces);
    const { matching, continued } = deletion;
    // Closed objects cannot be listed.
    const open = matching.filter(({ keyspace }) => !continued.includes(keyspace));
    let count = 0;
    for (const [keyspace, names] of await existing(reached, open, session)) {
      session.warn(`${keyspace}: ${plural(names.size, "object")}, such as ${oneLine([...names][0]!)}`);
      count += names.size;
    }
    const rest =
      continued.length > 0 ? ` and what an interrupted run has left in ${continued.join(", ")}` : "";
    await confirm(plural(count, "object") + rest, flags, context, session.signal);
    session.signal.throwIfAborted();
    ifInterrupted = "The objects are deleted. Repeat this command to check that none has come back.";
    try {
      await deletion.run(() => {
        session.warn(
          `their names stay closed for ${formatDuration(waitMs)}, until their calls have timed out`,
        );
        return pause("waiting", waitMs);
      });
    } catch (error) {
      if (!(error instanceof BackupError) && !session.signal.aborted) throw error;
      throw new CliError(
        `the deletion is unfinished: ${session.signal.aborted ? "interrupted" : (error as Error).message}`,
        "Repeat this command. Until then the names may be closed, which `kvorum status` shows.",
      );
    }
    if (matching.length > 0) await pause("checking that none comes back", Math.min(waitMs, LAST_LOOK_MS));
    while (await areListsChecked(reached, matching))
      await pause("waiting for the check of lists", LISTS_POLL_MS);
    await checkGone(reached, patterns, matching, session);
    session.say(
      flags.json ? JSON.stringify({ deleted: count }) : `deleted ${plural(count, "object")}${rest}`,
    );
  }).catch((error: unknown) => {
    throw session.signal.aborted && !(error instanceof CliError)
      ? new CliError("interrupted", ifInterrupted)
      : error;
  });
}

/** Whether a check is under way that sends the rows of living objects again, which may create deleted ones. */
async function areListsChecked({ url }: Reached, matching: readonly Matching[]): Promise<boolean> {
  const { incompleteLists = [] } = (await lookUp(url, "/v1/status?waiting=true")) as NodeStatus;
  const isDeleted = (list: string): boolean =>
    matching.some(({ keyspace }) => list.startsWith(`${keyspace}.`));
  return incompleteLists.some(({ state, lists }) => state === "under-way" && lists.some(isDeleted));
}

/** Looks for messages first, since one that arrives meanwhile leaves an object. */
async function checkGone(
  reached: Reached,
  patterns: readonly string[],
  matching: readonly Matching[],
  session: Session,
): Promise<void> {
  for (const pattern of patterns) {
    const [sender] = await listWaiting(reached, undefined, 1, undefined, pattern);
    if (sender !== undefined)
      throw new CliError(
        `the objects are deleted, but a message of ${oneLine(`${sender.keyspace}:${sender.name}`)} waits for one, and may create it anew`,
        `Discard what \`kvorum object waiting --to '${oneLine(pattern)}'\` lists, and repeat this command.`,
      );
  }
  const names = [...(await existing(reached, matching, session)).values()].flatMap((each) => [...each]);
  if (names.length > 0)
    throw new CliError(
      `the objects were deleted, but calls, messages or rows of lists have created ${plural(names.length, "object")} anew, such as ${oneLine(names[0]!)}`,
      "`kvorum object show` lists its recent calls with their senders. Stop those, and repeat this command.",
    );
}
