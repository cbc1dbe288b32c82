/**
 * Checks that each subscriber has heard every message in order, or was told.
 *
 * All that is known about the order becomes one graph, which must have no cycle. A subscriber is then owed each
 * message that the graph puts after its start and before the last one that it heard. The cost is linear in the
 * messages, times the subscribers that listen at once.
 */
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import type { Outcome } from "../../history/event.ts";
import { ACCEPTED, refused, type Verdict } from "../verdict.ts";

/** Counts the events of one history. Unlike times, no two are equal. */
type Step = number;

export interface Publication {
  readonly id: number;
  readonly channel: string;
  /** Its messages are sent in order, also without waiting for replies. */
  readonly connection: string;
  readonly isTooLarge: boolean;
  readonly begun: Step;
  /** For a report: how and when it was sent. */
  readonly label: string;
  outcome: Outcome;
  acknowledged?: Step;
  error?: string;
}

/** A subscription from its confirmation until it is told: by a closed connection, a gap or an end. */
export interface Stretch {
  readonly subscriber: string;
  readonly channels: readonly string[];
  readonly confirmed: Step;
  readonly heard: { readonly id: number; readonly channel: string; readonly at: Step }[];
  /** `lasted`: to the end of the run, untold. Null: it was cut short otherwise, as by the death of its process. */
  end: "told" | "lasted" | null;
}

export interface ChannelHistory {
  /** In the order in which they were begun. */
  readonly publications: readonly Publication[];
  readonly stretches: readonly Stretch[];
  /** Lists to which scripts and transactions have added the ids of their messages, so in the order of commits. */
  readonly commits: readonly (readonly number[])[];
  readonly hadFaults: boolean;
}

/** A message, or a moment between messages. */
interface Point {
  readonly publication?: Publication;
  readonly later: Edge[];
  readonly earlier: Edge[];
  /** In an order that respects all edges; -1 in or behind a cycle. */
  place: number;
}

interface Edge {
  readonly from: Point;
  readonly to: Point;
  readonly why: string;
}

const IN_TIME = "was acknowledged or heard before the next was begun";

const refuse = (problem: string, lines: readonly string[] = []): Verdict =>
  refused(`subscribers: ${problem}`, lines);

const describe = ({ id, channel, label, outcome, error }: Publication): string =>
  `message ${id} in ${channel} (${label}: ${error ?? outcome})`;

export function checkSubscriptions(history: ChannelHistory): Verdict {
  const byId = new Map(history.publications.map((publication) => [publication.id, publication]));
  const wrong = wronglyHeard(history, byId) ?? wronglyPublished(history) ?? troubleWithoutFaults(history);
  if (wrong !== undefined) return refuse(wrong);
  const { messages, confirmations, points } = graphOf(history);
  const order = sort(points);
  if (order.length < points.length)
    return refuse("no one order explains what was heard", describeCycle(points));
  for (const stretch of history.stretches) {
    const missed = firstMissed(stretch, confirmations.get(stretch)!, messages, order);
    if (missed === undefined) continue;
    const where = stretch.end === "lasted" ? "and was never told" : "but heard later ones before it was told";
    return refuse(`${stretch.subscriber} has missed ${describe(missed)}, ${where}`);
  }
  return ACCEPTED;
}

function wronglyHeard({ stretches }: ChannelHistory, byId: Map<number, Publication>): string | undefined {
  for (const { subscriber, channels, heard } of stretches) {
    const ids = new Set<number>();
    for (const { id, channel } of heard) {
      const publication = byId.get(id);
      if (publication?.channel !== channel || !channels.includes(channel))
        return `${subscriber} has heard message ${id} in ${channel}, which nobody has published to it`;
      if (ids.has(id)) return `${subscriber} has heard ${describe(publication)} twice`;
      ids.add(id);
    }
  }
  return undefined;
}

/** The ids of the messages that are known to exist. */
function publishedIn({ publications, stretches, commits }: ChannelHistory): ReadonlySet<number> {
  const ids = new Set(commits.flat());
  for (const { id, outcome } of publications) if (outcome === "ok") ids.add(id);
  for (const { heard } of stretches) for (const { id } of heard) ids.add(id);
  return ids;
}

function wronglyPublished(history: ChannelHistory): string | undefined {
  const published = publishedIn(history);
  const wrong = history.publications.find(
    ({ id, outcome, isTooLarge }) => (isTooLarge || outcome === "fail") && published.has(id),
  );
  return wrong && `${describe(wrong)} took effect, but ${wrong.isTooLarge ? "is too large" : "was refused"}`;
}

function troubleWithoutFaults({ publications, stretches, hadFaults }: ChannelHistory): string | undefined {
  if (hadFaults) return undefined;
  const failed = publications.find(({ error, isTooLarge }) => error !== undefined && !isTooLarge);
  if (failed !== undefined) return `${describe(failed)} has failed in a run without faults`;
  const told = stretches.find(({ end }) => end === "told");
  return told && `${told.subscriber} was interrupted in a run without faults`;
}

