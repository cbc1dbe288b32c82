/**
 * Merges the journals of several nodes into one timeline, listing an event once however many nodes saw it.
 */
import { type Cause, causesOf, type Sighting } from "./causes.ts";
import { latestEvents, type Observation } from "./journal.ts";
import { listOf, shardsOf } from "./phrases.ts";

export interface ClusterEvent extends Pick<Observation, "at" | "kind" | "tone" | "text"> {
  readonly keyspace: string | null;
  /** The number of shards that the event concerns. */
  readonly shards: number;
  /** Null if the event shares its cause with no other. */
  readonly cause: Cause | null;
}

/** Nodes notice the same thing within this time. */
const WINDOW_MS = 5000;
/** These are read from the catalog, which a node that was cut off gets any time later. */
const REPLICATED: ReadonlySet<Observation["kind"]> = new Set(["member", "keyspace", "quarantine"]);

interface Merged {
  first: Observation;
  readonly observers: Set<string>;
  readonly shards: Set<number>;
}

/** The newest first. */
export function timelineOf(observations: readonly Observation[]): ClusterEvent[] {
  const events: Merged[] = [];
  const latest = new Map<string, Merged>();
  const terms = new Set<string>();
  for (const seen of [...observations].sort((a, b) => a.at - b.at)) {
    const shards = seen.shards?.flatMap(([shard, group, term]) => {
      if (seen.kind !== "leader") return shard;
      // A term has one leader, however late a node hears of it.
      if (terms.has(`${group} ${term}`)) return [];
      terms.add(`${group} ${term}`);
      return shard;
    });
    if (shards?.length === 0) continue;
    const key = `${seen.keyspace ?? ""} ${seen.text}`;
    let event = latest.get(key);
    if (event === undefined || !belongsTo(event, seen, shards)) {
      event = { first: seen, observers: new Set(), shards: new Set() };
      latest.set(key, event);
      events.push(event);
    }
    // In a rolling upgrade, the first observer may be too old to say which nodes it concerns.
    event.first = { ...seen, ...event.first };
    event.observers.add(seen.by);
    for (const shard of shards ?? []) event.shards.add(shard);
  }
  const sightings = events.map((event) => ({ ...told(event), shards: event.shards.size }));
  const causes = causesOf(sightings);
  return latestEvents(sightings)
    .reverse()
    .map((sighting) => {
      const { at, kind, tone, text, keyspace = null, shards } = sighting;
      return { at, kind, tone, text, keyspace, shards, cause: causes.get(sighting) ?? null };
    });
}

function belongsTo(event: Merged, seen: Observation, shards: readonly number[] | undefined): boolean {
  const happensAgain = shards?.some((shard) => event.shards.has(shard)) ?? event.observers.has(seen.by);
  return !happensAgain && (REPLICATED.has(seen.kind) || seen.at - event.first.at <= WINDOW_MS);
}

function told({ first, observers, shards }: Merged): Sighting {
  const { kind, text, keyspace } = first;
  const event = { ...first, observers };
  if (kind === "contact") return { ...event, text: `${listOf([...observers].sort())} ${text}` };
  return shards.size === 0 ? event : { ...event, text: `${shardsOf(keyspace!, [...shards])}: ${text}` };
}
