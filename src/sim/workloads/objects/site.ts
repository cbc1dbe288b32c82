/**
 * The application that simulated visitors use: its users, their rights, its callbacks, and the record for the
 * checker.
 */
import type { Schemas } from "../../../objects/classes/types.ts";
import type { StandardSchema } from "../../../client/schema/standard-schema.ts";
import { type Gateway, gateway } from "../../../objects/gateway/gateway.ts";
import type { LoginRequest, Visitor } from "../../../objects/gateway/options.ts";
import type { ObjectServerOptions } from "../../../objects/served/options.ts";
import { currentRuntime } from "../../application/globals.ts";
import {
  checkVisitors,
  secretOf,
  type VisitorEvent,
  type VisitorFact,
} from "../../checkers/features/visitors.ts";
import type { Verdict } from "../../checkers/verdict.ts";
import type { SimulatedRandom } from "../../simulated-random.ts";
import { anyArguments } from "./any-arguments.ts";
import { below, pick, sleep } from "./journal.ts";
import { drawWay, misbehave, Misbehaviour, privateError } from "./misbehaviour.ts";
import type { Recorder } from "./recorder.ts";
import { throwUnlessOfKvorum } from "./served.ts";
import type { Table, ServedTable, TableShape } from "./table.ts";

/** Each run has about half of these, since all together would leave few calls that succeed. */
const TRAITS = [
  "logins",
  "rights",
  "idling",
  "http",
  "uploads",
  "deploy",
  "misbehaviour",
  "members",
] as const;
export type Trait = (typeof TRAITS)[number] | "reloads";

export const drawTraits = (random: SimulatedRandom): ReadonlySet<Trait> =>
  new Set(TRAITS.filter(() => random.chance(0.5)));

export type TableGateway = Gateway<Readonly<Record<string, TableShape>>>;

/** What differs between the workload and a swarm. */
export interface Setting {
  readonly traits: ReadonlySet<Trait>;
  readonly recorder: Recorder;
  /** Each has one table. */
  readonly served: string;
  readonly replicated: string;
  readonly isHealed: () => boolean;
  /** Whether an operator has taken back some of what the keyspace had stored. */
  readonly wasReset: (keyspace: string) => boolean;
}

export const TABLE = "table";
export const USERS = ["ada", "bob", "eve"];
const METHODS = ["play", "upload", "playAndThrow", "playAndMisbehave", "setRight"];
export const tableSchemas = (isNext: boolean): Schemas<Table> =>
  anyArguments(...METHODS, ...(isNext ? ["whisper"] : []));
const RENEW_EVERY_MS = 2_000;
/** How long a login or a right may outlast its end. */
export const GRACE_MS = RENEW_EVERY_MS + 100;
const MAX_LOOK_UP_MS = 60;
const MAX_RIGHTS_STAY_MS = 2_000;

/** The audience of the secrets of a keyspace's table. */
export const membersOf = (keyspace: string): string => `table:${keyspace}`;

/** Holds all that `authenticate` knows of a visitor, and lets only the id leave the server. */
class Badge {
  readonly visitor: Visitor;

  constructor(visitor: Visitor) {
    this.visitor = visitor;
  }

  toJSON(): string {
    return this.visitor.id;
  }
}

export class Site {
  readonly setting: Setting;
  readonly keyspaces: readonly string[];
  readonly misbehaviour = new Misbehaviour();
  /** Pages of the next release are out, as they are once one of its servers is up. */
  hasNextPages = false;
  /** A replicated class has no servers, so until then nothing tells old gateways of its new argument. */
  hasNextGateway = false;
  /** The changes of rights that were asked of the tables. */
  changes = 0;
  readonly #events: VisitorEvent[] = [];
  readonly #barred = new Set<string>();

  constructor(setting: Setting) {
    this.setting = setting;
    this.keyspaces = [setting.served, setting.replicated];
  }

  has(trait: Trait): boolean {
    return this.setting.traits.has(trait);
  }

  /** Whether the rights lie in the tables, whose method `allow` decides. */
  get hasMembers(): boolean {
    return this.has("rights") && this.has("members");
  }

  note(fact: VisitorFact): void {
    this.#events.push({ ...fact, time: this.setting.recorder.now });
  }

