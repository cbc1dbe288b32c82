/**
 * Keeps the views of one login in the browser, for pages that are offline (../SPEC.md, PK7 and PK8). A prediction is a
 * function, which ends with its page, so a view is stored as it was shown.
 */
import type { ListState } from "../../protocol/messages.ts";
import { fromWire, toWire, type Wire } from "../../protocol/values.ts";
import type { GatewayLink } from "../connection.ts";
import { definite } from "../errors.ts";
import { type Address, keyOf } from "../frames.ts";
import { copyOfOriginal, reconciled, withOriginals } from "../originals.ts";
import { keepIdentity } from "../identity.ts";
import type { Timer } from "../options.ts";
import type { RemoteObject } from "../remote-object.ts";
import type { Runtime } from "../runtime.ts";
import type { ObjectSnapshot } from "../types.ts";
import { hashOf, type Records, type StoredLogin, type StoredView } from "./store.ts";

/** The length of all views together, as JSON. Those that have changed last are kept. */
const MAX_LENGTH = 1024 * 1024;
/** `soon` is for a first view, and for the page's own calls. A page that is offline writes at once. */
const SAVE_AFTER_MS = { soon: 500, later: 5000 };

/** An object or named view that the page has open. */
interface Open {
  /** Set once the store is asked. `view` stays undefined if that has none. */
  kept?: { view?: unknown; list?: ListState | undefined } | undefined;
  last?: ObjectSnapshot;
}

interface OpenObjects {
  find(address: Address): RemoteObject | undefined;
  onChange(): void;
}

const objectOf = ({ keyspace, name }: Address): string => JSON.stringify([keyspace, name]);

/** Undefined for a prediction that holds what cannot be stored, such as a `File`. */
function textOf(view: unknown): string | undefined {
  try {
    return JSON.stringify(toWire(copyOfOriginal(view)));
  } catch {
    return undefined;
  }
}

export class KeptViews {
  readonly #runtime: Runtime;
  readonly #connection: GatewayLink;
  readonly #store: Records<StoredLogin>;
  readonly #maxAge: number;
  readonly #objects: OpenObjects;
  readonly #unsaved = new Map<
    string,
    Pick<StoredView, "address" | "list"> & { shown: unknown; base: unknown }
  >();
  /** The keys of the views, or of whole objects, that have to be deleted. */
  readonly #refused = new Set<string>();
  #open = new WeakMap<RemoteObject, Open>();
  /** Whose views the page has. */
  #visitor: string | undefined;
  #reading: Promise<StoredLogin | undefined> | undefined;
  #turn: Promise<unknown> = Promise.resolve();
  #saving: { readonly timer: Timer; readonly delay: number } | undefined;
  #hasFailed = false;

  constructor(
    runtime: Runtime,
    connection: GatewayLink,
    store: Records<StoredLogin>,
    maxAge: number,
    objects: OpenObjects,
  ) {
    this.#runtime = runtime;
    this.#connection = connection;
    this.#store = store;
    this.#maxAge = maxAge;
    this.#objects = objects;
  }

  /** Only a login creates the record, so no tab brings it back after a logout. */
  onWelcome(visitor: string): void {
    const { url, release, logins } = this.#runtime;
    const token = hashOf(logins.proof());
    // No later page could tell whose views they are.
    if (!token && !this.#runtime.visitor) return void this.clear();
    if (visitor !== this.#visitor) this.#forget();
    this.#visitor = visitor;
    const login = { url, visitor, token, release, views: [] };
    const renew = (old: StoredLogin): StoredLogin => (this.#isOf(visitor, old) ? { ...old, token } : login);
    void this.#inTurn(async () => {
      const [old] = await this.#store.write([[url, renew]]);
      if (!old) await this.#store.write([[url, login]]);
    });
  }

  /** Resolves to undefined if the store fails. */
  clear(): Promise<unknown> {
    this.#forget();
    return this.#inTurn(() => this.#store.write([[this.#runtime.url, undefined]]));
  }

  #forget(): void {
    this.#open = new WeakMap();
    this.#visitor = this.#reading = undefined;
    this.#unsaved.clear();
  }

