/** A simulated visitor's browser, in which one user after the other logs in and plays at the tables. */
import { PageError } from "../../../objects/page/errors.ts";
import { keepCalls } from "../../../objects/page/kept/keep-calls.ts";
import type { RestoredCall } from "../../../objects/page/kept/outbox.ts";
import { secretsIn } from "../../checkers/features/visitors.ts";
import type { SimulatedVisitor, VisitOptions } from "../../application/visitor-types.ts";
import { below, pick, sleep } from "./journal.ts";
import { Player } from "./player.ts";
import { type Site, type TableGateway, USERS } from "./site.ts";

export type TableVisitor = SimulatedVisitor<Pick<TableGateway, "~shapes">>;

/** A page disconnects after ten seconds without calls and views. */
const IDLE_MS = 12_500;
/** A write may wait for a scan and another write. */
const STORED_WITHIN_MS = 200;

export class Browser {
  readonly name: string;
  readonly visitor: TableVisitor;
  players: readonly Player[];
  /** The calls that a reload has cut off, and that the next page of their user has to restore. */
  readonly orphans = new Map<number, string>();
  readonly isHttp: boolean;
  /** Null while nobody is logged in. */
  user: string | null = null;
  /** The logins since the page was last told of one, as happens when they are made in another tab. */
  users: readonly string[] = [];
  readonly #site: Site;
  /** By id, what ends a call in the history if its own page cannot. */
  readonly #outcomes = new Map<number, (result: Promise<number>) => void>();
  #knowsUser = false;
  #framesSeen = 0;

  constructor(site: Site, number: number, visit: (name: string, options: VisitOptions) => TableVisitor) {
    this.name = `v${number + 1}`;
    this.isHttp = site.has("http") && below(3) > 0;
    this.#site = site;
    this.#become(USERS[number % USERS.length]!, true);
    const login = (): string => (this.user === null ? "" : `${this.user}@${this.name}`);
    const token = below(2) === 0 && site.misbehaviour.wrap("token", login);
    const namesUser = below(3) === 0;
    this.visitor = visit(this.name, {
      transport: this.isHttp ? "http" : "websocket",
      ...(token ? { token } : { headers: () => ({ cookie: `login=${login()}` }) }),
      ...(namesUser && { visitor: () => this.user }),
      ...(site.has("reloads") && {
        persist: keepCalls({ views: true, onRestored: (call) => this.#onRestored(call) }),
      }),
      onError(error) {
        if (!(error instanceof PageError)) throw error;
      },
    });
    this.players = site.keyspaces.map((keyspace) => new Player(site, this, keyspace));
  }

  /** Until the faults end. `pause` is the longest time between two actions. */
  async use(pause: number): Promise<void> {
    const site = this.#site;
    const { visitor, players } = this;
    if (site.has("uploads") && below(2) === 0) visitor.slowDown();
    for (const player of players) if (!site.has("idling") || below(2) === 0) player.open();
    for (; !site.setting.isHealed(); await sleep(below(pause))) {
      if (site.has("logins") && below(this.user === null ? 4 : 25) === 0) await this.#changeLogin();
      else if (site.has("idling") && below(80) === 0) await this.#idle();
      else if (site.hasMembers && below(10) === 0) pick(this.players).changeRight();
      else if (site.has("rights") && below(40) === 0) this.logIn(this.user);
      else if (site.has("reloads") && below(20) === 0) await this.#reload();
      else pick(this.players).act();
    }
    visitor.restore();
  }

  logIn(user: string | null): void {
    this.#become(user, true);
    this.visitor.page.reconnect();
  }

  /** Settles if a later page restores the call. */
  restored(id: number): Promise<number> {
    return new Promise((resolve) => this.#outcomes.set(id, resolve));
  }

  /** Notes what the gateways have sent, and what the page holds. Called after each event. */
  inspect(): void {
    const { frames, page } = this.visitor;
    this.#knowsUser = page.status === "live" || (this.#knowsUser && page.status !== "closed");
    for (; this.#framesSeen < frames.length; this.#framesSeen++)
      for (const secret of secretsIn(frames[this.#framesSeen]!))
        this.#site.note({ type: "sent", browser: this.name, secret });
    for (const player of this.players) player.inspect();
  }

  /** Notes that the page holds this, or hands it to the application. */
  holds(value: unknown): void {
    const { visitor: user } = this.visitor.page;
    if (user === undefined) return;
    for (const secret of secretsIn(JSON.stringify(value) ?? ""))
      this.#site.note({ type: "held", browser: this.name, user, secret });
  }

  #become(user: string | null, isPageTold: boolean): void {
    this.user = user;
    if (isPageTold) this.#knowsUser = false;
    this.users = [...new Set([...(isPageTold ? [] : this.users), ...(user === null ? [] : [user])])];
  }

  /** Often with calls that wait for a connection. */
  async #changeLogin(): Promise<void> {
    const isOffline = below(2) === 0;
    if (isOffline) {
      this.visitor.disconnect();
      for (let left = below(4); left > 0 && !this.#site.setting.isHealed(); left--, await sleep(below(100)))
        pick(this.players).act();
    }
    const user = below(5) === 0 ? null : pick(USERS);
    if (below(4) > 0 || (!this.#knowsUser && this.user === null)) this.logIn(user);
    else this.#become(user, false);
    if (isOffline) this.visitor.restore();
  }

  /** Often with calls that wait for a connection, and sometimes before it has one. */
  async #reload(): Promise<void> {
    const site = this.#site;
    const isOffline = below(2) === 0;
    if (isOffline) this.visitor.disconnect();
    for (let left = below(4); left > 0 && !site.setting.isHealed(); left--, await sleep(below(100)))
      pick(this.players).act();
    for (const { calls } of this.players)
      for (const [id, { user, madeAt }] of calls)
        if (user !== null && Date.now() - madeAt > STORED_WITHIN_MS) this.orphans.set(id, user);
    this.visitor.reload();
    this.#become(this.user, true);
    this.players = site.keyspaces.map((keyspace) => new Player(site, this, keyspace));
    for (const player of this.players) if (below(2) === 0) player.open();
    if (below(2) === 0) this.visitor.restore();
    else setTimeout(() => this.visitor.restore(), below(500));
  }

  #onRestored({ keyspace, method, args, result, cancel }: RestoredCall): void {
    const site = this.#site;
    const id = args[0] as number;
    this.orphans.delete(id);
    if (method === "watch") return cancel();
    const onResult = (): void => {
      this.#outcomes.get(id)?.(result as Promise<number>);
      // The pages of other users, or of none, do not wait for its effect.
      if (site.has("logins") || site.has("misbehaviour")) return;
      const { view, status } = this.players.find((player) => player.keyspace === keyspace)!.table;
      site.note({ type: "result", id, ids: status === "live" ? view!.ids : null });
    };
    void result.then(onResult, () => this.#outcomes.get(id)?.(result as Promise<number>));
  }

  async #idle(): Promise<void> {
    for (const player of this.players) player.close();
    for (const end = Date.now() + IDLE_MS; Date.now() < end && !this.#site.setting.isHealed();)
      await sleep(500);
    if (this.#site.has("logins")) await this.#changeLogin();
  }
}
