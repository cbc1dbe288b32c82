/** Which backup of a directory is meant. */
import type { Manifest } from "../../backup/manifest.ts";
import type { Repository } from "../../backup/repository.ts";
import { parseDuration } from "../../server/notation.ts";
import { CliError, usage } from "../failure.ts";

const LIST = "`kvorum backup list` shows the backups.";
const DATE_AND_TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:?\d\d)?$/;

export const timeText = (time: number): string => new Date(time).toISOString();

function timeOf(text: string): number {
  const ago = /^(.+) ago$/i.exec(text.trim())?.[1];
  const [, date = "", clock, zone = ""] =
    DATE_AND_TIME.exec(text.trim().toUpperCase().replace("UTC", "Z")) ?? [];
  const time =
    ago === undefined
      ? Date.parse(`${date}T${clock}${zone}`)
      : Date.now() - (parseDuration(ago, "s") ?? Number.NaN);
  // `Date` takes the 30th of February for a day in March.
  if (time >= 0 && (ago !== undefined || timeText(Date.parse(date)).startsWith(date))) return time;
  throw usage(
    `--at: "${text}" is neither a time nor the id of a backup`,
    'Write 2026-03-05T14:00Z, "2026-03-05 15:00" (local time) or "2h ago".',
  );
}

/** The newest that has the keyspaces and is no later than `at`. Without keyspaces, one of the whole cluster comes first. */
export async function chooseBackup(
  repository: Repository,
  keyspaces: readonly string[],
  at: string | undefined,
): Promise<Manifest> {
  const ids = await repository.ids();
  const isId = at !== undefined && ids.includes(at);
  const limit = at === undefined || isId ? null : timeOf(at);
  let later: Manifest | undefined;
  let chosen: Manifest | undefined;
  for (const id of isId ? [at] : ids.toReversed()) {
    const manifest = await repository.manifest(id);
    if (!keyspaces.every((name) => manifest.keyspaces.some(({ spec }) => spec.name === name))) continue;
    if (limit !== null && manifest.time > limit) later = manifest;
    else if (manifest.whole || keyspaces.length > 0) {
      chosen = manifest;
      break;
    } else chosen ??= manifest;
  }
  if (chosen === undefined)
    throw later === undefined
      ? new CliError(`${isId ? `${at} lacks` : "no backup has"} "${keyspaces.join('" and "')}"`, LIST)
      : new CliError(
          `nothing is kept from ${timeText(limit!)}: the oldest backup is of ${timeText(later.time)}`,
          LIST,
        );
  if (limit !== null && later === undefined && limit > chosen.time)
    throw new CliError(
      `changes are kept up to ${timeText(chosen.time)}, not ${timeText(limit)}`,
      "Leave out --at to use that backup.",
    );
  return chosen;
}
