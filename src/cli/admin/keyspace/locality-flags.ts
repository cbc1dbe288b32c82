/** The flags that say where a keyspace wants its replicas. */
import type { Command } from "commander";
import type { AlterRequest } from "../../../api/admin.ts";
import { FAILURE_DOMAINS, type Locality } from "../../../api/keyspaces.ts";
import { oneOf, usage } from "../../shared/failure.ts";
import { selector } from "../../shared/help.ts";
import { defined } from "../../shared/input/defined.ts";

/** `false`: the flag was given with `--no-`. */
export interface LocalityFlags {
  readonly survives?: string;
  readonly leaderRegion?: string | false;
  readonly regions?: string | false;
  readonly readReplicas?: string | false;
}

export const addLocality = (to: Command): Command =>
  to
    .option(
      "--survives <loss>",
      `the loss that it should outlive: ${FAILURE_DOMAINS.join(", ")} (at first: node)`,
    )
    .option("--leader-region <region>", "where its leaders should be")
    .addOption(selector("--regions <regions>", "the only regions that may hold its data, such as eu,us"))
    .addOption(selector("--read-replicas <counts>", "copies without a vote by region, such as us=1,eu=2"));

export const addLocalityRemoval = (to: Command): Command =>
  to
    .option("--no-leader-region", "let its leaders be anywhere")
    .option("--no-regions", "let its data be anywhere")
    .option("--no-read-replicas", "drop all read replicas");

/** Whether the regions exist is left to the cluster, which knows. */
export function localityOf({ survives, leaderRegion, regions, readReplicas }: LocalityFlags): Locality {
  return defined({
    survives: oneOf("--survives", FAILURE_DOMAINS, survives),
    leaderRegion: typeof leaderRegion === "string" ? oneRegion(leaderRegion) : undefined,
    regions: typeof regions === "string" ? listed("--regions", regions, "eu,us") : undefined,
    readReplicas: typeof readReplicas === "string" ? readerCounts(readReplicas) : undefined,
  });
}

export function localityChange(flags: LocalityFlags): Pick<AlterRequest, keyof Locality> {
  return {
    ...localityOf(flags),
    ...(flags.leaderRegion === false && { leaderRegion: null }),
    ...(flags.regions === false && { regions: [] }),
    ...(flags.readReplicas === false && { readReplicas: {} }),
  };
}

/** An empty list is refused, so that an unset shell variable does not unpin a keyspace. */
function listed(flag: string, text: string, example: string): string[] {
  const items = text.split(",").map((item) => item.trim());
  if (items.includes("")) throw usage(`${flag}: a region is missing in "${text}"`, `Try ${flag} ${example}.`);
  return [...new Set(items)];
}

function oneRegion(text: string): string {
  const [region, ...others] = listed("--leader-region", text, "eu");
  if (others.length === 0) return region!;
  throw usage(`--leader-region: "${text}" names several regions`, `Try --leader-region ${region}.`);
}

function readerCounts(text: string): Record<string, number> {
  const counts = new Map<string, number>();
  for (const item of listed("--read-replicas", text, "us=1,eu=2")) {
    const [, region, count] = /^([^=\s]+)\s*=\s*(\d{1,6})$/.exec(item) ?? [];
    if (region === undefined)
      throw usage(`--read-replicas: "${item}" is not REGION=COUNT`, "Try --read-replicas us=1,eu=2.");
    if (counts.has(region))
      throw usage(`--read-replicas: ${region} is named twice`, "Give each region one count.");
    counts.set(region, Number(count));
  }
  return Object.fromEntries(counts);
}
