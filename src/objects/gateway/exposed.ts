/** One keyspace as pages may use it. Every check of what is declared and allowed is here. */
import { InvalidValueError } from "../../client/errors.ts";
import type { StandardSchema } from "../../client/schema/standard-schema.ts";
import { dropPromises, isThenable } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { plural } from "../../core/text/plural.ts";
import { ACCESS, type AccessCall, type Accessible, type ObjectAccess } from "../classes/access.ts";
import { isAllowed } from "../classes/allow.ts";
import { type Definition, schemaAdvice } from "../classes/definition.ts";
import { decodeValue, encodeArguments } from "../classes/encoding.ts";
import { contained } from "../state/calls/floating.ts";
import { kindOfMethod, type Method } from "../state/values/inspect.ts";
import { utf8Length } from "../state/values/storable.ts";
import { hasUnstoredFields } from "../state/view-run.ts";
import { Instances } from "../views/instances.ts";
import { type ViewFunction, Views } from "../views/views.ts";
import { invalidArguments, Refusal } from "./failures.ts";
import { type NamedView, namedViewsOf } from "./named-views.ts";
import type { Exposure, Visitor } from "./options.ts";
import type { PresenceOptions } from "./presence/contract.ts";
import { toWire, type Wire } from "../protocol/values.ts";
import { Releases } from "./releases.ts";
import { checkNames, checkRange, refuseOption } from "./settings.ts";
import { SlidingWindow } from "./sliding-window.ts";

export type AnyExposure = Exposure<Record<string, () => void>, Visitor>;

/** Called once a call is known to be over, to give back an object that it has not created. Null: none was counted. */
export type Creation = (() => void) | null;

const MINUTE_MS = 60_000;
const MAX_NAME_BYTES = 512;
/** What one kind of keyspace or the other cannot store. */
const NOT_IN_NAMES = /^\}|[\p{Cc}\p{Cs}]/u;

/** For so long an object counts as existing without another look. */
const EXISTS_MS = 60_000;
const MAX_KNOWN_NAMES = 50_000;
const MAX_REPORTED_MISTAKES = 100;

export class Exposed {
  readonly access: ObjectAccess;
  readonly definition: Definition;
  /** The option as a function. It lets everybody pass if the class decides. */
  readonly allow: Exclude<AnyExposure["allow"], string>;
  /** The option as the name of a method. */
  readonly allowMethod: string | undefined;
  /** The single view, if it runs on the gateway's copy. */
  readonly view: ViewFunction | null;
  /** Its method, if it runs at the owner, because a copy would lack fields. */
  readonly ownersView: string | undefined;
  readonly views: ReadonlyMap<string, NamedView>;
  readonly presence: PresenceOptions | null;
  readonly instances: Instances;
  readonly #where: string;
  readonly #report: (what: string, error: unknown) => void;
  readonly #reported = new Set<string>();
  readonly releases: Releases;
  readonly #methods: ReadonlySet<string>;
  readonly #callsPerMinute = new Map<string, SlidingWindow>();
  /** Those that may give an object back. Only a visitor at the limit waits for them. */
  readonly #lookUps = new Set<Promise<void>>();
  readonly #seenAt = new Map<string, Millis>();

