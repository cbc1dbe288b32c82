/**
 * One check of a class's lists: compares them with their objects, and has an object send its rows again where they
 * differ. It reads the hashes itself, so objects whose rows are right stay asleep (../lists/SPEC.md, LS9).
 */
import { textOf } from "../../../api/objects/messages.ts";
import { PROGRESS_FIELD, progressIn, servedProgress } from "../../../api/objects/served.ts";
import { fieldRange, keyIn, spanOf, tableField, valueInRow } from "../../../api/objects/tables.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import { Names } from "../../../client/schema/names.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { DeclaredList } from "../../classes/listed.ts";
import { retrying } from "../../classes/owned-set.ts";
import { recordOf } from "../../state/errors.ts";
import { Inventory } from "../caller/inventory.ts";
import { areSent, byList, idOf, type List, type Row, rowsOf, unpacked } from "../lists/rows.ts";
import { listOfMessage } from "../lists/sending.ts";
import { findReceiver } from "../messaging/draft.ts";
import { ObjectStore, type StoreBackend } from "../owner/store.ts";
import { readFirst, type UsualFields } from "../storage/first-read.ts";
import { LoadedState } from "../storage/loaded-state.ts";
import { successor } from "../tables/order.ts";

/** The objects that are compared, and at most woken, at a time. */
const PAGE = 256;
/** The pauses after which the rows of a page are expected in their lists. */
const ARRIVAL_PAUSES_MS = [20, 40, 60, 80, 100, 200, 400, 800, 1600, 3200];
const REINSPECT_AFTER_MS = 100;

export interface CheckOptions {
  /** Has the object's owner send its rows to these lists again, or remove them there. */
  resend(name: string, lists: readonly List[]): Promise<unknown>;
  isStopped(): boolean;
  /** How many times as long as a page has taken the check rests after it. */
  readonly rest: number;
}

/** An object, with lists that may have a row of it beside those that it knows. */
interface Suspect {
  readonly name: string;
  readonly lists: readonly List[];
}

interface Inspected extends Suspect {
  /** By the ids of their lists. */
  readonly rows: ReadonlyMap<string, { readonly row: Row }>;
  /** Its own record of the rows, or its note on a failed listing, is out of date. */
  readonly isStale: boolean;
  /** When the oldest row was sent that has yet to arrive. */
  readonly waitsSince: number;
}

export class ListCheck {
  /** The first reason why the lists may still be wrong. */
  #problem: string | undefined;
  readonly #host: StoreBackend;
  readonly #options: CheckOptions;

  constructor(host: StoreBackend, options: CheckOptions) {
    this.#host = host;
    this.#options = options;
  }

