/** What one browser does at one table. */
import { PageError } from "../../../objects/page/errors.ts";
import type { ObjectSnapshot, PageCalls, PageObject, ReplyStream } from "../../../objects/page/types.ts";
import { type Action, secretOf } from "../../checkers/features/visitors.ts";
import { below, pick, sleep } from "./journal.ts";
import { drawWay } from "./misbehaviour.ts";
import { membersOf, type Site, TABLE, USERS } from "./site.ts";
import type { TableShape, TableView } from "./table.ts";

/** What a player needs of its browser. */
interface Tab {
  readonly name: string;
  readonly user: string | null;
  readonly users: readonly string[];
  readonly visitor: {
    readonly page: {
      readonly visitor: string | undefined;
      readonly keyspaces: Readonly<Record<string, { get(name: string): PageObject<TableShape> }>>;
    };
  };
  holds(value: unknown): void;
  restored(id: number): Promise<number>;
}

/** It takes three seconds on a slow line. */
const BALLAST = "x".repeat(24_000);

const actionOf = (secret: string): number => Number(secret.split("/")[2]);

export class Player {
  readonly keyspace: string;
  readonly table: PageObject<TableShape>;
  readonly heard = new Set<string>();
  /** Its unsettled calls by their ids. `user` is null unless the page certainly knew its visitor. */
  readonly calls = new Map<number, { readonly user: string | null; readonly madeAt: number }>();
  /** The items of streams so far. */
  items = 0;
  readonly #site: Site;
  readonly #tab: Tab;
  /** The table in the history. */
  readonly #key: string;
  #closers: (() => void)[] = [];
  #stream: ReplyStream<readonly string[]> | null = null;
  /** Whether the view that it shows has ever been live. */
  #wasLive = false;
  #inspected: readonly unknown[] = [];

  constructor(site: Site, tab: Tab, keyspace: string) {
    this.keyspace = keyspace;
    this.table = tab.visitor.page.keyspaces[keyspace]!.get(TABLE);
    this.#site = site;
    this.#tab = tab;
    this.#key = `${keyspace}:${TABLE}`;
  }

  act(): void {
    const choice = below(14);
    if (choice === 0) this.close();
    else if (choice < 4) this.open();
    else if (choice === 4) this.emit();
    else if (choice === 5) void this.watch();
    else for (let left = below(3); left >= 0; left--) void this.#playAnyhow();
  }