  /** Throws `bad-request`. */
  constructor(
    name: string,
    keyspace: unknown,
    exposure: AnyExposure,
    report: (what: string, error: unknown) => void,
  ) {
    const where = (this.#where = `objects.${name}`);
    this.#report = report;
    checkNames(exposure, ["expose", "callsPerMinute", "allow", "view", "views", "presence"], where);
    const { expose = [], callsPerMinute = {}, allow, view, views = {}, presence } = exposure;
    this.access =
      (keyspace as Partial<Accessible> | undefined)?.[ACCESS]?.() ??
      refuseOption(`${where}: db.${name} is not a keyspace that was declared with served() or replicated().`);
    this.definition =
      this.access.definition ?? refuseOption(`${where}: a gateway needs the class. Declare served(Class).`);
    this.instances = new Instances(this.definition);
    if (typeof allow !== "function" && typeof allow !== "string")
      refuseOption(
        `${where} needs allow: the name of the method that decides, or (visitor, name) => boolean. To let every visitor in, write () => true.`,
      );
    if (!Array.isArray(expose)) refuseOption(`${where}.expose is a list of the names of methods.`);
    for (const method of expose) this.definition.checkMethod(method);
    checkNames(callsPerMinute, expose, `${where}.callsPerMinute`);
    for (const [method, max = Infinity] of Object.entries(callsPerMinute)) {
      checkRange(`${where}.callsPerMinute.${method}`, max, 1, Infinity);
      if (max < Infinity) this.#callsPerMinute.set(method, new SlidingWindow(Math.floor(max), MINUTE_MS));
    }
    if (typeof view === "string" && expose.includes(view))
      refuseOption(
        `${where}.expose lists the view "${view}", with which a page could see as anybody. Remove it.`,
      );
    if (typeof allow === "string") this.#checkAllowMethod(allow, expose);
    [this.allow, this.allowMethod] = typeof allow === "string" ? [() => true, allow] : [allow, undefined];
    this.views = namedViewsOf(where, views, this.access, expose);
    this.releases = new Releases(this.access, this.definition, expose, this.views, this.allowMethod);
    this.#methods = new Set(expose);
    const single = this.#viewOf(view);
    this.ownersView = typeof view === "string" && hasUnstoredFields(this.definition) ? view : undefined;
    if (this.ownersView !== undefined && !this.definition.methods.includes(this.ownersView))
      refuseOption(
        `${where}.view runs at the owner, since the class has transient fields or dependencies. ` +
          `So ${this.ownersView} has to be among its option methods, and cannot begin with _.`,
      );
    this.view = this.ownersView === undefined ? single : null;
    this.presence = presence
      ? this.#presenceOf(`${where}.presence`, presence === true ? {} : presence)
      : null;
    this.#requireSchemas(expose);
  }

  /** Whether the gateway needs the state of an open object. */
  get isFollowed(): boolean {
    return this.view !== null || (this.allowMethod !== undefined && this.access.watch === undefined);
  }

  /**
   * Computes whether visitors may open this object, as a view whose value is a boolean. Null unless the class
   * decides.
   */
  rightsIn(name: string): Views | null {
    const { definition, allowMethod: method } = this;
    if (method === undefined || !this.isFollowed) return null;
    const mayOpen = (state: object, visitor: object): boolean =>
      isAllowed(definition, state, method, visitor, undefined);
    return new Views(name, mayOpen, Infinity, {
      instances: this.instances,
      onMissingField: (field) => this.onMissingField(field, "allow"),
    });
  }

  /** A result or an item, as its page gets it. Throws as `Instances.copy`. */
  wireOf(encoded: string): Wire {
    const value = decodeValue(encoded, this.definition.classes);
    return toWire(encoded.includes('{"class":') ? this.copy(value) : value);
  }

  readonly copy = (value: unknown) => contained("toJSON", this.#report, () => this.instances.copy(value));

  /** Only reported, since a field may be missing on purpose. */
  onMissingField(field: string, option: string = "view"): void {
    const problem = `It reads undefined, since authenticate has not returned "${field}". If that is meant, return it as undefined.`;
    this.#reportOnce(
      `Reading visitor.${field} in ${this.#where}.${option}`,
      new KvorumError("bad-request", problem),
    );
  }

  /** Whether a page is present while it has this view open. Undefined: the object itself. */
  hasPresence(view: string | undefined): boolean {
    return view === undefined || this.presence?.views?.includes(view) === true;
  }

  /** Throws a `Refusal` unless the page of this view may announce a state, or emit events. */
  presenceSchema(view: string | undefined, option: "state" | "events"): StandardSchema {
    if (!this.hasPresence(view))
      throw new Refusal("forbidden", "The gateway's presence.views lacks this view.");
    const schema = this.presence?.[option];
    if (schema !== undefined) return schema;
    throw new Refusal("forbidden", `The gateway declares no presence.${option} here.`);
  }

  exposes(method: string): boolean {
    return this.#methods.has(method);
  }

  /** Throws a `Refusal` unless an object can have this name. */
  checkName(name: string): void {
    if (name === "" || utf8Length(name) > MAX_NAME_BYTES || NOT_IN_NAMES.test(name))
      throw new Refusal("bad-request", `An object's name is printable text of 1 to ${MAX_NAME_BYTES} bytes.`);
  }

  /**
   * Checks arguments here, and not only where the method runs: an `invalid-value` from there may describe the
   * state, and is hidden. Rejects with a `Refusal`, `incompatible`, or what a schema throws.
   * `time` is the cluster's.
   */
  async encodeArguments(
    method: string,
    args: readonly unknown[],
    signature: string | undefined,
    time: number,
  ): Promise<string> {
    try {
      const text = encodeArguments(args, this.definition.maxArgumentBytes);
      if (this.definition.isReplicated)
        await this.releases.argumentCheck.check(method, text, signature, time);
      this.definition.checkVisitorCall(method, args.length > 0);
      await this.definition.argumentsOf(method, text);
      return text;
    } catch (error) {
      if (error instanceof InvalidValueError) throw invalidArguments(error);
      if (error instanceof KvorumError && error.code === "too-large")
        throw new Refusal(error.code, error.message);
      throw error;
    }
  }

  /** Counts a call against `callsPerMinute`. Throws a `Refusal`. */
  countCall(visitor: string, { name, method, id, idempotencyKey }: AccessCall): void {
    const calls = this.#callsPerMinute.get(method);
    if (calls === undefined) return;
    // A call that is sent again gets its stored outcome, but a read-only one runs again.
    const run = this.definition.isReadOnly(method)
      ? {}
      : JSON.stringify([name, idempotencyKey ?? [id.origin, id.sequence]]);
    if (calls.take(this.access.caller.driver.clock.now(), visitor, run) === null)
      throw new Refusal(
        "throttled",
        `You can do this only ${plural(calls.max, "time")} a minute. Try again later.`,
      );
  }

  /** Counts the object among those that the visitor has `created`, unless it exists. Rejects with a `Refusal`. */
  async checkCreation(name: string, visitor: string, created: SlidingWindow): Promise<Creation> {
    const { clock } = this.access.caller.driver;
    const id = `${this.access.names.keyspace}:${name}`;
    // Where pages create nothing, they must not bring a deleted object back either.
    if (created.max > 0 && this.#wasSeen(name)) return null;
    if (!created.has(clock.now(), visitor, id) && (await this.#exists(name))) return null;
    if (created.max === 0) throw new Refusal("forbidden", "There is no such object, and pages create none.");
    const take = () => created.take(clock.now(), visitor, id);
    const giveBack = take() ?? (await Promise.all(this.#lookUps).then(take));
    if (giveBack === null)
      throw new Refusal(
        "throttled",
        `This visitor has reached limits.createdObjects (${created.max} an hour).`,
      );
    return () => {
      if (this.#wasSeen(name)) return;
      // Without an answer the object may exist, and stays counted.
      const lookUp: Promise<void> = this.#exists(name)
        .catch(() => true)
        .then((exists) => (exists ? undefined : giveBack()))
        .finally(() => this.#lookUps.delete(lookUp));
      this.#lookUps.add(lookUp);
    };
  }

  #wasSeen(name: string): boolean {
    return this.access.caller.driver.clock.now() - (this.#seenAt.get(name) ?? -Infinity) < EXISTS_MS;
  }

  async #exists(name: string): Promise<boolean> {
    if (!(await this.access.exists(name))) return false;
    if (this.#seenAt.size >= MAX_KNOWN_NAMES) this.#seenAt.clear();
    this.#seenAt.set(name, this.access.caller.driver.clock.now());
    return true;
  }

  #reportOnce(what: string, error: unknown): void {
    if (this.#reported.has(what) || this.#reported.size >= MAX_REPORTED_MISTAKES) return;
    this.#reported.add(what);
    this.#report(what, error);
  }

  #requireSchemas(expose: readonly string[]): void {
    const unchecked = expose.filter((method) => this.definition.uncheckedParameters(method) === "declared");
    if (unchecked.length > 0)
      refuseOption(
        `${this.#where}.expose lists ${unchecked.join(", ")}, to which a page could pass anything, whatever the types say. ` +
          schemaAdvice(this.definition, unchecked),
      );
  }

  #checkAllowMethod(allow: string, expose: readonly string[]): void {
    if (/Async|Generator/.test(kindOfMethod(this.definition.functionOf(allow))))
      refuseOption(
        `${this.#where}.allow names ${allow}(), which is async or a generator. It has to decide at once, from the fields of its object.`,
      );
    if (expose.includes(allow))
      refuseOption(
        `${this.#where}.expose lists "${allow}", with which a page could ask for anybody's rights. Remove it.`,
      );
  }

  #presenceOf(where: string, presence: PresenceOptions): PresenceOptions {
    checkNames(presence, ["views", "show", "state", "events", "join", "leave"], where);
    const { views = [], show, state, events, join, leave } = presence;
    if (!Array.isArray(views) || !views.every((view: string) => this.views.has(view)))
      refuseOption(`${where}.views is a list of names from ${this.#where}.views.`);
    if (show !== undefined && typeof show !== "function")
      refuseOption(`${where}.show is a function of the visitor.`);
    for (const schema of [state, events])
      if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function")
        refuseOption(`${where}: state and events are Standard Schemas, such as z.object({ … }).`);
    for (const method of [join, leave]) {
      if (method === undefined) continue;
      this.definition.checkMethod(method);
      if (this.definition.isStream(method))
        refuseOption(`${where}: "${method}" streams, and nobody would read it.`);
    }
    if (show === undefined) return presence;
    return {
      ...presence,
      show: (visitor) => contained("show", this.#report, () => this.#shown(show(visitor))),
    };
  }

  /** The room refuses a promise. */
  #shown(value: unknown): unknown {
    try {
      return isThenable(value) ? value : this.instances.copy(value);
    } catch (error) {
      dropPromises(value);
      throw error;
    }
  }

  #viewOf(view: AnyExposure["view"]): ViewFunction | null {
    if (view === undefined) return null;
    const code = typeof view === "function" ? (view as Method) : this.definition.functionOf(view);
    if (/Async|Generator/.test(kindOfMethod(code)))
      refuseOption(`${this.#where}.view is async or a generator, but a view has to return at once.`);
    if (typeof view === "function") return view as ViewFunction;
    return (state, visitor) => code.call(state, visitor);
  }
}