  /** Resolves to why the lists may still be wrong, if they may. That says nothing after `isStopped`. */
  async run(): Promise<string | undefined> {
    const { names, definition } = this.#host;
    await this.#inPages(this.#inventory(names.keyspace).stored(""), (page) =>
      this.#mend(page.map((name) => ({ name, lists: [] }))),
    );
    for (const list of definition.lists)
      await this.#inPages(this.#rowsIn(list), async (page) => this.#mend(await this.#strayAmong(page)));
    return this.#problem;
  }

  async #inPages<T>(items: AsyncIterable<T>, visit: (page: T[]) => Promise<void>): Promise<void> {
    const { driver } = this.#host.caller;
    const page: T[] = [];
    for await (const item of items) {
      if (this.#options.isStopped()) return;
      if (page.push(item) < PAGE) continue;
      const began = driver.clock.now();
      await visit(page.splice(0));
      await driver.sleep(Math.min(1000, this.#options.rest * (driver.clock.now() - began)));
    }
    await visit(page);
  }

  /** The names in this table of all objects that have it. */
  async *#rowsIn({ keyspace, table }: DeclaredList): AsyncGenerator<Suspect> {
    const inventory = this.#inventory(keyspace);
    for await (const object of inventory.stored("")) {
      const lists = [{ keyspace, object, table }];
      const id = await this.#tableId(lists[0]!);
      for (let span = id === undefined ? null : spanOf(id); span !== null;) {
        const range = fieldRange(span, PAGE);
        const { fields, hasMore } = await this.#retrying(() => inventory.read(object, range));
        for (const [field] of fields) yield { name: keyIn(field), lists };
        span = hasMore ? { ...span, from: successor(fields.at(-1)![0]) } : null;
      }
    }
  }

  /** Those whose objects do not know of their rows. The first pass has compared the others. */
  async #strayAmong(rows: readonly Suspect[]): Promise<Suspect[]> {
    const areKnown = await Promise.all(
      rows.map(async ({ name, lists: [list] }) => {
        const { usual } = await readFirst(this.#host, name);
        const { sentRows } = progressIn(usual?.fields.get(PROGRESS_FIELD)) ?? {};
        return byList(unpacked(sentRows)).has(idOf(list!));
      }),
    );
    return rows.filter((_, at) => !areKnown[at]);
  }

  /** Waits for the rows that it has had sent, so that the lists set the pace. */
  async #mend(suspects: readonly Suspect[]): Promise<void> {
    const host = this.#host;
    const objects = await this.#inspectAll(suspects);
    let wrong = await this.#wrongAmong(objects);
    const told = new Set([...wrong, ...objects.filter(({ isStale }) => isStale)]);
    if (this.#options.isStopped()) return;
    await Promise.all(
      Array.from(told, ({ name, lists }) =>
        this.#options.resend(name, lists).catch((error: unknown) => this.#fail(name, error)),
      ),
    );
    const sentAt = host.time();
    for (const pause of ARRIVAL_PAUSES_MS) {
      if (wrong.length === 0 || this.#options.isStopped()) return;
      await host.caller.driver.sleep(pause);
      // The object may have changed since, and the list of one that keeps changing may always be a row behind.
      if (pause >= REINSPECT_AFTER_MS)
        wrong = (await this.#inspectAll(wrong)).filter(({ waitsSince }) => waitsSince <= sentAt);
      wrong = await this.#wrongAmong(wrong);
    }
    if (wrong.length > 0)
      this.#problem ??= `The row of ${JSON.stringify(wrong[0]!.name)} has not reached its list.`;
  }

  /** Those of which a list has another row. */
  async #wrongAmong(objects: readonly Inspected[]): Promise<Inspected[]> {
    const members = new Map<string, { readonly list: List; readonly objects: Inspected[] }>();
    for (const object of objects)
      for (const list of object.lists)
        getOrInsert(members, idOf(list), () => ({ list, objects: [] })).objects.push(object);
    const wrong = new Set<Inspected>();
    await Promise.all(
      Array.from(members.values(), async ({ list, objects: listed }) => {
        const found = await this.#storedRows(list, listed);
        for (const [at, object] of listed.entries())
          if (found[at] !== object.rows.get(idOf(list))?.row.text) wrong.add(object);
      }),
    );
    return [...wrong];
  }

  /** States that are too large for the batched read are read one after the other. */
  async #inspectAll(suspects: readonly Suspect[]): Promise<Inspected[]> {
    const firsts = await Promise.all(suspects.map(({ name }) => readFirst(this.#host, name)));
    const inspect = (suspect: Suspect, at: number): Promise<Inspected | null> =>
      this.#inspect(suspect, firsts[at]!.usual).catch((error: unknown) => this.#fail(suspect.name, error));
    const inspected = await Promise.all(suspects.map((each, at) => firsts[at]!.usual && inspect(each, at)));
    for (const [at, suspect] of suspects.entries())
      if (firsts[at]!.usual === null && !this.#options.isStopped())
        inspected[at] = await inspect(suspect, at);
    return inspected.filter((each) => each !== null);
  }

  async #inspect({ name, lists: others }: Suspect, usual: UsualFields | null): Promise<Inspected> {
    const host = this.#host;
    const stored = await this.#retrying(() => new ObjectStore(host, name).readStored(usual));
    const loaded = await LoadedState.of(host, name, stored);
    const isNoted = loaded.schedule?.waiting.get("listing", "") !== undefined;
    const rows = rowsOf(host.definition, name, loaded);
    if (rows instanceof Error) {
      this.#fail(name, rows);
      return { name, lists: [], rows: new Map(), isStale: !isNoted, waitsSince: Infinity };
    }
    const all = byList([...unpacked(loaded.sentRows), ...rows]);
    const lists = [
      ...Array.from(all.values(), ({ list }) => list),
      ...others.filter((list) => !all.has(idOf(list))),
    ];
    const waiting = [...(loaded.schedule?.sent.all.values() ?? [])].filter(listOfMessage);
    return {
      name,
      lists: lists.filter(({ keyspace }) => findReceiver(host.caller.handles, keyspace)),
      rows: byList(rows),
      isStale: isNoted || !areSent(rows, loaded.sentRows),
      waitsSince: Math.min(...waiting.map(({ sentAt }) => sentAt)),
    };
  }

  /** The texts of the rows that the list has for these objects. */
  async #storedRows(list: List, objects: readonly Suspect[]): Promise<(string | undefined)[]> {
    const id = await this.#tableId(list);
    if (id === undefined) return [];
    const call = hashCalls.getMany(objects.map(({ name }) => tableField(id, name)));
    const rows = await this.#retrying(() => this.#inventory(list.keyspace).read(list.object, call));
    return rows.map((row) => (row === null ? undefined : valueInRow(textOf(row))));
  }

  async #tableId({ keyspace, object, table }: List): Promise<number | undefined> {
    const progress = await this.#retrying(() => this.#inventory(keyspace).read(object, servedProgress()));
    return progress?.tables?.tables.find(({ name }) => name === table)?.id;
  }

  #inventory(keyspace: string): Inventory {
    return new Inventory(this.#host.caller, new Names(keyspace));
  }

  #retrying<T>(read: () => Promise<T>): Promise<T> {
    const passes = (error: unknown): boolean =>
      (isTransient(error) || (error instanceof KvorumError && error.code === "conflict")) &&
      !this.#options.isStopped();
    return retrying(this.#host.caller.driver, read, passes);
  }

  #fail(name: string, error: unknown): null {
    this.#problem ??= `${JSON.stringify(name)} cannot be listed: ${recordOf(error).message}`;
    return null;
  }
}
