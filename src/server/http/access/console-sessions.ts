/**
 * Console sessions. The console sends the header `Kvorum-Console` with every request, with a token if it has
 * one. A request with that header is read-only unless its token is unlocked.
 *
 * A token is `SESSION` or, once unlocked, `SESSION.UNLOCK`. Both parts are random, so a token reveals nothing
 * about the password and cannot be derived from a disk or backup. Without a login, `SESSION` is `none`.
 * `security/console-tickets.ts` holds what tokens stand for.
 *
 * Each tab and port has its own session. The sessions of one browser share a further secret, so that a logout
 * ends them all. That secret lets nobody in.
 */
import { createHash, randomBytes } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import type { Principal } from "../../security/security.ts";
import type { ConsoleSettings } from "../../options/console.ts";
import type { Entitlement, Tickets } from "../../security/console-tickets.ts";

export const UNLOCK_MS = 15 * 60_000;
export const SESSION_MS = 12 * 3_600_000;

const NO_SESSION = "none";

/** Undefined: the request is not from a console. */
export const consoleToken = ({ headers }: { readonly headers: IncomingHttpHeaders }): string | undefined =>
  headers["kvorum-console"]?.toString();

const secret = (): string => randomBytes(32).toString("base64url");
const idOf = (token: string): string => createHash("sha256").update(token).digest("base64url");
const sessionOf = (token: string): string => token.split(".", 1)[0]!;
const idsOf = (token: string): string[] =>
  [...new Set([sessionOf(token), token])].filter((part) => part !== NO_SESSION).map(idOf);

export class ConsoleSessions {
  readonly #tickets: Tickets;
  readonly #mode: ConsoleSettings["mode"];
  readonly #programSecret = secret();

  constructor(tickets: Tickets, mode: ConsoleSettings["mode"]) {
    this.#tickets = tickets;
    this.#mode = mode;
  }

  /** The secret for a browser's next session: the one that it has, unless it has logged out since. */
  async browserFor(known: string | undefined): Promise<string> {
    if (known === undefined) return secret();
    await this.#tickets.fetch(idOf(known));
    return this.#tickets.hasEnded(idOf(known)) ? secret() : known;
  }

  /** The token of a new, locked session. */
  open(principal: Principal, browser: string): string {
    const token = secret();
    this.#tickets.issue(idOf(browser), { kind: "browser" }, SESSION_MS);
    this.#tickets.issue(idOf(token), { kind: "session", principal, browser: idOf(browser) }, SESSION_MS);
    return token;
  }

  /** Ends the session, and all others of its browser. */
  async close(token = NO_SESSION): Promise<void> {
    await this.fetch(token);
    const browser = this.#session(token)?.browser;
    await Promise.all([
      ...idsOf(token).map((id) => this.#tickets.end(id)),
      browser !== undefined && this.#tickets.endAnyway(browser, { kind: "browser" }, SESSION_MS),
    ]);
  }

  /** Call before validating a token, since another node may have issued it. */
  async fetch(token: string): Promise<void> {
    if (this.#mode === "off") return;
    await Promise.all(idsOf(token).map((id) => this.#tickets.fetch(id)));
    const browser = this.#session(token)?.browser;
    if (browser !== undefined) await this.#tickets.fetch(browser);
  }

  #session(token: string): Extract<Entitlement, { kind: "session" }> | null {
    const ticket = this.#mode === "off" ? null : this.#tickets.valid(idOf(sessionOf(token)));
    return ticket?.kind === "session" ? ticket : null;
  }

  /**
   * Returns null unless the token belongs to a live session. `Security.access` checks for password changes.
   */
  principal(token: string): Principal | null {
    const session = this.#session(token);
    if (session === null) return null;
    return session.browser !== undefined && this.#tickets.hasEnded(session.browser)
      ? null
      : session.principal;
  }

  writes(token = NO_SESSION): "allowed" | "locked" | "never" {
    const kind = this.#tickets.valid(idOf(token))?.kind;
    if (kind === "program") return "allowed";
    if (this.#mode !== "on") return "never";
    return kind === "unlock" ? "allowed" : "locked";
  }

  /** Returns the token to go on with. */
  async allowWrites(token: string | undefined, allow: boolean): Promise<string> {
    const session = sessionOf(token ?? NO_SESSION);
    if (token !== undefined && token !== session) await this.#tickets.end(idOf(token));
    if (!allow) return session;
    const unlocked = `${session}.${secret()}`;
    this.#tickets.issue(idOf(unlocked), { kind: "unlock" }, UNLOCK_MS);
    return unlocked;
  }

  /**
   * A token with which this process acts for the session's user, regardless of the lock. Never send it to the
   * browser.
   */
  forProgram(token: string): string {
    const own = `${sessionOf(token)}.${this.#programSecret}`;
    if (this.#tickets.valid(idOf(own)) === null)
      this.#tickets.issue(idOf(own), { kind: "program" }, SESSION_MS);
    return own;
  }
}
