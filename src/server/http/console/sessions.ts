/**
 * Sessions of the console, in this node's memory: who has logged in, and until when they may write. The console sends the header
 * `Kvorum-Console` with every request, with a token if it has one. Whatever has that header is read-only unless its session is unlocked.
 */
import { randomBytes } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import type { Principal } from "../../security/security.ts";
import type { ConsoleSettings } from "./settings.ts";

export const UNLOCK_MS = 15 * 60_000;
export const SESSION_MS = 12 * 3_600_000;
/** Beyond it a user's oldest ends, so that nobody can push out the sessions of others. */
export const SESSIONS_PER_USER = 100;

interface Session {
  /** Null: it was opened by unlocking, and proves no login. */
  readonly principal: Principal | null;
  readonly user: string | null;
  readonly endsAt: number;
  locksAt: number;
}

/** Undefined: the request is not from a console. */
export const consoleToken = ({ headers }: { readonly headers: IncomingHttpHeaders }): string | undefined =>
  headers["kvorum-console"]?.toString();

export class ConsoleSessions {
  readonly #sessions = new Map<string, Session>();
  readonly #mode: ConsoleSettings["mode"];
  readonly #now: () => number;

  /** By the wall clock, which goes on while a laptop sleeps. */
  constructor(mode: ConsoleSettings["mode"], now: () => number = Date.now) {
    this.#mode = mode;
    this.#now = now;
  }

  /** The token of a new, locked session. */
  open(user: string | null, principal: Principal | null): string {
    const own: string[] = [];
    for (const [token, session] of this.#sessions) {
      if (session.endsAt <= this.#now()) this.close(token);
      else if (session.user === user) own.push(token);
    }
    if (own.length >= SESSIONS_PER_USER) this.close(own[0]);
    const token = randomBytes(32).toString("base64url");
    this.#sessions.set(token, { user, principal, endsAt: this.#now() + SESSION_MS, locksAt: 0 });
    return token;
  }

  close(token: string | undefined): void {
    if (token !== undefined) this.#sessions.delete(token);
  }

  principal(token: string | undefined): Principal | null {
    return this.#find(token)?.principal ?? null;
  }

  writes(token: string | undefined): "allowed" | "locked" | "never" {
    if (this.#mode !== "on") return "never";
    return (this.#find(token)?.locksAt ?? 0) > this.#now() ? "allowed" : "locked";
  }

  /** Returns the token to go on with: a new one for a console that had no session. */
  allowWrites(given: string | undefined, user: string | null, allow: boolean): string {
    const token = this.#find(given) === undefined ? this.open(user, null) : given!;
    this.#sessions.get(token)!.locksAt = allow ? this.#now() + UNLOCK_MS : 0;
    return token;
  }

  #find(token: string | undefined): Session | undefined {
    const session = token === undefined ? undefined : this.#sessions.get(token);
    return session !== undefined && session.endsAt > this.#now() ? session : undefined;
  }
}