  /** The outcome does not matter, since the table marks what it gives to a barred user. */
  changeRight(): void {
    this.table.call.setRight(++this.#site.changes, pick(USERS), below(3) > 0).catch((error: unknown) => {
      if (!(error instanceof PageError)) throw error;
    });
  }

  /** Returns what it announces. */
  open(): string {
    const { table } = this;
    let last: TableView | undefined;
    if (this.#closers.length === 0)
      this.#closers = [
        table.subscribe((snapshot) => {
          this.#wasLive = snapshot.status === "live" || (this.#wasLive && snapshot.view !== undefined);
          if (snapshot.view !== undefined && snapshot.view !== last)
            this.#onView(snapshot, (last = snapshot.view));
        }),
        table.onEvent((secret, from) => {
          // A schema that returns nonsense may have turned it into that.
          if (typeof secret !== "string") return;
          if (this.heard.has(secret)) this.refuse(`has heard the event ${secret} twice`);
          this.heard.add(secret);
          if (from !== undefined)
            this.#site.note({ type: "effect", id: actionOf(secret), user: from.visitor });
        }),
      ];
    const secret = secretOf(membersOf(this.keyspace), this.#begin());
    table.announce(secret);
    return secret;
  }

  close(): void {
    for (const close of this.#closers.splice(0)) close();
    this.#wasLive = false;
    this.stopWatching();
  }

  emit(): string {
    const secret = secretOf(membersOf(this.keyspace), this.#begin());
    this.table.emit(secret);
    return secret;
  }

  /** Reads a stream until `stopWatching`, unless it is reading one. Resolves to the error that ends it. */
  async watch(): Promise<PageError | null> {
    if (this.#stream !== null || this.keyspace !== this.#site.setting.served) return null;
    const stream = (this.#stream = this.table.call.watch(this.#begin()));
    try {
      for await (const item of stream) {
        this.items++;
        this.#tab.holds(item);
        // Some items then wait at the page.
        if (below(10) === 0) await sleep(below(1_000));
      }
      return null;
    } catch (error) {
      if (error instanceof PageError) return error;
      throw error;
    } finally {
      if (this.#stream === stream) this.#stream = null;
    }
  }

  stopWatching(): void {
    void this.#stream?.return();
    this.#stream = null;
  }

  /** Plays a card for all, or only for one user. Resolves to the error, if the call fails. */
  play(
    onlyFor?: string,
    send = (calls: PageCalls<TableShape["methods"]>, id: number, card: string) =>
      onlyFor === undefined
        ? calls.play(id, card)
        : calls[pick(["play", "whisper"] as const)](id, card, onlyFor),
  ): Promise<PageError | null> {
    const { recorder } = this.#site.setting;
    const { name, user, users } = this.#tab;
    const id = recorder.nextId();
    const card = secretOf(onlyFor ?? membersOf(this.keyspace), id);
    const isPredicted = below(3) === 0;
    this.#begin({ args: JSON.stringify(onlyFor === undefined ? [card] : [card, onlyFor]), isPredicted }, id);
    const own = users.length === 1 && user !== null ? [secretOf(user, id)] : [];
    const predict = (view: TableView): TableView => ({
      ...view,
      predicted: [...view.predicted, id],
      hand: [...view.hand, ...own],
    });
    let failure: PageError | null = null;
    const call = async (): Promise<number> => {
      const isKnown = users.length === 1 && this.#tab.visitor.page.visitor === user;
      this.calls.set(id, { user: isKnown ? user : null, madeAt: Date.now() });
      try {
        const length = await send(isPredicted ? this.table.optimistic(predict) : this.table.call, id, card);
        const { view, status } = this.table;
        this.#site.note({ type: "result", id, ids: status === "live" ? view!.ids : null });
        this.#tab.holds(own);
        return length;
      } catch (error) {
        throw (failure = error as PageError);
      } finally {
        this.calls.delete(id);
      }
    };
    const reloads = this.#site.has("reloads");
    // Kept calls wait for their visitor, so they are in order with that visitor's only.
    const session =
      reloads && this.#site.has("logins") ? `${name} ${users.length === 1 ? users[0] : id}` : name;
    const run = reloads ? () => Promise.race([call(), this.#tab.restored(id)]) : call;
    return recorder.call({ session, f: "append", key: this.#key, value: id }, run).then(() => failure);
  }

  inspect(): void {
    const { view, present } = this.table.snapshot();
    const now = [view, present, this.#tab.visitor.page.visitor];
    if (now.every((each, at) => each === this.#inspected[at])) return;
    this.#inspected = now;
    this.#tab.holds([view?.hand, view?.played, present]);
    for (const { visitor: user, state } of present)
      if (typeof state === "string") this.#site.note({ type: "effect", id: actionOf(state), user });
  }

  refuse(problem: string): void {
    this.#site.setting.recorder.refuse(this.#key, `${this.#tab.name} ${problem}`);
  }

  #playAnyhow(): Promise<unknown> {
    const site = this.#site;
    if (site.misbehaviour.strikes("method"))
      return this.play(undefined, (calls, id, card) => calls.playAndMisbehave(id, card, drawWay()));
    const isKnown = site.hasNextGateway || this.keyspace === site.setting.served;
    if (site.hasNextPages && isKnown && below(3) === 0) return this.play(pick(USERS));
    if (site.has("uploads") && below(30) === 0)
      return this.play(undefined, (calls, id, card) => calls.upload(id, card, BALLAST));
    return below(10) > 0
      ? this.play()
      : this.play(undefined, (calls, id, card) => calls.playAndThrow(id, card));
  }

  /** Notes an action, and returns its id. */
  #begin(call: Pick<Action, "args" | "isPredicted"> = {}, id = this.#site.setting.recorder.nextId()): number {
    const { name: browser, users } = this.#tab;
    this.#site.note({ type: "action", id, browser, table: membersOf(this.keyspace), users, ...call });
    return id;
  }

  #onView({ status }: ObjectSnapshot, { ids, checksum, predicted }: TableView): void {
    const { name } = this.#tab;
    if (!Array.isArray(ids)) return this.refuse("shows a view that the application has never made");
    const isKept = this.#site.has("reloads") && !this.#wasLive;
    this.#site.note({ type: "view", browser: name, table: membersOf(this.keyspace), ids, predicted, isKept });
    if (status === "live")
      this.#site.setting.recorder.see({ session: name, f: "peek", key: this.#key }, [ids.length, checksum]);
  }
}
