/** `kvorum object waiting`, `retry` and `discard`: the work of served objects that does not get done. */
import type { Action } from "../../../api/objects/waiting.ts";
import { plural } from "../../../core/text/plural.ts";
import { formatAge } from "../../../core/text/quantities.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import type { WaitingObject } from "../../../server/http/data/objects/waiting.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import type { ReportFlags } from "../../shared/help.ts";
import { type Progress, withProgress } from "../../shared/progress/progress.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { orderedKeyspaces, ownerOf, RemoteData, wholeKey } from "../../shared/remote/data.ts";
import type { Reached } from "../../shared/remote/http-client.ts";
import { jsonText } from "../../shared/text/output.ts";
import { oneLine } from "../../shared/text/printable.ts";
import type { Style } from "../../shared/text/style.ts";

export interface ActionFlags extends ReportFlags {
  readonly all?: true;
  readonly yes?: true;
}

export type Listed = WaitingObject & { readonly keyspace: string };

const OBJECTS_AT_ONCE = 64;
/** A node reads each object of a page, and has to answer in time while the backlog keeps it busy. */
const OBJECTS_PER_PAGE = 100;
const LIST = "kvorum object waiting";

/** `target`: a keyspace, an object, or nothing for the whole cluster. */
export function scopeOf(
  reached: Reached,
  target: string | undefined,
): { keyspaces: string[]; object?: string } {
  const all = orderedKeyspaces(reached).sort();
  if (target === undefined) return { keyspaces: all };
  if (all.includes(target)) return { keyspaces: [target] };
  const keyspace = target.startsWith(`${DEFAULT_KEYSPACE}:`) ? DEFAULT_KEYSPACE : ownerOf(all, target);
  if (keyspace !== undefined) return { keyspaces: [keyspace], object: target.slice(keyspace.length + 1) };
  throw usage(
    `"${oneLine(target)}" names no keyspace that can have objects`,
    "Name a keyspace, or an object as KEYSPACE:NAME.",
  );
}

