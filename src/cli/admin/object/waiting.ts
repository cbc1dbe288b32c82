/** `kvorum object waiting`, `retry` and `discard`: the work of served objects that does not get done. */
import { type Action, ageText } from "../../../api/objects/waiting.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import type { WaitingObject } from "../../../server/http/data/objects/waiting.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import type { ReportFlags } from "../../shared/help.ts";
import { reachCurrent } from "../../shared/remote/current-catalog.ts";
import { collect, orderedKeyspaces, ownerOf, RemoteData, wholeKey } from "../../shared/remote/data.ts";
import type { Reached } from "../../shared/remote/http-client.ts";
import { jsonText } from "../../shared/text/output.ts";
import { oneLine } from "../../shared/text/printable.ts";
import type { Style } from "../../shared/text/style.ts";
import { plural } from "../../shared/text/units.ts";

export interface ActionFlags extends ReportFlags {
  readonly all?: true;
  readonly yes?: true;
}

type Listed = WaitingObject & { readonly keyspace: string };

const OBJECTS_AT_ONCE = 16;
const LIST = "kvorum object waiting";

/** `target`: a keyspace, an object, or nothing for the whole cluster. */
function scopeOf(reached: Reached, target: string | undefined): { keyspaces: string[]; object?: string } {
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

/** At least the first `most` objects. */
export async function listWaiting(
  reached: Reached,
  target: string | undefined,
  most: number,
): Promise<Listed[]> {
  const { keyspaces, object } = scopeOf(reached, target);
  const all = new Map<string, Listed>();
  for (const keyspace of keyspaces) {
    const data = new RemoteData(reached.url, keyspace);
    const found = await collect(
      (paging) => data.get("/waiting-work", { object, ...paging }),
      (page) => page.objects,
      most,
    );
    for (const each of found) all.set(wholeKey(keyspace, each.name), { keyspace, ...each });
  }
  return [...all.values()].sort((a, b) => a.since - b.since);
}

export function waitingText({ keyspace, name, work, hasMore }: Listed, style: Style): string {
  const lines = work.flatMap(({ id, what, ageMilliseconds, reason, remedy }) => [
    `  ${what} has waited for ${ageText(ageMilliseconds)}.`,
    ...(id === null ? [] : [`    id:     ${id}`]),
    `    reason: ${reason}`,
    `    remedy: ${remedy}`,
  ]);
  if (hasMore) lines.push("  It has more, which --all includes.");
  return `${[style.bold(oneLine(`${keyspace}:${name}`)), ...lines.map((line) => oneLine(line))].join("\n")}\n`;
}

export async function act(
  action: Action,
  [target, ids]: readonly [string | undefined, readonly string[]],
  flags: ActionFlags,
  { env, stdout, stderr }: CliContext,
): Promise<void> {
  if ((flags.all === true) === ids.length > 0)
    throw usage("name either an object and ids, or --all", `\`${LIST}\` lists the ids.`);
  const reached = await reachCurrent(flags.url, { env, stderr });
  const { keyspaces, object } = scopeOf(reached, target);
  if (object === undefined && !flags.all)
    throw usage("ids belong to one object", "Name it as KEYSPACE:NAME.");
  const objects =
    object === undefined
      ? await listWaiting(reached, target, Infinity)
      : [{ keyspace: keyspaces[0]!, name: object }];
  if (action === "discard" && !flags.yes && objects.length > 0) {
    const what = flags.all
      ? `all waiting work of ${plural(objects.length, "object")}, with the messages that wait behind it`
      : plural(ids.length, "task");
    throw usage(`this would give up ${what}, and cannot be undone`, "Add --yes to do it.");
  }
  let done = 0;
  const failed = new Map<string, CliError>();
  async function actOn({ keyspace, name }: (typeof objects)[number]): Promise<void> {
    const body = { object: name, ids: flags.all ? undefined : ids };
    try {
      const answer = await new RemoteData(reached.url, keyspace).post(`/waiting-work/${action}`, body, LIST);
      done += answer.done;
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      failed.set(`${keyspace}:${name}`, error);
    }
  }
  // Each object without a server would take a timeout to fail.
  const served = objects.filter((each: { keyspace: string; name: string; work?: Listed["work"] }) => {
    const stuck = each.work?.find(({ cause }) => cause === "no-server");
    if (stuck) failed.set(`${each.keyspace}:${each.name}`, new CliError(stuck.reason, stuck.remedy));
    return stuck === undefined;
  });
  while (served.length > 0) await Promise.all(served.splice(0, OBJECTS_AT_ONCE).map(actOn));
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
