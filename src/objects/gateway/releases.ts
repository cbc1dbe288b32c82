/**
 * What a gateway knows of other releases: which of them run, and which calls of pages are meant for another release
 * of a class (../classes/releases/SPEC.md).
 */
import {
  ALLOWS,
  GRACE_MS,
  isRecent,
  isRunning,
  type Published,
  RELEASE,
} from "../../api/objects/published.ts";
import { KvorumError } from "../../core/errors.ts";
import type { ObjectAccess } from "../classes/access.ts";
import type { Definition } from "../classes/definition.ts";
import { firstPublished } from "../classes/releases/pruning.ts";
import {
  buildEntryOf,
  isLaterBuild,
  pagesEntryOf,
  published,
  Publisher,
} from "../classes/releases/published.ts";
import { isNamed } from "../classes/releases/release.ts";
import { entriesOf, hasMethod } from "../classes/releases/dropped-inputs.ts";
import { ArgumentCheck } from "./argument-check.ts";
import { forbidden, outdated, Refusal } from "./failures.ts";
import { sharedRead } from "../views/shared-read.ts";

/** A gateway with a `release` announces it and what it exposes so often, and it counts as running for so long. */
const ANNOUNCE_EVERY_MS = 3_000;
export const RUNNING_MS = 8_000;

/** Has no space, so that it is taken for no method's entry. */
const entryOf = (release: string): string => RELEASE + release.replaceAll(" ", "%20");
const exposureOf = (method: string): string => `${method} exposed`;
const viewingOf = (method: string): string => `${method} viewed`;
const keyspaceEntryOf = (keyspace: string): string => `${keyspace} keyspace`;
/** These begin the entries by which the builds of one release compare their classes' versions and views' schemas. */
const versionsOf = (release: string): string => `version ${entryOf(release)} `;
const schemasOf = (release: string, view: string): string => `${view} schema ${entryOf(release)} `;

const isAnnounced = ({ last }: Published, now: number): boolean => now - last < RUNNING_MS;
const announced = (all: readonly Published[], prefix: string, now: number): Published[] =>
  all.filter((each) => each.entry.startsWith(prefix) && isAnnounced(each, now));

type Views = ReadonlyMap<string, { readonly digest: string }>;

export class Releases {
  readonly #access: ObjectAccess;
  readonly #definition: Definition;
  readonly #exposed: readonly string[];
  readonly #views: Views;
  readonly #allow: string;
  #release: string | undefined;
  #publisher: Publisher | undefined;
  #announcer: Publisher | undefined;
  readonly #published = sharedRead(() => published(this.#access));
  readonly argumentCheck: ArgumentCheck;

