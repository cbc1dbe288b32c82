/**
 * What a gateway knows of other releases: which of them run, and which calls of pages are meant for another release
 * of a class (../classes/releases/SPEC.md).
 */
import { ALLOWS, GRACE_MS, isRecent, isRunning, RELEASE } from "../../api/objects/published.ts";
import { KvorumError } from "../../core/errors.ts";
import type { ObjectAccess } from "../classes/access.ts";
import type { Definition } from "../classes/definition.ts";
import { firstPublished } from "../classes/releases/pruning.ts";
import { pagesEntryOf, published, Publisher } from "../classes/releases/published.ts";
import { isNamed } from "../classes/releases/release.ts";
import { entriesOf, hasMethod } from "../compat/classes/dropped-inputs.ts";
import { ArgumentCheck } from "../compat/gateway/argument-check.ts";
import { forbidden, Refusal } from "./failures.ts";
import { sharedRead } from "../views/shared-read.ts";

/** A gateway announces its release so often, and it counts as running for so long. */
const ANNOUNCE_EVERY_MS = 3_000;
const RUNNING_MS = 8_000;

/** Has no space, so that it is taken for no method's entry. */
const entryOf = (release: string): string => RELEASE + release.replaceAll(" ", "%20");
const exposureOf = (method: string): string => `${method} exposed`;
const viewingOf = (method: string): string => `${method} viewed`;

export class Releases {
  readonly #access: ObjectAccess;
  readonly #definition: Definition;
  readonly #exposed: readonly string[];
  #publisher: Publisher | undefined;
  #announcer: Publisher | undefined;
  readonly #published = sharedRead(() => published(this.#access));
  readonly compat: ArgumentCheck;

  constructor(
    access: ObjectAccess,
    definition: Definition,
    exposed: readonly string[],
    views: readonly string[],
    allow = "",
  ) {
    this.#access = access;
    this.#definition = definition;
    this.compat = new ArgumentCheck(definition, this.#published, () => this.#startedAt);
    this.#exposed = [...exposed.map(exposureOf), ...views.map(viewingOf), ALLOWS + allow];
  }

  /** Tells the other gateways of this one's class, and of what it exposes. `time` is the cluster's. */
  start(release: string | undefined, time: () => Promise<number>, report: (error: unknown) => void): void {
    const entries = [...entriesOf(this.#definition), ...this.#exposed];
    if (release !== undefined) entries.push(pagesEntryOf(this.#definition.release, release));
    this.#publisher = new Publisher(this.#access, entries, time, report);
    void this.#publisher.publish();
    if (release === undefined) return;
    this.#announcer = new Publisher(this.#access, [entryOf(release)], time, report, ANNOUNCE_EVERY_MS);
    void this.#announcer.publish();
  }

  stop(): void {
    this.#publisher?.stop();
    this.#announcer?.stop();
  }

  async isRunning(release: string, now: number): Promise<boolean> {
    return (await this.#published()).some(
      ({ entry, last }) => entry === entryOf(release) && now - last < RUNNING_MS,
    );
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

  /** For a method that is not exposed here. Rejects with `incompatible` if another release may expose it. */
  async refuseMethod(method: string, now: number): Promise<never> {
    const all = await published(this.#access);
    // Gateways may differ for good in what they expose, so only a new exposure is taken for a deploy.
    const since = Math.max(this.#startedAt, now - GRACE_MS);
    const isElsewhere = this.#definition.has(method)
      ? all.some(({ entry, first }) => entry === exposureOf(method) && first > since)
      : all.some((each) => hasMethod([each.entry], method) && isRecent(each, now));
    if (!isElsewhere) throw forbidden();
    throw new KvorumError("incompatible", `Only another release can expose the method ${method}().`);
  }

  /**
   * For a view that is not declared here. Rejects with `outdated`, which sends the page on, while a newer gateway has
   * it.
   */
  async refuseView(view: string, now: number): Promise<never> {
    const entry = (await published(this.#access)).find((each) => each.entry === viewingOf(view));
    const isNew = entry !== undefined && entry.first > Math.max(this.#startedAt, now - GRACE_MS);
    if (entry === undefined || !isRunning(entry, now) || (this.#definition.has(view) && !isNew))
      throw forbidden();
    throw new KvorumError("outdated", `Only another release has the view ${view}.`);
  }
}
