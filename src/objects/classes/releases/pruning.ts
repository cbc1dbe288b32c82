/**
 * Bounds what a keyspace keeps of its deploys (SPEC.md, DP6). Entries that no program renews are deleted. A timer, a
 * caller or a rollback may still name their release, so the *history* keeps a digest of each, and when it first ran.
 */
import { bytesOfText } from "../../../api/objects/messages.ts";
import { isRecent, OUTLINE, PAGES, type Published, RELEASE, SERVES } from "../../../api/objects/published.ts";
import { hash64 } from "../../../core/encoding/hash64.ts";
import { parseSignature } from "./signature.ts";

/** An item has 19 bytes. A deploy adds one for its servers, one for its gateways, and one for each changed signature. */
export const MAX_HISTORY_ITEMS = 10_000;
/**
 * Begins the entry that holds the history, and is followed by a digest of it. So programs that prune at the same time
 * do not overwrite each other, and the next one merges what they wrote.
 */
const HISTORY = "history=";
const DIGEST_LENGTH = 10;
/** Of the builds that gateways have had for one release of the pages, so many are kept. */
const MAX_BUILDS = 16;

function digestOf(text: string): string {
  const { high, low } = hash64(bytesOfText(text));
  return ((high % 2 ** 19) * 2 ** 32 + low).toString(36).padStart(DIGEST_LENGTH, "0");
}

const ofKind = (all: readonly Published[], kind: string): Published[] =>
  all.filter(({ entry }) => entry.startsWith(kind));

const historyIn = (all: readonly Published[]): string[] =>
  ofKind(all, HISTORY).flatMap(({ content }) => content.split(","));

const timeOf = (item: string): number => Number.parseInt(item.slice(DIGEST_LENGTH), 36);

/** When an entry was first published, even if it has been pruned since. Infinite if never. */
export function firstPublished(all: readonly Published[], entry: string): number {
  const present = all.find((each) => each.entry === entry);
  if (present !== undefined) return present.first;
  const digest = digestOf(entry);
  const item = historyIn(all).findLast((each) => each.startsWith(digest));
  return item === undefined ? Infinity : timeOf(item);
}

/** Whether the entry is unknown, and may have dropped out of a full history. */
export const mayBeForgotten = (all: readonly Published[], entry: string): boolean =>
  firstPublished(all, entry) === Infinity && historyIn(all).length >= MAX_HISTORY_ITEMS;

interface Pruning {
  /** Has to be stored before anything is deleted. */
  readonly history: Published | null;
  readonly deleted: readonly string[];
}

export function pruningOf(all: readonly Published[], now: number): Pruning {
  const needed = neededIn(all, now);
  const unneeded = all.filter((each) => !needed.has(each));
  const ordered = unneeded.filter(
    ({ entry }) => entry.startsWith(SERVES) || entry.startsWith(RELEASE) || isOfMethod(entry),
  );
  // Entries of any other kind stay, since a later version of Kvorum may have written them.
  const deleted = [...ordered, ...ofKind(unneeded, PAGES), ...ofKind(unneeded, OUTLINE)];
  const history = ordered.length === 0 ? null : historyWith(all, ordered);
  if (history !== null) deleted.push(...ofKind(all, HISTORY).filter(({ entry }) => entry !== history.entry));
  return { history, deleted: deleted.map(({ entry }) => entry) };
}

const isOfMethod = (entry: string): boolean => /^[^=]* /.test(entry);

function neededIn(all: readonly Published[], now: number): Set<Published> {
  const served = ofKind(all, SERVES).sort((a, b) => a.first - b.first);
  const lastServed = served.reduce((latest, { last }) => Math.max(latest, last), 0);
  const recent = all.filter((each) => isRecent(each, now));
  return new Set([
    ...recent,
    // An import identifies the keyspace by its first release, and checks objects against the classes that ran last.
    ...served.slice(0, 1),
    ...[...served, ...ofKind(all, OUTLINE)].filter((each) => isRecent(each, lastServed)),
    ...lastPagesOfServers(all, recent),
    ...widestSignatures(all, recent),
  ]);
}

/** A server may outlast the gateways that had its build, and DP4 compares their pages with those of other builds. */
function lastPagesOfServers(all: readonly Published[], recent: readonly Published[]): Published[] {
  const entries = ofKind(all, PAGES).sort((a, b) => b.last - a.last);
  return ofKind(recent, SERVES).flatMap((server) => {
    const prefix = PAGES + server.entry.slice(SERVES.length);
    const pages = entries.find(({ entry }) => entry.startsWith(`${prefix}@`))?.entry.slice(prefix.length);
    return pages === undefined
      ? []
      : entries.filter(({ entry }) => entry.endsWith(pages)).slice(0, MAX_BUILDS);
  });
}

/**
 * For each method that is still published, the signature with most arguments. It tells whether any release has ever
 * taken an argument.
 */
function widestSignatures(all: readonly Published[], recent: readonly Published[]): Published[] {
  const methodOf = ({ entry }: Published): string => entry.split(" ", 1)[0]!;
  const methods = new Set(recent.map(methodOf));
  const widest = new Map<string, { published: Published; count: number }>();
  for (const published of all) {
    const method = methodOf(published);
    if (!methods.has(method) || !published.entry.startsWith(`${method} [`)) continue;
    const [, parameters = 0, rest] = parseSignature(published.entry.slice(method.length + 1)) ?? [];
    const count = rest === "taken" ? Infinity : parameters;
    if (count > (widest.get(method)?.count ?? 0)) widest.set(method, { published, count });
  }
  return Array.from(widest.values(), ({ published }) => published);
}

function historyWith(all: readonly Published[], pruned: readonly Published[]): Published {
  const items = [
    ...historyIn(all),
    ...pruned.map(({ entry, first }) => digestOf(entry) + first.toString(36)),
  ];
  const distinct = [...new Map(items.map((item) => [item.slice(0, DIGEST_LENGTH), item])).values()];
  const content = distinct
    .sort((a, b) => timeOf(a) - timeOf(b))
    .slice(-MAX_HISTORY_ITEMS)
    .join(",");
  return { entry: HISTORY + digestOf(content), first: 0, last: 0, content };
}
