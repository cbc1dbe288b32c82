/**
 * Authentication and authorization for all endpoints.
 *
 * While the catalog has no users, no login is needed: local clients may do everything, and remote ones only
 * with `trustNetwork`. Creating the first user ends that, also for open connections. A starting node trusts
 * nobody until it knows that there are no users, and reports no login as wrong until its users are current.
 */
import { createHmac, randomBytes } from "node:crypto";
import { FAST_POLL } from "../../core/algorithms/backoff.ts";
import { LruMap } from "../../core/algorithms/bounded-maps.ts";
import type { Logger } from "../../core/world.ts";
import { retry } from "../../io/world/retry.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { UsersKnowledge } from "../../node/catalog/known-users.ts";
import type { CatalogUser } from "../../node/catalog/state.ts";
import { Access, FULL_ACCESS } from "./access.ts";
import { Attempts } from "./attempts.ts";
import { AuditLog, type EndpointKind } from "./audit.ts";
import { MAX_PASSWORD_BYTES, Passwords, TooBusyError } from "./password.ts";
import { type UserQuota, quotasFor } from "./quotas.ts";
import { UNDECIDED_ACCESS } from "./starting.ts";

/** An authenticated user. Call `access` for the user's current permissions. */
export interface Principal {
  readonly user: string;
  /** `CatalogUser.credential` at the login. */
  readonly credential: number;
}

export type LoginOutcome =
  | { readonly ok: true; readonly principal: Principal }
  /**
   * `wrong`: bad user or password. `wait`: too many failures. `busy`: too many concurrent logins. `loading`:
   * the users are not known yet.
   */
  | {
      readonly ok: false;
      readonly reason: "wrong" | "wait" | "busy" | "loading";
      readonly retryAfterMs: number;
    };

export interface SecuritySettings {
  readonly node: Pick<KvorumNode, "users">;
  readonly log: Logger;
  /** While there are no users, other machines may do everything, too (`insecure`). Default false. */
  readonly trustNetwork?: boolean;
  /** Requires a login even while there are no users, so that nobody has access then. Default false. */
  readonly alwaysLogIn?: boolean;
  /** Default: always `current`. */
  readonly knowledge?: () => UsersKnowledge;
  readonly passwords?: Passwords;
  /** A monotonic clock in milliseconds. */
  readonly now?: () => number;
}

const REMEMBERED_LOGINS = 1_000;
const BUSY_RETRY_MS = 1_000;
/**
 * Some clients fail their queued commands on any AUTH error, so wait rather than reject, but not beyond their
 * timeouts.
 */
const LOADING_WAIT_MS = 2_000;

export const LOADING: LoginOutcome & { ok: false } = { ok: false, reason: "loading", retryAfterMs: 1_000 };

interface Login {
  readonly name: string;
  readonly password: Uint8Array;
  readonly fingerprint: string;
  readonly address: string;
  readonly endpoint: EndpointKind;
}

interface Known {
  readonly user: CatalogUser;
  readonly access: Access;
}

export class Security {
  readonly passwords: Passwords;
  readonly audit: AuditLog;
  readonly #node: Pick<KvorumNode, "users">;
  readonly #trustNetwork: boolean;
  readonly #alwaysLogIn: boolean;
  readonly #knowledge: () => UsersKnowledge;
  readonly #attempts: Attempts;
  /** What the remembered logins are hashed with; lives as long as this process. */
  readonly #key = randomBytes(32);
  /**
   * Successful logins, by a keyed hash of name, password and verifier, so that a password change invalidates
   * the entry.
   */
  readonly #remembered = new LruMap<string, true>(REMEMBERED_LOGINS);
  /** Logins being checked, by the same hash. */
  readonly #underWay = new Map<string, Promise<unknown>>();
  #users: readonly CatalogUser[] = [];
  #known: ReadonlyMap<string, Known> = new Map();
  #quotas: ReadonlyMap<string, UserQuota> = new Map();

  constructor(settings: SecuritySettings) {
    const now = settings.now ?? (() => performance.now());
    this.#node = settings.node;
    this.#trustNetwork = settings.trustNetwork ?? false;
    this.#alwaysLogIn = settings.alwaysLogIn ?? false;
    this.#knowledge = settings.knowledge ?? (() => "current");
    this.passwords = settings.passwords ?? new Passwords();
    this.audit = new AuditLog(settings.log, now);
    this.#attempts = new Attempts(now);
  }

  /** The node may lack users or passwords: it is starting, or its first administrator is being made. */
  get isLoading(): boolean {
    return this.#knowledge() !== "current" || (this.#alwaysLogIn && this.#directory().size === 0);
  }

  /** Whether one has to be one of the users. */
  get loginRequired(): boolean {
    return this.#alwaysLogIn || this.#directory().size > 0 || this.#knowledge() === "expected";
  }

  /** It is known that nobody has to log in. */
  get isOpen(): boolean {
    return !this.loginRequired && this.#knowledge() !== "unknown";
  }

  /** Call periodically. Requests apply changed limits too, but none comes while all connections are held back. */
  followLimits(): void {
    this.#directory();
  }