  /** Notes the snapshot, and gives it the kept view if it lacks one. */
  show(object: RemoteObject, snapshot: ObjectSnapshot): ObjectSnapshot {
    if (object.holders === 0 || this.#connection.status === "closed") {
      this.#open.delete(object);
      return snapshot;
    }
    const open = this.#open.get(object) ?? this.#open.set(object, {}).get(object)!;
    const { address, predictions } = object;
    const { last } = open;
    const { status, pending } = snapshot;
    if (snapshot.view !== undefined || status === "live" || status === "closed") open.kept = undefined;
    else if (status === "offline" && !open.kept) this.#load(object, open).catch(this.#runtime.onError);
    const kept = open.kept?.view;
    const view =
      kept === undefined
        ? snapshot.view
        : reconciled(keepIdentity(predictions.applyTo(kept), last?.view), "undo");
    const list = open.kept?.list ?? object.list;
    const isFirst = last?.view === undefined;
    const hasChanged =
      view !== last?.view || pending !== last?.pending || (status === "live" && last.status !== status);
    if (status === "closed" && last?.status !== status) this.#onRefused(keyOf(address), objectOf(address));
    // Showing a kept view does not store it again, which would keep it from expiring.
    else if (hasChanged && (status === "live" || (view !== undefined && !(isFirst && view === kept))))
      this.#unsaved.set(keyOf(address), {
        address,
        list,
        shown: view,
        base: kept === undefined ? predictions.base : kept,
      });
    if (this.#unsaved.has(keyOf(address)))
      this.#saveAfter(
        status === "live" ? SAVE_AFTER_MS[isFirst || last.pending !== pending ? "soon" : "later"] : 0,
      );
    if (kept === undefined) return (open.last = snapshot);
    const { hasMore, hasPrevious, isFull } = list ?? {};
    return (open.last = { ...snapshot, view, status: "offline", hasMore, hasPrevious, isFull });
  }

  /** Undefined unless the object shows a kept list. */
  lengthOf(object: RemoteObject): { rows: number; previousRows: number | undefined } | undefined {
    const { view, list } = this.#open.get(object)?.kept ?? {};
    return list && { rows: (view as unknown[]).length, previousRows: list.previousRows };
  }

  /** The stored view may show the effect of a call that has failed. If it is open, it is stored anew. */
  onWrongPrediction(address: Address): void {
    this.#onRefused(keyOf(address));
  }

  #onRefused(...keys: string[]): void {
    for (const key of keys) this.#refused.add(key);
    for (const [key, { address }] of this.#unsaved)
      if (this.#isAmong(new Set(keys), address)) this.#unsaved.delete(key);
    this.#saveAfter(0);
  }

  /** A view that is live is the visitor's to see, whatever else of its object is refused. */
  #isAmong(refused: ReadonlySet<string>, address: Address): boolean {
    const isLive = this.#objects.find(address)?.store.value.status === "live";
    return refused.has(keyOf(address)) || (refused.has(objectOf(address)) && !isLive);
  }

  async #load(object: RemoteObject, open: Open): Promise<void> {
    const kept: NonNullable<Open["kept"]> = (open.kept = {});
    const login = await (this.#reading ??= this.#read().finally(() => (this.#reading = undefined)));
    if (!login || this.#open.get(object) !== open || !this.#isOf(this.#visitor ?? login.visitor, login))
      return;
    const key = keyOf(object.address);
    const found = login.views.find((each) => keyOf(each.address) === key && this.#isFresh(each));
    if (!found) return;
    this.#visitor = login.visitor;
    // This page still has its own predictions.
    const text = found.session === this.#connection.secret ? found.base : (found.shown ?? found.base);
    kept.list = found.list;
    kept.view = withOriginals(fromWire(JSON.parse(text) as Wire));
    this.#objects.onChange();
  }

  /** Resolves to the stored login only if it is the page's. */
  async #read(): Promise<StoredLogin | undefined> {
    const { url, token, visitor } = this.#runtime;
    this.#save();
    const login = (await this.#inTurn(() => this.#store.read()))?.find((each) => each.url === url);
    const id = login && visitor?.();
    if (id || !login?.token) return id === login?.visitor ? login : undefined;
    // The connection reports a token that cannot be had.
    const given =
      typeof token === "function"
        ? await Promise.resolve()
            .then(token)
            .catch(() => null)
        : token;
    return hashOf(given) === login.token ? login : undefined;
  }

  #saveAfter(delay: number): void {
    if (this.#saving && this.#saving.delay <= delay) return;
    this.#saving?.timer.cancel();
    this.#saving = { delay, timer: this.#runtime.clock.setTimer(delay, () => this.#save()) };
  }

  #save(): void {
    if (!this.#saving) return;
    this.#saving.timer.cancel();
    // It stays set until its turn, so that writes do not pile up behind a slow store.
    this.#saving = { ...this.#saving, delay: 0 };
    void this.#inTurn(async () => {
      this.#saving = undefined;
      const [visitor, unsaved, refused] = [this.#visitor, new Map(this.#unsaved), new Set(this.#refused)];
      this.#unsaved.clear();
      this.#refused.clear();
      if (visitor === undefined) return;
      const [session, savedAt] = [this.#connection.secret, this.#runtime.clock.now()];
      const views = Array.from(unsaved.values(), ({ address, list, shown, base }): StoredView => ({
        list,
        address,
        session,
        savedAt,
        base: textOf(base)!,
        shown: shown === base ? undefined : textOf(shown),
      }));
      const stays = (view: StoredView): boolean =>
        this.#isFresh(view) && !unsaved.has(keyOf(view.address)) && !this.#isAmong(refused, view.address);
      const add = (old: StoredLogin): StoredLogin =>
        this.#isOf(visitor, old) ? { ...old, views: fitting([...views, ...old.views.filter(stays)]) } : old;
      await this.#store.write([[this.#runtime.url, add]]);
    });
  }

  #isOf(visitor: string, login: StoredLogin): boolean {
    return login.visitor === visitor && login.release === this.#runtime.release;
  }

  #isFresh({ savedAt }: StoredView): boolean {
    return this.#runtime.clock.now() <= savedAt + this.#maxAge;
  }

  /** Resolves to undefined if the store fails, which is reported once. */
  #inTurn<T>(operation: () => Promise<T>): Promise<T | undefined> {
    return (this.#turn = this.#turn.then(operation).catch((cause: unknown) => {
      if (!this.#hasFailed)
        this.#runtime.onError(
          definite("storage-failed", `The browser does not keep views: ${String(cause)}`, cause),
        );
      this.#hasFailed = true;
      return undefined;
    }));
  }
}

function fitting(views: readonly StoredView[]): StoredView[] {
  let room = MAX_LENGTH;
  return views.filter(({ address, base, shown = "" }) => {
    const length = keyOf(address).length + base.length + shown.length;
    if (length > room) return false;
    room -= length;
    return true;
  });
}
