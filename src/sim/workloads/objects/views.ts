/**
 * Pages that watch and extend the named views of a channel while they change its rows and its rights, and while their
 * lines break, owners and gateways are killed, paused and cut off, and a release with a further view is deployed.
 */
import type { Database } from "../../../client/connect.ts";
import { context } from "../../../objects/classes/context.ts";
import type { TablePage } from "../../../objects/classes/page.ts";
import { table } from "../../../objects/classes/table.ts";
import { gateway } from "../../../objects/gateway/gateway.ts";
import { paged } from "../../../objects/gateway/named-views.ts";
import type { Visitor } from "../../../objects/gateway/options.ts";
import { PageError } from "../../../objects/page/errors.ts";
import type { ObjectSnapshot, Page, PageObject } from "../../../objects/page/types.ts";
import { served, type ServedOf } from "../../../objects/served/declare.ts";
import { currentRuntime } from "../../application/globals.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import {
  type ChannelChange,
  checkViews,
  type Message,
  NEAR_KEY,
  type SeenView,
  type ViewName,
} from "../../checkers/features/views.ts";
import type { SimulationOptions } from "../../simulate.ts";
import type { Simulation } from "../../testing/types.ts";
import { anyArguments } from "./any-arguments.ts";
import { below, pick, sleep } from "./journal.ts";
import type { ObjectWorkload, Recorder } from "./recorder.ts";
import { throwUnlessOfKvorum } from "./served.ts";

const CHANNEL = "channel";
const PAGE_ROWS = 3;
const MAX_PAUSE_MS = 200;
const ACTIONS = ["post", "post", "post", "whisper", "edit", "delete", "topic"] as const;

class Channel {
  messages = table<Message>({ by: ["author"] });
  text = "";
  banned = new Set<string>();
  ids: number[] = [];
  log: ChannelChange[] = [];

  allow({ id }: Visitor, method?: string): boolean {
    return method !== undefined || !this.banned.has(id);
  }

  async act(id: number, action: (typeof ACTIONS)[number] | "ban"): Promise<number> {
    const author = context().caller?.id ?? "server";
    const rows = action === "edit" || action === "delete" ? await this.messages.last(20) : [];
    const row = rows[id % rows.length];
    if (action === "post" || action === "whisper") {
      const message = { author, isPrivate: action === "whisper", edits: 0 };
      this.log.push({ type: "set", key: this.messages.add(message), message });
    } else if (action === "ban") {
      const type = this.banned.delete(author) ? "unban" : "ban";
      if (type === "ban") this.banned.add(author);
      this.log.push({ type, user: author });
    } else if (row === undefined) {
      this.text += `${id} `;
      this.log.push({ type: "topic", text: `${id} ` });
    } else if (action === "edit") {
      const message = { ...row.value, edits: row.value.edits + 1 };
      this.messages.set(row.key, message);
      this.log.push({ type: "set", key: row.key, message });
    } else {
      this.messages.delete(row.key);
      this.log.push({ type: "delete", key: row.key });
    }
    return this.ids.push(id);
  }

  all() {
    return { ids: this.ids, log: this.log };
  }

  async history(visitor: Visitor, page: TablePage) {
    const rows = await this.messages.last(PAGE_ROWS, page);
    return rows.filter(({ value }) => !value.isPrivate || value.author === visitor.id);
  }

  near(_visitor: Visitor, page: TablePage) {
    return this.messages.last(PAGE_ROWS, { ...page, around: NEAR_KEY });
  }

  written({ id }: Visitor, page: TablePage) {
    return this.messages.by("author", id).first(PAGE_ROWS, page);
  }

  topic(): string {
    return this.text;
  }
}

class NextChannel extends Channel {
  async first(): Promise<string[]> {
    return (await this.messages.first(2)).map(({ key }) => key);
  }
}

type Keyspaces = { readonly sim: ServedOf<NextChannel, []> };

const VIEWS = { history: paged(), near: paged(), written: paged(), topic: true, first: true } as const;

function startGateway(db: Database<Keyspaces>, isNext: boolean) {
  const { first: _first, ...older } = VIEWS;
  // Kvorum names the methods without a schema.
  currentRuntime()!.isMuted = true;
  return gateway(db, {
    authenticate: ({ token }) => ({ id: token }),
    objects: {
      sim: {
        expose: ["act"],
        allow: "allow",
        views: (isNext ? VIEWS : older) as typeof VIEWS,
        presence: { views: ["near"] },
      },
    },
    renewEvery: 3_000,
    onError: (error) => throwUnlessOfKvorum(error.cause ?? error),
  });
}

type ChannelPage = Page<ReturnType<typeof startGateway>>;

/** One page, which notes each view that it shows. */
class Reader {
  readonly #user: string;
  readonly #page: ChannelPage;
  readonly #recorder: Recorder;
  readonly #seen: SeenView[];
  readonly #open = new Map<ViewName, { readonly view: PageObject; readonly close: () => void }>();
  /** The highest position among its results. */
  #floor = 0;

