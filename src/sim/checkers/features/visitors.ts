/**
 * What pages and gateways promise about whose things are. Every text that is not for all is a *secret*, which
 * names its audience (a user, the members of a table, or the server) and the action that made it.
 *
 * - A gateway sends a secret only to a browser that has had a login of its audience since the secret was
 *   made. A login and a right count for `grace` longer.
 * - Where the class decides, there is no grace: no view or item stems from a commit at which its visitor was barred.
 *   The table marks those, and lists the calls that ran at such a commit among its mistakes.
 * - What a page holds, and what its calls return, has no secret of another user than the one it names.
 * - An action (a call, an announcement, a passing message) takes effect as a user who was logged in when it
 *   was made, and who may use the table. A call runs with all its arguments, or not at all.
 * - A result arrives no earlier than the view that has its effect.
 * - The effect of a predicted call shows once in each view, unless the call fails.
 */
import type { Millis } from "../../../core/replication/machine.ts";
import { ACCEPTED, refused, type Verdict } from "../verdict.ts";

export const secretOf = (audience: string, action: number): string => `secret/${audience}/${action}`;

/** The audience of a secret that marks a barred visitor. Its number is that of the last change of rights. */
export const BARRED = "barred";

export const secretsIn = (text: string): readonly string[] => text.match(/secret\/[\w:]+\/\d+/g) ?? [];

export interface Action {
  readonly browser: string;
  readonly table: string;
  /** Those whom the page may take for logged in: one, unless it was not told of a change. */
  readonly users: readonly string[];
  /** The arguments of a call, as JSON. */
  readonly args?: string;
  readonly isPredicted?: boolean;
}

export type VisitorFact =
  | { readonly type: "right"; readonly user: string; readonly table: string; readonly isGranted: boolean }
  /** `authenticate` has accepted the user. */
  | { readonly type: "login"; readonly user: string; readonly browser: string }
  | ({ readonly type: "action"; readonly id: number } & Action)
  /** The state or another page shows the action as this user's. */
  | { readonly type: "effect"; readonly id: number; readonly user: string; readonly args?: string }
  | { readonly type: "sent"; readonly browser: string; readonly secret: string }
  | { readonly type: "held"; readonly browser: string; readonly user: string; readonly secret: string }
  | {
      readonly type: "view";
      readonly browser: string;
      readonly table: string;
      readonly ids: readonly number[];
      readonly predicted: readonly number[];
      /** It comes from the browser's storage, and so may lack later calls. */
      readonly isKept?: boolean;
    }
  /** `ids` are those of the live view at this moment, if there is one. */
  | { readonly type: "result"; readonly id: number; readonly ids: readonly number[] | null };

export type VisitorEvent = VisitorFact & { readonly time: Millis };

type Of<Type> = Extract<VisitorEvent, { readonly type: Type }>;

/** Each user begins with every right. */
export function checkVisitors(events: readonly VisitorEvent[], grace: Millis): Verdict {
  const past = new Past(events, grace);
  for (const event of events) {
    const problem = past.problemOf(event);
    if (problem !== undefined) return refused(`visitors: ${problem} (at ${Math.round(event.time)} ms)`);
    past.add(event);
  }
  return ACCEPTED;
}

/** The events before the one that is judged. */
class Past {
  readonly #grace: Millis;
  readonly #successes: ReadonlySet<number>;
  readonly #actions = new Map<number, Of<"action">>();
  readonly #predicted: Of<"action">[] = [];
  /** By browser and user, the time of the last login. */
  readonly #logins = new Map<string, Map<string, Millis>>();
  /** By user and table, for those who lack the right now. */
  readonly #lostAt = new Map<string, Millis>();

  constructor(all: readonly VisitorEvent[], grace: Millis) {
    this.#grace = grace;
    this.#successes = new Set(all.flatMap((each) => (each.type === "result" ? each.id : [])));
  }

  add(event: VisitorEvent): void {
    if (event.type === "action") {
      this.#actions.set(event.id, event);
      if (event.isPredicted === true && this.#successes.has(event.id)) this.#predicted.push(event);
    } else if (event.type === "login") {
      const logins = this.#logins.get(event.browser) ?? new Map<string, Millis>();
      this.#logins.set(event.browser, logins.set(event.user, event.time));
    } else if (event.type === "right") {
      const key = `${event.user} ${event.table}`;
      if (event.isGranted) this.#lostAt.delete(key);
      else if (!this.#lostAt.has(key)) this.#lostAt.set(key, event.time);
    }
  }

  problemOf(event: VisitorEvent): string | undefined {
    if (event.type === "sent") return this.#problemOfSent(event);
    if (event.type === "effect") return this.#problemOfEffect(event);
    if (event.type === "view") return this.#problemOfView(event);
    if (event.type === "held" && ![event.user, "table"].includes(event.secret.split(/[/:]/)[1]!))
      return `the page of ${event.browser} holds ${event.secret} while ${event.user} is logged in`;
    if (event.type === "result" && event.ids?.includes(event.id) === false)
      return `${this.#actions.get(event.id)!.browser} got the result of the call ${event.id} before the view with its effect`;
    return undefined;
  }

  #problemOfSent({ browser, secret }: Of<"sent">): string | undefined {
    const [, audience, id] = secret.split("/") as [string, string, string];
    if (audience === BARRED)
      return `${browser} was sent a state in which its visitor is barred, after change ${id} of the rights`;
    const madeAt = this.#actions.get(Number(id))?.time ?? 0;
    const logins = [...(this.#logins.get(browser) ?? [])];
    const users = logins.flatMap(([user, time]) => (time + this.#grace >= madeAt ? user : []));
    if (!audience.startsWith("table:"))
      return users.includes(audience)
        ? undefined
        : `${browser} was sent ${secret}, which is not its visitor's`;
    if (users.some((user) => this.#rightLastsUntil(user, audience) >= madeAt)) return undefined;
    return `${browser} was sent ${secret}, which was made after ${users.join(" and ") || "its visitor"} had lost the right to it`;
  }

  #problemOfEffect({ id, user, args }: Of<"effect">): string | undefined {
    const action = this.#actions.get(id)!;
    const what = `the ${args === undefined ? "announcement or message" : "call"} ${id} of ${action.browser}`;
    if (!action.users.includes(user))
      return `${what} was made for ${action.users.join(" or ") || "nobody"}, and took effect as ${user}`;
    if (args !== action.args) return `${what} was made with ${action.args}, and ran with ${args}`;
    // `allow` is asked for each call, so a call has no grace.
    const lostAt =
      args === undefined
        ? this.#rightLastsUntil(user, action.table)
        : (this.#lostAt.get(`${user} ${action.table}`) ?? Infinity);
    return lostAt < action.time ? `${what} took effect, though ${user} had lost the right to it` : undefined;
  }

  #problemOfView({ browser, table, ids, predicted, isKept }: Of<"view">): string | undefined {
    const twice = predicted.find((id) => ids.includes(id));
    if (twice !== undefined) return `${browser} shows the effect of its predicted call ${twice} twice`;
    if (isKept === true) return undefined;
    const shown = new Set([...ids, ...predicted]);
    const gone = this.#predicted.find(
      (call) => call.browser === browser && call.table === table && !shown.has(call.id),
    );
    return gone && `${browser} has taken back the effect of its predicted call ${gone.id}, which succeeds`;
  }

  #rightLastsUntil(user: string, table: string): Millis {
    return (this.#lostAt.get(`${user} ${table}`) ?? Infinity) + this.#grace;
  }
}