/** At least the first `most` objects. `to`: only the messages to this keyspace, object or pattern. */
export async function listWaiting(
  reached: Reached,
  target: string | undefined,
  most: number,
  progress?: Progress,
  to?: string,
): Promise<Listed[]> {
  // Refuses a misspelled keyspace, for which nothing would seem to wait.
  if (to !== undefined && !/^[^:]*[*?[]/.test(to)) scopeOf(reached, to);
  const { keyspaces, object } = scopeOf(reached, target);
  const all = new Map<string, Listed>();
  for (const keyspace of keyspaces) {
    const data = new RemoteData(reached.url, keyspace);
    const [limit, enough] = [Math.min(most, OBJECTS_PER_PAGE), all.size + most];
    // Counted by name, since an object can be on two pages.
    for (let cursor: string | null | undefined; cursor !== null && all.size < enough;) {
      progress?.update(`listing ${keyspace}`, { done: all.size, unit: "object" });
      const page = await data.get("/waiting-work", { object, to, cursor, limit });
      for (const each of page.objects) all.set(wholeKey(keyspace, each.name), { keyspace, ...each });
      ({ cursor } = page);
    }
  }
  return [...all.values()].sort((a, b) => a.since - b.since);
}

export function waitingText({ keyspace, name, work, hasMore }: Listed, style: Style): string {
  const lines = work.flatMap(({ id, what, ageMilliseconds, reason, remedy, repeats }) => [
    `  ${what} has waited for ${formatAge(ageMilliseconds)}.`,
    ...(id === null ? [] : [`    id:     ${id}`]),
    `    reason: ${reason}`,
    `    remedy: ${remedy}`,
    ...(repeats === undefined ? [] : [`    It repeats (${repeats}). A discard ends this schedule for good.`]),
  ]);
  if (hasMore) lines.push("  It has more, which --all includes.");
  return `${[style.bold(oneLine(`${keyspace}:${name}`)), ...lines.map((line) => oneLine(line))].join("\n")}\n`;
}

type Target = Pick<Listed, "keyspace" | "name"> & Partial<Listed>;

/** The repeating timers that a discard of these ids, or else of everything, ends. */
const schedulesOf = ({ keyspace, name, work = [] }: Target, ids: readonly string[]): string[] =>
  work
    .filter(({ id, repeats }) => repeats !== undefined && (ids.length === 0 || ids.includes(id!)))
    .map(({ what, repeats }) => `${what} of ${keyspace}:${name}, ${repeats}`);

/** Sentences on what a discard does to schedules, each after a space. */
function schedulesText(verb: string, objects: readonly Target[], ids: readonly string[]): string {
  const all = objects.flatMap((object) => schedulesOf(object, ids));
  const others = all.length > 1 ? `, and ${plural(all.length - 1, "other")}` : "";
  const isCut = ids.length === 0 && objects.some(({ hasMore }) => hasMore);
  return (
    (all.length > 0
      ? ` This ${verb} ${plural(all.length, "repeating schedule")} for good: ${oneLine(all[0]!)}${others}.`
      : "") +
    (isCut
      ? ` This ${verb} the schedule of any repeating timer among the tasks that were too many to list.`
      : "")
  );
}

export async function act(
  action: Action,
  [target, ids]: readonly [string | undefined, readonly string[]],
  flags: ActionFlags,
  context: CliContext,
): Promise<void> {
  const { env, stdout, stderr } = context;
  if ((flags.all === true) === ids.length > 0)
    throw usage("name either an object and ids, or --all", `\`${LIST}\` lists the ids.`);
  const reached = await reachCurrent(flags.url, { env, stderr });
  const { keyspaces, object } = scopeOf(reached, target);
  if (object === undefined && !flags.all)
    throw usage("ids belong to one object", "Name it as KEYSPACE:NAME.");
  const objects: Target[] = await withProgress(context, (progress) =>
    listWaiting(reached, target, Infinity, progress),
  );
  if (object !== undefined && objects.length === 0) objects.push({ keyspace: keyspaces[0]!, name: object });
  if (action === "discard" && !flags.yes && objects.length > 0) {
    const what = flags.all
      ? `all waiting work of ${plural(objects.length, "object")}, with the messages that wait behind it`
      : plural(ids.length, "task");
    throw usage(
      `this would give up ${what}, and cannot be undone`,
      `${schedulesText("would end", objects, ids)} Add --yes to do it.`.trim(),
    );
  }
  let [done, spared] = [0, 0];
  const failed = new Map<string, CliError>();
  const discarded: Target[] = [];
  async function actOn(each: Target): Promise<void> {
    const { keyspace, name } = each;
    const body = { object: name, ids: flags.all ? undefined : ids };
    try {
      const answer = await new RemoteData(reached.url, keyspace).post(`/waiting-work/${action}`, body, LIST);
      done += answer.done;
      const listed = each.work ?? [];
      const untried = listed.filter(({ id }) => id === null).length;
      spared += Math.max(0, Math.min(untried, listed.length - answer.done));
      if (action === "discard" && answer.done > 0) discarded.push(each);
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      failed.set(`${keyspace}:${name}`, error);
    }
  }
  // Each object without a server would take a timeout to fail.
  const served = objects.filter((each) => {
    const stuck = each.work?.find(({ cause }) => cause === "no-server" && object === undefined);
    if (stuck) failed.set(`${each.keyspace}:${each.name}`, new CliError(stuck.reason, stuck.remedy));
    return stuck === undefined;
  });
  const remaining = served.entries();
  async function actOnRest(progress: Progress): Promise<void> {
    for (const [at, each] of remaining) {
      progress.update(`${action}ing`, { done: at, total: served.length, unit: "object" });
      await actOn(each);
    }
  }
  await withProgress(context, (progress) =>
    Promise.all(Array.from({ length: OBJECTS_AT_ONCE }, () => actOnRest(progress))),
  );
  const ended = schedulesText("has ended", discarded, ids).trim();
  if (ended !== "") stderr.write(`${ended}\n`);
  const verb = action === "retry" ? "retried" : "discarded";
  const [first] = failed;
  if (first !== undefined) {
    const [name, { message, advice, exitCode }] = first;
    const where = `${plural(failed.size, "object")}, such as ${oneLine(name)}`;
    throw new CliError(
      `${verb} ${plural(done, "task")}, but failed for ${where}: ${message}`,
      advice,
      exitCode,
    );
  }
  if (action === "discard" && flags.all && spared > 0)
    throw new CliError(
      `${verb} ${plural(done, "task")}, but not ${plural(spared, "late task")} that no server had tried yet`,
      "Such work still runs. It can be discarded once it has failed.",
    );
  if (done < ids.length)
    throw new CliError(
      `${verb} ${done} of ${plural(ids.length, "task")}: the rest no longer waits, or needs another remedy`,
      `\`${LIST}\` lists what waits.`,
    );
  stdout.write(
    flags.json
      ? jsonText({ [verb]: done })
      : `${verb} ${plural(done, "task")}; \`${LIST}\` lists what still waits\n`,
  );
}