  /** By user. */
  get quotas(): ReadonlyMap<string, UserQuota> {
    this.#directory();
    return this.#quotas;
  }

  quotaOf(principal: Principal | null): UserQuota | undefined {
    return principal === null ? undefined : this.quotas.get(principal.user);
  }

  /** Whether callers at this address have access only because it is of this machine. */
  trustsAsLocal(address: string): boolean {
    return !this.#trustNetwork && isLocal(address) && !this.loginRequired;
  }

  /** Waits for the end of `isLoading`, but not long. */
  async awaitUsers(): Promise<void> {
    await retry(() => !this.isLoading, Boolean, { backoff: FAST_POLL, timeoutMs: LOADING_WAIT_MS });
  }

  /**
   * The caller's current permissions, or null if a login is needed. A user who was deleted or whose password
   * changed must log in again.
   */
  access(principal: Principal | null, address: string): Access | null {
    const known = this.#directory();
    if (known.size === 0 && !this.#alwaysLogIn) {
      const knowledge = this.#knowledge();
      if (knowledge === "expected" || !(this.#trustNetwork || isLocal(address))) return null;
      return knowledge === "unknown" ? UNDECIDED_ACCESS : FULL_ACCESS;
    }
    if (principal === null) return null;
    const entry = known.get(principal.user);
    return entry?.user.credential === principal.credential ? entry.access : null;
  }

  /** Takes equally long for users who exist and those who do not. */
  async authenticate(
    name: string,
    password: Uint8Array,
    address: string,
    endpoint: EndpointKind,
  ): Promise<LoginOutcome> {
    const hadUsers = this.#directory().size > 0;
    if (!hadUsers) await this.awaitUsers();
    if (!this.isLoading) return this.#check(name, password, address, endpoint);
    if (this.#directory().size === 0) return LOADING;
    // The stored users count, or nobody could log in without a majority.
    const outcome = await this.#check(name, password, address, endpoint);
    if (outcome.ok || outcome.reason !== "wrong") return outcome;
    if (hadUsers) await this.awaitUsers();
    return this.isLoading ? LOADING : this.#check(name, password, address, endpoint);
  }

  async #check(
    name: string,
    password: Uint8Array,
    address: string,
    endpoint: EndpointKind,
  ): Promise<LoginOutcome> {
    const user = this.#directory().get(name)?.user ?? null;
    const fingerprint = this.#fingerprint(name, password, user);
    const same = this.#underWay.get(fingerprint);
    if (same !== undefined) {
      // A program's connections log in concurrently. Check the password once, and do not count them as
      // guesses.
      await same;
      return this.#check(name, password, address, endpoint);
    }
    const login = this.#logIn(user, { name, password, fingerprint, address, endpoint });
    this.#underWay.set(
      fingerprint,
      login.catch(() => undefined),
    );
    try {
      return await login;
    } finally {
      this.#underWay.delete(fingerprint);
    }
  }

  async #logIn(
    user: CatalogUser | null,
    { name, password, fingerprint, address, endpoint }: Login,
  ): Promise<LoginOutcome> {
    const attempt = this.#attempts.begin(name, address, fingerprint);
    if (typeof attempt === "number") {
      this.audit.loginHeldUp(user?.name ?? null, address, endpoint);
      return { ok: false, reason: "wait", retryAfterMs: attempt };
    }
    if (user !== null && this.#remembered.get(fingerprint) === true) {
      attempt.succeeded();
      return success(user);
    }
    try {
      const tooLong = password.length > MAX_PASSWORD_BYTES;
      const right = await this.passwords.check(tooLong ? NOTHING : password, user?.verifier ?? null);
      if (!right || tooLong || user === null) {
        attempt.failed();
        this.audit.loginFailed(user?.name ?? null, address, endpoint);
        return { ok: false, reason: "wrong", retryAfterMs: 0 };
      }
    } catch (error) {
      if (!(error instanceof TooBusyError)) throw error;
      attempt.withdraw();
      return { ok: false, reason: "busy", retryAfterMs: BUSY_RETRY_MS };
    }
    attempt.succeeded();
    this.#remembered.set(fingerprint, true);
    this.audit.loggedIn(user.name, address, endpoint);
    return success(user);
  }

  #fingerprint(name: string, password: Uint8Array, user: CatalogUser | null): string {
    const mac = createHmac("sha256", this.#key);
    mac.update(JSON.stringify([name, user?.verifier ?? null]));
    return mac.update("\0").update(password).digest("base64");
  }

  #directory(): ReadonlyMap<string, Known> {
    const users = this.#node.users();
    if (users !== this.#users) {
      this.#users = users;
      this.#quotas = quotasFor(users, this.#quotas);
      this.#known = new Map(
        users.map((user) => [user.name, { user, access: new Access(user.name, user.grants, user.channels) }]),
      );
    }
    return this.#known;
  }
}

const NOTHING = new Uint8Array(0);

const success = (user: CatalogUser): LoginOutcome => ({
  ok: true,
  principal: { user: user.name, credential: user.credential },
});

/** Asked for every command: `address` is an IP address as sockets write it. */
const isLocal = (address: string): boolean =>
  address.startsWith("127.") || address === "::1" || address.startsWith("::ffff:127.");