  constructor(
    access: ObjectAccess,
    definition: Definition,
    exposed: readonly string[],
    views: Views,
    allow = "",
  ) {
    this.#access = access;
    this.#definition = definition;
    this.argumentCheck = new ArgumentCheck(definition, this.#published, () => this.#startedAt);
    this.#exposed = [...exposed.map(exposureOf), ...Array.from(views.keys(), viewingOf)];
    this.#views = views;
    this.#allow = allow;
  }

  /** Tells the other gateways of this one's class, and of what it exposes. `time` is the cluster's. */
  start(
    release: string | undefined,
    keyspaces: readonly string[],
    time: () => Promise<number>,
    report: (error: unknown) => void,
  ): void {
    const entries = [...entriesOf(this.#definition), ALLOWS + this.#allow];
    this.#release = release;
    if (release === undefined) entries.push(...this.#exposed);
    else entries.push(pagesEntryOf(this.#definition.release, release));
    this.#publisher = new Publisher(this.#access, entries, time, report);
    void this.#publisher.publish();
    const { isReplicated, version } = this.#definition;
    // Without a release, only gateways with an earlier version of a replicated class need to know of this one.
    if (release === undefined && !(isReplicated && version > 1)) return;
    const offers =
      release === undefined
        ? [versionsOf("") + version]
        : [
            entryOf(release),
            versionsOf(release) + version,
            ...this.#exposed,
            ...keyspaces.map(keyspaceEntryOf),
            ...Array.from(this.#views, ([view, { digest }]) => schemasOf(release, view) + digest),
          ];
    this.#announcer = new Publisher(this.#access, offers, time, report, ANNOUNCE_EVERY_MS);
    void this.#announcer.publish();
  }

  stop(): void {
    this.#publisher?.stop();
    this.#announcer?.stop();
  }

  async isRunning(release: string, now: number): Promise<boolean> {
    return (await this.#published()).some(
      (each) => each.entry === entryOf(release) && isAnnounced(each, now),
    );
  }

  /** Whether a gateway of this release runs with another version of the class. */
  async runsOtherVersion(now: number): Promise<boolean> {
    const prefix = versionsOf(this.#release!);
    return announced(await this.#published(), prefix, now).some(
      ({ entry }) => entry !== prefix + this.#definition.version,
    );
  }

  /** Whether a gateway of any release runs with this version of a replicated class, or a later one. */
  async runsVersionFrom(version: number, now: number): Promise<boolean> {
    return announced(await this.#published(), versionsOf("").trimEnd(), now).some(
      ({ entry }) => Number(entry.split(" ").at(-1)) >= version,
    );
  }

  /** The latest build of this class's release that servers run, if it is later than this one. */
  async laterBuild(now: number): Promise<string | undefined> {
    const { release: own, isReplicated } = this.#definition;
    if (!isNamed(own) || isReplicated) return undefined;
    const [all, prefix] = [await this.#published(), buildEntryOf({ id: own.id })];
    const running = all.filter((each) => each.entry.startsWith(prefix) && isRunning(each, now));
    const build = running.sort((a, b) => b.first - a.first)[0]?.entry.slice(prefix.length);
    return isLaterBuild(all, { ...own, build }, own) ? build : undefined;
  }

  /** For arguments that a view's schema refuses. Sends the page on while a later build has another schema. */
  async checkViewSchema(view: string, now: number): Promise<void> {
    const [all, prefix] = [await this.#published(), schemasOf(this.#release!, view)];
    const own = firstPublished(all, prefix + this.#views.get(view)!.digest);
    if (announced(all, prefix, now).some(({ first }) => first > own))
      throw new KvorumError("outdated", `A later build has another schema for the view ${view}.`);
  }

  /**
   * For a keyspace that is not exposed here. Rejects as `refuseMethod` does, if another build has added it.
   * `isDeclared`: this program has the keyspace, and so may have closed it on purpose.
   */
  async checkKeyspace(keyspace: string, isDeclared: boolean, now: number): Promise<void> {
    const [all, entry] = [await this.#published(), keyspaceEntryOf(keyspace)];
    const first = firstPublished(all, entry);
    if (first === Infinity || (isDeclared && first <= Math.max(this.#startedAt, now - GRACE_MS))) return;
    this.#refuseWithdrawn(all, entry, now);
    throw new KvorumError("incompatible", `Only another build exposes the keyspace ${keyspace}.`);
  }

  /** Throws a `Refusal` if gateways have had this entry, and none has it now. Only those with a `release` can tell. */
  #refuseWithdrawn(all: readonly Published[], entry: string, now: number): void {
    if (this.#release === undefined || firstPublished(all, entry) === Infinity) return;
    if (!all.some((each) => each.entry === entry && isAnnounced(each, now))) throw outdated();
  }

  /** After a rollback, pages restore the calls of a later release. Rejects with a `Refusal` for those. */
  async checkKeptCall(asked: string, own = asked): Promise<void> {
    if (asked === own || !isNamed(this.#definition.release)) return;
    const all = await this.#published();
    const firstRun = (release: string): number => firstPublished(all, entryOf(release));
    if (firstRun(asked) > firstRun(own))
      throw new Refusal("incompatible", `A page of the later release ${asked} has made this call.`);
  }

  get #startedAt(): number {
    return this.#publisher?.startedAt ?? Infinity;
  }

  /**
   * For a method that is not exposed here. Rejects with `incompatible` if another release may expose it, and else with
   * a `Refusal`.
   */
  async refuseMethod(method: string, now: number): Promise<never> {
    const all = await published(this.#access);
    // Gateways may differ for good in what they expose, so only a new exposure is taken for a deploy.
    const since = Math.max(this.#startedAt, now - GRACE_MS);
    const isElsewhere = this.#definition.has(method)
      ? all.some(({ entry, first }) => entry === exposureOf(method) && first > since)
      : all.some((each) => hasMethod([each.entry], method) && isRecent(each, now));
    if (isElsewhere || !this.#definition.has(method)) this.#refuseWithdrawn(all, exposureOf(method), now);
    if (!isElsewhere) throw forbidden();
    throw new KvorumError("incompatible", `Only another release can expose the method ${method}().`);
  }

  /**
   * For a view that is not declared here. Rejects with `outdated`, which sends the page on, while a newer gateway has
   * it.
   */
  async refuseView(view: string, now: number): Promise<never> {
    const all = await published(this.#access);
    const entry = all.find((each) => each.entry === viewingOf(view));
    const isNew = entry !== undefined && entry.first > Math.max(this.#startedAt, now - GRACE_MS);
    if (isNew || !this.#definition.has(view)) this.#refuseWithdrawn(all, viewingOf(view), now);
    if (entry === undefined || !isRunning(entry, now) || (this.#definition.has(view) && !isNew))
      throw forbidden();
    throw new KvorumError("outdated", `Only another release has the view ${view}.`);
  }
}