  verdict(): Verdict {
    const reset = this.keyspaces.filter(this.setting.wasReset).map(membersOf);
    const unordered = new Set(
      this.#events.flatMap((each) => (each.type === "action" && reset.includes(each.table) ? each.id : [])),
    );
    const judged = this.#events.filter((each) =>
      each.type === "view" ? !reset.includes(each.table) : each.type !== "result" || !unordered.has(each.id),
    );
    return checkVisitors(judged, GRACE_MS);
  }

  mayUse(user: string, keyspace: string): boolean {
    return !this.#barred.has(`${user} ${keyspace}`);
  }

  setRight(user: string, keyspace: string, isGranted: boolean): void {
    this.#barred[isGranted ? "delete" : "add"](`${user} ${keyspace}`);
    this.note({ type: "right", user, table: membersOf(keyspace), isGranted });
  }

  /** Changes rights and makes callbacks misbehave, until the faults end. */
  async disturb(): Promise<void> {
    const { isHealed } = this.setting;
    const changeRights = async (): Promise<void> => {
      for (; !isHealed(); await sleep(below(MAX_RIGHTS_STAY_MS))) {
        const [user, keyspace] = [pick(USERS), pick(this.keyspaces)];
        this.setRight(user, keyspace, !this.mayUse(user, keyspace));
      }
    };
    await Promise.all([
      this.has("rights") && !this.hasMembers && changeRights(),
      this.has("misbehaviour") && this.misbehaviour.run(isHealed),
    ]);
  }

  /** Options of the served class. Those of a replicated one have to be deterministic. */
  classOptions(isNext: boolean): { readonly schemas: Schemas<ServedTable> } {
    const play = this.#schema("schema of a method") as StandardSchema<unknown, never>;
    return { schemas: { ...tableSchemas(isNext), ...anyArguments("watch"), play } };
  }

  serverOptions(): ObjectServerOptions<[]> {
    const { misbehaviour } = this;
    return {
      methodTimeout: 2_000,
      onError: this.#onError(throwUnlessOfKvorum),
      onStatus: misbehaviour.wrap("onStatus", () => undefined),
      trace: misbehaviour.wrap("trace", (_span, run) => run()),
    };
  }

  gateway(db: object, isNextRelease: boolean): TableGateway {
    const { misbehaviour } = this;
    this.hasNextGateway ||= isNextRelease;
    const exposureOf = (keyspace: string): object => ({
      expose: [
        ...METHODS,
        ...(keyspace === this.setting.served ? ["watch"] : []),
        ...(isNextRelease ? ["whisper"] : []),
      ],
      view: misbehaviour.wrap("view", (table: Table, visitor: Visitor) => table.view(visitor)),
      allow: this.hasMembers ? "allow" : ({ id }: Visitor) => this.#allow(id, keyspace),
      presence: {
        show: misbehaviour.wrap("show", (visitor: Visitor) => new Badge(visitor)),
        state: this.#schema("schema of presence"),
        events: this.#schema("schema of presence"),
        join: "sit",
        leave: "rise",
      },
    });
    const { message } = privateError();
    return gateway(db, {
      authenticate: misbehaviour.wrap("authenticate", (request) => this.#authenticate(request)),
      objects: Object.fromEntries(this.keyspaces.map((keyspace) => [keyspace, exposureOf(keyspace)])),
      renewEvery: RENEW_EVERY_MS,
      onError: this.#onError(
        (error: Error) => error.message.includes(message) || throwUnlessOfKvorum(error.cause ?? error),
      ),
    });
  }

  /** A token or a cookie is a user and a browser. */
  async #authenticate({ token, cookies }: LoginRequest): Promise<(Visitor & { password: string }) | null> {
    const [, user, browser] = /^(\w+)@(\w+)$/.exec(token || (cookies["login"] ?? "")) ?? [];
    if (user === undefined || browser === undefined) return null;
    if (below(2) === 0) await sleep(below(MAX_LOOK_UP_MS));
    this.note({ type: "login", user, browser });
    return { id: user, password: secretOf("server", 0) };
  }

  #allow(user: string, keyspace: string): boolean | Promise<boolean> {
    if (this.misbehaviour.strikes("allow")) return misbehave(drawWay());
    if (below(2) === 0) return this.mayUse(user, keyspace);
    return sleep(1 + below(MAX_LOOK_UP_MS)).then(() => this.mayUse(user, keyspace));
  }

  #schema(name: "schema of a method" | "schema of presence"): StandardSchema {
    const validate = this.misbehaviour.wrap(name, (value: unknown) => ({ value }));
    return { "~standard": { version: 1, vendor: "kvorum", validate } };
  }

  /** Callbacks that misbehave cause errors of every kind. Without them, `check` judges each. */
  #onError<E>(check: (error: E) => unknown): (error: E) => void {
    // Kvorum logs the failures of `onError`, methods without a schema, and that copies of two releases differ.
    currentRuntime()!.isMuted = true;
    return this.has("misbehaviour") ? this.misbehaviour.wrap("onError", () => undefined) : check;
  }
}