  constructor(user: string, page: ChannelPage, recorder: Recorder, seen: SeenView[]) {
    [this.#user, this.#page, this.#recorder, this.#seen] = [user, page, recorder, seen];
  }

  async use(isHealed: () => boolean, isDeploying: () => boolean): Promise<void> {
    const calls: Promise<void>[] = [];
    for (const name of ["history", "near", "written", "topic"] as const) this.open(name);
    for (; !isHealed(); await sleep(below(MAX_PAUSE_MS))) {
      const name = pick([...this.#open.keys()]);
      if (isDeploying()) this.open("first");
      if (below(6) === 0)
        this.#page.sim.get(CHANNEL, pick(["history", "near", "written"] as const)).loadMore();
      else if (below(20) === 0) this.#page.sim.get(CHANNEL, "near").loadPrevious();
      else if (below(40) === 0) await this.#reopen(name);
      else calls.push(this.#act(below(this.#open.get(name)!.view.status === "closed" ? 3 : 40) === 0));
    }
    await Promise.all(calls);
  }

  open(name: ViewName): void {
    if (this.#open.has(name)) return;
    const view = this.#page.sim.get(CHANNEL, name) as unknown as PageObject;
    this.#open.set(name, { view, close: view.subscribe((snapshot) => this.#note(name, snapshot)) });
  }

  /** Makes a last call, extends its lists as far as they go, and notes that each view has to show the whole log. */
  async finish(readLog: () => Promise<readonly ChannelChange[]>): Promise<void> {
    await this.#recorder.demandAppend(CHANNEL, (id) => this.#page.sim.get(CHANNEL).call.act(id, "post"));
    const log = await readLog();
    const isBanned = log.findLast((change) => "user" in change && change.user === this.#user)?.type === "ban";
    const isWhole = ({ status, hasMore, hasPrevious, isFull }: ObjectSnapshot): boolean =>
      isBanned ? status === "closed" : status === "live" && (isFull || !(hasMore || hasPrevious));
    for (const [name, { view }] of this.#open) {
      for (
        const list = this.#page.sim.get(CHANNEL, name as "near");
        !isWhole(view.snapshot());
        await sleep(20)
      ) {
        list.loadMore();
        list.loadPrevious();
      }
      this.#note(name, view.snapshot(), log.length);
    }
  }

  /** After the page's client has closed it. */
  async #reopen(name: ViewName): Promise<void> {
    this.#open.get(name)!.close();
    this.#open.delete(name);
    await sleep(1_100);
    this.open(name);
  }

  #act(changesRights: boolean): Promise<void> {
    const value = this.#recorder.nextId();
    return this.#recorder.call({ session: this.#user, f: "append", key: CHANNEL, value }, async () => {
      const position = await this.#page.sim
        .get(CHANNEL)
        .call.act(value, changesRights ? "ban" : pick(ACTIONS));
      this.#floor = Math.max(this.#floor, position);
      for (const [name, { view }] of this.#open) this.#note(name, view.snapshot());
      return position;
    });
  }

  #note(view: ViewName, snapshot: ObjectSnapshot, floor?: number): void {
    const { status, error, hasMore = false, hasPrevious = false } = snapshot;
    // A gateway of the old release refuses the new view in the same words.
    const isRefused = status === "closed" && error?.code === "forbidden" && view !== "first";
    if (status !== "live" && !isRefused) return;
    const value = isRefused ? null : JSON.stringify(snapshot.view);
    const time = this.#recorder.now;
    this.#seen.push({
      time,
      user: this.#user,
      view,
      value,
      hasMore,
      hasPrevious,
      floor: floor ?? (isRefused ? 0 : this.#floor),
    });
  }
}

export function namedViews(options: SimulationOptions): ObjectWorkload<Keyspaces> {
  const choice = checkedChoice(options) as { readonly replication: "raft" };
  const releases = [Channel, NextChannel].map(
    (Class) => ({ sim: served(Class, { ...choice, schemas: anyArguments("act") }) }) as Keyspaces,
  );
  const seen: SeenView[] = [];
  let log: readonly ChannelChange[] | undefined;
  let isDeploying = false;

  function spawnRelease({ spawn }: Simulation<Keyspaces>, isNext: boolean) {
    const hasBegun = (): boolean => !isNext || isDeploying;
    const start = <T>(name: string, main: (db: Database<Keyspaces>) => Promise<T>) =>
      spawn(
        isNext ? `next ${name}` : name,
        async (db) => {
          while (!hasBegun()) await sleep(50);
          return main(db);
        },
        { keyspaces: releases[Number(isNext)]! },
      );
    const serve = (db: Database<Keyspaces>) => db.sim.serve({ onError: throwUnlessOfKvorum });
    const gateways = [
      start("gateway and server", (db) => serve(db).then(() => startGateway(db, isNext))),
      start("gateway", async (db) => startGateway(db, isNext)),
    ];
    return { gateways, all: [start("server", serve), ...gateways] };
  }

  return {
    client: { keyspaces: releases[1]! },
    promises: { keepsOrder: true },
    verdict: () => log && checkViews(log, seen),
    async test(simulation, recorder, isHealed) {
      const [old, next] = [spawnRelease(simulation, false), spawnRelease(simulation, true)];
      const readers = Array.from({ length: options.clients }, (_, at) => {
        const token = `u${at + 1}`;
        const transport = below(3) === 0 ? "http" : "websocket";
        const { page } = simulation.visit(token, [...old.gateways, ...next.gateways], {
          token,
          transport,
          onError(error) {
            // A long run writes more rows than a list can have.
            if (!(error instanceof PageError && error.code === "too-large")) throw error;
          },
        });
        return new Reader(token, page, recorder, seen);
      });
      const deploy = async (): Promise<void> => {
        await sleep(below(options.duration / 2));
        isDeploying = true;
        for (const process of old.all.sort(() => below(3) - 1)) {
          await sleep(below(options.duration / 6));
          process.kill();
        }
      };
      await Promise.all([deploy(), ...readers.map((reader) => reader.use(isHealed, () => isDeploying))]);
      const channel = simulation.db.sim.get(CHANNEL).call;
      const readLog = async () => (log = (await channel.all()).log);
      await readLog();
      for (const reader of readers) await reader.finish(readLog);
      recorder.see({ session: "test", f: "final", key: CHANNEL }, [...(await channel.all()).ids]);
    },
  };
}