interface Graph {
  readonly points: readonly Point[];
  readonly messages: ReadonlyMap<number, Point>;
  readonly confirmations: ReadonlyMap<Stretch, Point>;
}

function graphOf(history: ChannelHistory): Graph {
  const points: Point[] = [];
  const add = (publication?: Publication): Point => {
    points.push({ ...(publication && { publication }), later: [], earlier: [], place: -1 });
    return points.at(-1)!;
  };
  const connect = (from: Point | undefined, to: Point, why: string): void => {
    if (from === undefined) return;
    const edge = { from, to, why };
    from.later.push(edge);
    to.earlier.push(edge);
  };
  const published = publishedIn(history);
  const publications = history.publications.filter(({ id }) => published.has(id));
  const messages = new Map(publications.map((publication) => [publication.id, add(publication)]));
  const chain = (ids: readonly number[], why: string): void =>
    ids.forEach((id, at) => connect(messages.get(ids[at - 1] ?? NaN), messages.get(id)!, why));

  for (const ids of history.commits) chain(ids, "was committed before the next");
  for (const { subscriber, heard } of history.stretches)
    chain(
      heard.map(({ id }) => id),
      `was heard by ${subscriber} before the next`,
    );

  // A message with an unknown outcome may arrive after later ones of its connection.
  const lastOf = new Map<string, Point>();
  for (const { id, connection, outcome } of publications) {
    connect(lastOf.get(connection), messages.get(id)!, "was sent on the same connection before the next");
    if (outcome === "ok") lastOf.set(connection, messages.get(id)!);
  }

  // A chain of moments stands for the edges from each message to all that began after it was known.
  const moments = new Map<Step, Point>();
  const momentAt = (step: Step): Point => getOrInsert(moments, step, add);
  const known = new Map(publications.map(({ id, acknowledged = Infinity }) => [id, acknowledged]));
  for (const { heard } of history.stretches)
    for (const { id, at } of heard) known.set(id, Math.min(at, known.get(id)!));
  for (const { id, begun } of publications) {
    connect(momentAt(begun), messages.get(id)!, IN_TIME);
    if (known.get(id) !== Infinity) connect(messages.get(id), momentAt(known.get(id)!), IN_TIME);
  }
  const confirmations = new Map(history.stretches.map((stretch) => [stretch, momentAt(stretch.confirmed)]));
  const inTime = [...moments].sort(([a], [b]) => a - b).map(([, moment]) => moment);
  inTime.forEach((moment, at) => connect(inTime[at - 1], moment, IN_TIME));
  return { points, messages, confirmations };
}

/** Gives the points their places. Those in and behind a cycle are left out. */
function sort(points: readonly Point[]): readonly Point[] {
  const waiting = new Map(points.map((point) => [point, point.earlier.length]));
  const order = points.filter(({ earlier }) => earlier.length === 0);
  for (const [place, point] of order.entries()) {
    point.place = place;
    for (const { to } of point.later) {
      waiting.set(to, waiting.get(to)! - 1);
      if (waiting.get(to) === 0) order.push(to);
    }
  }
  return order;
}

function describeCycle(points: readonly Point[]): readonly string[] {
  const seen = new Set<Point>();
  let start = points.find(({ place }) => place === -1)!;
  for (; !seen.has(start); start = start.earlier.find(({ from }) => from.place === -1)!.from) seen.add(start);
  // Breadth first, for the shortest way back to the start.
  const onward = new Map<Point, Edge>();
  const queue = [start];
  for (const point of queue)
    for (const edge of point.earlier) {
      if (onward.has(edge.from)) continue;
      onward.set(edge.from, edge);
      queue.push(edge.from);
    }
  const cycle = [onward.get(start)!];
  while (cycle.at(-1)!.to !== start) cycle.push(onward.get(cycle.at(-1)!.to)!);
  return cycle.flatMap(({ from, why }) => (from.publication ? `${describe(from.publication)} ${why}` : []));
}

function firstMissed(
  { heard, channels, end }: Stretch,
  confirmation: Point,
  messages: Graph["messages"],
  order: readonly Point[],
): Publication | undefined {
  const own = heard.map(({ id }) => messages.get(id)!);
  const last = own.at(-1);
  const lastPlace = end === "lasted" ? order.length : (last?.place ?? -1);
  const sinceStart = new Set([confirmation, ...own]);
  for (const { later } of sinceStart)
    for (const { to } of later) if (to.place < lastPlace) sinceStart.add(to);
  let owed = sinceStart;
  if (end !== "lasted") {
    owed = new Set(own);
    for (const { earlier } of owed) for (const { from } of earlier) if (sinceStart.has(from)) owed.add(from);
  }
  for (const point of own) owed.delete(point);
  return [...owed]
    .sort((a, b) => a.place - b.place)
    .find(({ publication }) => publication !== undefined && channels.includes(publication.channel))
    ?.publication;
}
