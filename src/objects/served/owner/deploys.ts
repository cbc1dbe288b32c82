/** Moves an object to a server whose release may answer a task (../../classes/releases/SPEC.md). */
import { OUTLINE, type Published, SERVES } from "../../../api/objects/published.ts";
import { LISTS_ENTRY } from "../../../api/objects/lists.ts";
import { AGAIN, bytesOfText, textOf } from "../../../api/objects/messages.ts";
import { METHODS_KEY, versionOf } from "../../../api/objects/served.ts";
import type { Call } from "../../../api/types/call.ts";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import { InvalidValueError } from "../../../client/errors.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { ANY_ROW, LIST_ERASED, rowMethod } from "../../classes/listed.ts";
import { outlineOfMigrations, outlineText } from "../../classes/outline.ts";
import type { Delivery } from "../../classes/receiver.ts";
import { admit } from "../../classes/releases/admission.ts";
import { serverEntryOf } from "../../classes/releases/layout.ts";
import { oldShapesIn } from "../../classes/releases/old-shapes.ts";
import { mayBeForgotten } from "../../classes/releases/pruning.ts";
import {
  buildEntryOf,
  covers,
  firstServed,
  haveOtherPages,
  isLaterBuild,
  mayMisreadVersion,
  published,
  Publisher,
} from "../../classes/releases/published.ts";
import {
  incompatible,
  isNamed,
  isOtherBuild,
  type Release,
  tooEarly,
} from "../../classes/releases/release.ts";
import { setStoredVersion, storedVersion } from "../../classes/releases/stored-version.ts";
import { tablesIn } from "../../classes/table.ts";
import { isVisit } from "../../classes/visit-calls.ts";
import { droppedInputs, entriesOf, hasMethod, ignoredIn } from "../../classes/releases/dropped-inputs.ts";
import { releaseIn } from "../../classes/releases/signature.ts";
import { contained, logFailure } from "../../state/calls/floating.ts";
import { recordOf, refusal } from "../../state/errors.ts";
import { sharedRead } from "../../views/shared-read.ts";
import type { Work } from "../schedule/work-table.ts";
import { bodyOf } from "../messaging/wire.ts";
import { threw } from "../network/answers.ts";
import type { Backend } from "../base/backend.ts";
import { NO_ARGUMENTS } from "../timers/table.ts";
import { inputsOf } from "../network/view-wire.ts";
import { Inventory } from "../caller/inventory.ts";
import { Placement } from "./placement.ts";
import { storedObject } from "./stored-object.ts";
import type { QueueOwner, TaskQueue } from "./task-queue.ts";
import type { CallTask, TimerTask } from "./tasks.ts";

/** After this long, a move or an announcement that has not taken effect is tried again. */
const RETRY_MS = 1_000;
/** For so long, streams keep their object from a later build. They may never end, and beside a canary nothing drains. */
const MAX_STAY_MS = 300_000;

type MovableObject = QueueOwner & { readonly queue: TaskQueue; retry(reads: readonly CallTask[]): void };

/** What a task needs of the code that runs it. */
interface Needs {
  readonly method: string;
  readonly args: string;
  readonly signature: string | undefined;
  readonly asked: Release;
  readonly isView: boolean;
  readonly isOfPage: boolean;
  readonly isTimer: boolean;
  /** Stored without arguments, like a heartbeat, which a rollback must not stop. */
  readonly runsAnyway: boolean;
  /** Whether a server with these entries has the task's method, and the one that has to allow it. */
  isKnownTo(entries: readonly string[]): boolean;
  readonly lacksMethod: boolean;
  /** The gateway is then ahead of the servers, which no reload of the page mends. */
  readonly lacksAllow: boolean;
  /** Why this server's schema refuses what that of another release has accepted. */
  readonly mismatch: KvorumError | null;
  readonly onHarmless: () => void;
}

export interface Server extends Release {
  readonly name: string;
  readonly entries: readonly string[];
}

const outdated = (problem: string): KvorumError => refusal(new KvorumError("outdated", problem));

const describe = (release: Release): string =>
  `${isNamed(release) ? "release" : "build"} ${release.id.slice(1)} (version ${release.version})`;

/** Those that a user has given. */
function argumentsOf(task: CallTask | TimerTask): string {
  if (task.kind === "timer") return task.timer.args;
  const { kind, method, origin } = task.request;
  if (method === "" || task.args === null || isVisit(origin)) return NO_ARGUMENTS;
  if (kind === "views") return inputsOf(task.args);
  if (kind !== "message") return textOf(task.args);
  try {
    return String((bodyOf(task.args) as Delivery).args);
  } catch {
    // The inbox answers it.
    return NO_ARGUMENTS;
  }
}

/** Between builds of one release, signatures are compared as if it had no name. They then only move objects. */
const forSignatures = (asked: Release, own: Release): Release =>
  asked.id === own.id ? { version: asked.version, id: "" } : asked;

/** What a move of an object would interrupt. */
interface Activity {
  readonly isStreaming: (object: string) => boolean;
  readonly isWorking: (object: string) => boolean;
}

export class Deploys {
  readonly placement: Placement;
  readonly #backend: Backend;
  readonly #report: (error: unknown) => void;
  readonly #activity: Activity;
  /** Since when streams have kept an object from each server. */
  readonly #keptSince = new WeakMap<MovableObject, Map<string, Millis>>();
  readonly #publisher: Publisher;
  #entries: readonly string[];
  readonly #survey = sharedRead(() => Promise.all([this.#serversUp(), published(this.#backend)]));
  readonly #callable: ReadonlySet<string>;
  /** By method. They may be costly, so they are not run twice. */
  readonly #asyncSchemas = new Set<string>();
  readonly #searches = new WeakMap<CallTask | TimerTask, "under way" | "in vain">();
  /** The needs that a recent search has found this server to meet. */
  #harmless = { keys: new Set<string>(), until: -Infinity };
  #hasRecordedVersion = false;
  #reshaped = 0;

  constructor(backend: Backend, activity: Activity, report: (error: unknown) => void) {
    this.#backend = backend;
    this.#report = report;
    this.#activity = activity;
    this.#callable = new Set([
      ...backend.definition.methods,
      // So the object of a list moves to a server that has the list, as it would for a new method.
      ...Array.from(backend.definition.declared?.lists.keys() ?? [], rowMethod),
      ...(backend.definition.declared === null ? [ANY_ROW] : []),
      ...(backend.definition.lists.length > 0 ? [LIST_ERASED] : []),
    ]);
    const { release } = backend.definition;
    const builds = isNamed(release) ? [buildEntryOf(release)] : [];
    this.#entries = [SERVES + release.id, ...builds, ...entriesOf(backend.definition)];
    this.placement = new Placement(backend, activity.isStreaming, (object, suits) =>
      this.#tolerantly(async () => {
        const [servers, all] = await this.#survey();
        return this.#move(
          object,
          servers.filter((server) => suits(server, all)),
        );
      }),
    );
    const { version, maxStateBytes, tables, members, migrations } = backend.definition;
    const outline =
      OUTLINE +
      outlineText(
        { version, maxStateBytes, tables, ...outlineOfMigrations(migrations, version), members },
        [...backend.definition.signatures.keys()],
        backend.directory.maxValueBytes - OUTLINE.length,
      );
    this.#publisher = new Publisher(backend, [...this.#entries, outline], () => backend.time(), report);
  }

  stop(): void {
    this.#publisher.stop();
  }

  /** Rejects if this build would lose stored data. The server has then published nothing. */
  async admit(): Promise<void> {
    const backend = this.#backend;
    const { caller, names, definition } = backend;
    const inventory = new Inventory(caller, names);
    const layout = await admit({
      caller,
      names,
      definition,
      time: () => backend.time(),
      servers: async () => (await this.#serversUp()).map(({ entries }) => entries),
      objects: () => inventory.existing(""),
      stored: (name) => storedObject(backend, inventory, name),
    });
    this.#reshaped = layout?.reshaped ?? 0;
    if (layout !== undefined) this.#entries = [...this.#entries, serverEntryOf(layout)];
  }

  /** Publishes the methods of a server that has joined the directory, and removes those of servers that left. */
  async announce(): Promise<void> {
    const { server, definition, directory, caller, secret } = this.#backend;
    const listing = definition.lists.length === 0 ? [] : [LISTS_ENTRY + definition.listingDigest];
    try {
      await Promise.all([
        this.#write("hset", [server, JSON.stringify([...this.#callable, ...this.#entries, ...listing])]),
        this.#publisher.publish(),
        // A keyspace that was created anew lacks it.
        secret.share(),
      ]);
      const known = await this.#methodsByServer();
      for (const { name } of (await directory.ask(directoryCalls.info())).servers) known.delete(name);
      if (known.size > 0) await this.#write("hdel", [...known.keys()]);
    } catch (error) {
      if (!isTransient(error)) this.#report(error);
      else if (!caller.driver.closed) caller.driver.clock.setTimer(RETRY_MS, () => void this.announce());
    }
  }

  /**
   * Whether the task waits for its object to move. If no server suits it better, the object is resumed, and a task
   * that must not run here has a verdict.
   */
  delays(task: CallTask | TimerTask, object: MovableObject): boolean {
    if (!this.#searches.has(task)) {
      task.verdict ??= this.#oldShapesIn(task, object);
      const needs = this.#needsOf(task, object.name);
      if (needs === null) return false;
      void this.#delay(task, object, needs);
    }
    return this.#searches.get(task) === "under way";
  }

  /** Whether a read has to wait for the same search. It is then answered, or begins again. */
  diverts(task: CallTask, object: MovableObject): boolean {
    const needs = this.#searches.has(task) ? null : this.#needsOf(task, object.name);
    if (needs !== null) void this.#divert(task, object, needs);
    return needs !== null;
  }

  /** Moves the object to a server with at least this version. False if there is none. */
  async handOn(object: string, version: number): Promise<boolean> {
    return this.#tolerantly(async () => {
      const able = (await this.#serversUp()).filter((server) => server.version >= version);
      if (able.length === 0)
        await setStoredVersion(this.#backend, { version, object }).catch(this.#reportUnlessTransient);
      return this.#move(object, able);
    });
  }

  /** The object is stored with this server's version. Gateways of earlier versions learn of the first such (DP9). */
  onStored(object: string): void {
    const { version } = this.#backend.definition;
    if (version === 1 || this.#hasRecordedVersion) return;
    this.#hasRecordedVersion = true;
    const record = async (): Promise<void> => {
      const known = await storedVersion(this.#backend);
      if (version >= (known?.version ?? 0)) await setStoredVersion(this.#backend, { version, object });
    };
    record().catch((error: unknown) => {
      if (isTransient(error)) this.#hasRecordedVersion = false;
      else this.#report(error);
    });
  }

  readonly #reportUnlessTransient = (error: unknown): void => {
    if (!isTransient(error)) this.#report(error);
  };

  #oldShapesIn(task: CallTask | TimerTask, { loaded }: MovableObject): KvorumError | null {
    const { definition } = this.#backend;
    const { method, signature } = task.kind === "timer" ? task.timer : task.request;
    if (definition.version === 1 || signature === definition.signatures.get(method)?.text) return null;
    if (task.kind === "call" && (task.key?.value || task.request.kind === "views")) return null;
    const work = { method, args: argumentsOf(task), signature };
    return oldShapesIn(definition, work, this.#reshaped, tablesIn(loaded!.state.graph));
  }

  /** Null if the task may run here without asking the cluster, as nearly all do. */
  #needsOf(task: CallTask | TimerTask, object: string): Needs | null {
    // Its idempotency key has a reply, so no code runs.
    if (task.kind === "call" && task.key?.value) return null;
    const { definition, caller } = this.#backend;
    const own = definition.release;
    const { method, signature } = task.kind === "timer" ? task.timer : task.request;
    const request = task.kind === "call" ? task.request : undefined;
    const [kind, allow] = [request?.kind, request?.allow];
    let asked = signature === definition.signatures.get(method)?.text ? own : releaseIn(signature);
    if (kind === "upgrade") asked = { version: own.version + 1, id: "" };
    // A visitor has to leave, whichever release is up.
    else if (asked !== own && request && isVisit(request.origin)) asked = { ...asked, id: "" };
    if (asked.id === own.id && asked.version === own.version) this.placement.onOwnTask(object);
    const lacksAllow = allow !== undefined && !definition.has(allow);
    const lacksMethod =
      (request ? method !== "" && !this.#callable.has(method) : !definition.has(method)) || lacksAllow;
    const call = { method, args: argumentsOf(task), signature };
    const ignored = ignoredIn(definition, call, forSignatures(asked, own));
    const isView = kind === "views" && method !== "";
    const isForeign = (asked.id !== "" && asked.id !== own.id) || isOtherBuild(asked, own);
    const hasVersion = isView ? asked.version === own.version : asked.version <= own.version;
    if (!lacksMethod && !isForeign && hasVersion && ignored.length === 0) return null;
    const mismatch = isForeign && !isView ? this.#mismatchOf(call) : null;
    const runsAnyway = call.args === NO_ARGUMENTS && (request === undefined || kind === "message");
    const key = `${kind} ${method} ${allow} ${signature} ${asked.id} ${runsAnyway} ${ignored.join()}`;
    const now = caller.driver.clock.now();
    if (now >= this.#harmless.until) this.#harmless = { keys: new Set(), until: now + RETRY_MS };
    const { keys } = this.#harmless;
    if (mismatch === null && keys.has(key)) return null;
    const onHarmless = (): void => void (kind === "upgrade" || lacksMethod || keys.add(key));
    const isKnownTo = (entries: readonly string[]): boolean =>
      (request ? method === "" || entries.includes(method) : hasMethod(entries, method)) &&
      (allow === undefined || hasMethod(entries, allow));
    const isOfPage = request?.caller !== undefined && !isVisit(request.origin);
    return {
      ...call,
      asked,
      isView,
      isOfPage,
      isTimer: !request,
      runsAnyway,
      isKnownTo,
      lacksMethod,
      lacksAllow,
      mismatch,
      onHarmless,
    };
  }

  #mismatchOf({ method, args }: Pick<Needs, "method" | "args">): KvorumError | null {
    const { definition } = this.#backend;
    if (!definition.hasSchema(method) || this.#asyncSchemas.has(method)) return null;
    try {
      if (!contained("a schema", logFailure, () => definition.checkArguments(method, args)))
        this.#asyncSchemas.add(method);
    } catch (error) {
      // The run of the task reports any other error.
      if (error instanceof InvalidValueError)
        return incompatible(method, `refuses what its caller's schema accepts. ${error.message}`);
    }
    return null;
  }

  async #delay(task: CallTask | TimerTask, object: MovableObject, needs: Needs): Promise<void> {
    this.#searches.set(task, "under way");
    const work = task.kind === "timer" && task.timer.isWork ? object.loaded?.schedule?.work.all.values() : [];
    const found = await this.#tolerantly(() => this.#search(object, needs, [...(work ?? [])]));
    if (found === true) {
      await this.#backend.caller.driver.sleep(RETRY_MS);
      this.#searches.delete(task);
    } else {
      this.#searches.set(task, "in vain");
      if (found !== false) task.verdict ??= found;
    }
    object.resume();
  }

  async #divert(task: CallTask, object: MovableObject, needs: Needs): Promise<void> {
    const found = await this.#tolerantly(() => this.#search(object, needs));
    if (found !== false) return object.queue.settle(task, found === true ? AGAIN : threw(recordOf(found)));
    this.#searches.set(task, "in vain");
    object.retry([task]);
  }

  /**
   * Resolves to whether the object moves, or to why the task can run nowhere. Whatever of `work` can run here has to
   * be able to run at the next server too, since it would move the object back.
   */
  async #search(
    movable: MovableObject,
    needs: Needs,
    work: readonly Work[] = [],
  ): Promise<boolean | KvorumError> {
    const { name: object, loaded } = movable;
    const { method, asked, isView, lacksMethod, mismatch } = needs;
    const { definition } = this.#backend;
    const own = definition.release;
    const [servers, all] = await this.#survey();
    const running = servers.flatMap(({ entries }) => entries);
    const others = { all, running, now: this.#backend.time() };
    const dropped = droppedInputs(definition, needs, asked, others);
    const canRun = (server: Omit<Server, "name">, each: Work): boolean => {
      const release = releaseIn(each.signature);
      return (
        hasMethod(server.entries, each.method) &&
        (!isNamed(release) || covers(all, server, release)) &&
        droppedInputs(definition, each, release, others).isSafeAt(server.entries)
      );
    };
    const runnable = work.filter((each) => canRun({ ...own, entries: this.#entries }, each));
    const able = servers.filter(
      (server) =>
        server.version >= own.version &&
        needs.isKnownTo(server.entries) &&
        dropped.isSafeAt(server.entries) &&
        runnable.every((each) => canRun(server, each)),
    );
    const lateEnough = able.filter((server) => covers(all, server, asked));
    // A server has set the timer, so its release has run, and is unknown only if that was very long ago.
    const isForgotten = needs.isTimer && mayBeForgotten(all, SERVES + asked.id);
    const isEarlier = !covers(all, own, isForgotten ? { ...asked, id: "" } : asked);
    // A build that no server has run may be this very source from another compiler.
    const isForOtherPages = firstServed(all, asked) < Infinity && haveOtherPages(all, asked, own);
    const isOtherRelease = asked.id !== own.id && (isNamed(asked) || isForOtherPages);
    const isCompatible = !isOtherRelease && asked.version === own.version && mismatch === null;
    let stays = false;
    const unlessBusy = (better: Server[]): Server[] => {
      stays ||= isCompatible && better.length > 0 && this.#prefersToStay(movable, better);
      return stays ? [] : better;
    };
    if (lacksMethod || dropped.error !== null) {
      if (await this.#move(object, lateEnough.length > 0 || isNamed(asked) ? lateEnough : able)) return true;
    } else if (isEarlier && (await this.#move(object, unlessBusy(lateEnough)))) return true;
    if (await this.#move(object, this.#betterBuilds(needs, able, all, unlessBusy))) return true;
    if (isView && (asked.version > own.version || isOtherRelease || mayMisreadVersion(all, asked, own))) {
      // Background work would bring the object back, and begin again each time.
      if (!loaded?.schedule?.work.all.size && (await this.placement.handsBack(object, asked))) return true;
      return outdated(
        `The view ${method} is for ${describe(asked)}, but its object is at a server of ${describe(own)}.`,
      );
    }
    const error =
      isEarlier && isNamed(asked) && !needs.runsAnyway ? tooEarly(method, own, asked) : dropped.error;
    if (error === null && lacksMethod && !needs.lacksAllow && (isView || needs.isOfPage))
      return outdated(`No server that can take the object has ${method}().`);
    // Where a later release has narrowed the schema, the run fails with `invalid-value`, which pages are not shown.
    if ((isEarlier || isLaterBuild(all, asked, own) || needs.isOfPage) && mismatch !== null) return mismatch;
    // What the other work of this object has decided does not hold for other objects.
    if (error === null && work.length <= 1 && !stays) needs.onHarmless();
    return error ?? false;
  }

  /** Whether a move that no task needs is put off, because it would interrupt something (DP12). */
  #prefersToStay(object: MovableObject, better: readonly Server[]): boolean {
    if (this.#activity.isWorking(object.name)) return true;
    if (!this.#activity.isStreaming(object.name)) return false;
    const now = this.#backend.caller.driver.clock.now();
    const since = this.#keptSince.get(object) ?? new Map<string, Millis>();
    this.#keptSince.set(object, since);
    for (const { name } of better) if (!since.has(name)) since.set(name, now);
    return better.every(({ name }) => now - since.get(name)! < MAX_STAY_MS);
  }

  /** The later builds of this release that suit the task better. It never waits for one (DP7). */
  #betterBuilds(
    needs: Needs,
    able: readonly Server[],
    all: readonly Published[],
    unlessBusy: (better: Server[]) => Server[],
  ): Server[] {
    const { definition } = this.#backend;
    const [own, { asked }] = [definition.release, needs];
    const later = able.filter((server) => isLaterBuild(all, server, own));
    if (later.length === 0 || asked.id !== own.id) return [];
    if (needs.mismatch !== null) return isLaterBuild(all, asked, own) ? later : [];
    const others = { all, running: later.flatMap(({ entries }) => entries), now: this.#backend.time() };
    const dropped = droppedInputs(definition, needs, forSignatures(asked, own), others);
    if (dropped.error !== null) return later.filter(({ entries }) => dropped.isSafeAt(entries));
    // A build that lacks a method would send the object back for each call of it.
    return unlessBusy(
      later.filter(
        ({ build, entries }) =>
          build === asked.build && definition.methods.every((each) => entries.includes(each)),
      ),
    );
  }

  async #serversUp(): Promise<Server[]> {
    const info = this.#backend.directory.ask(directoryCalls.info());
    return this.describe(info.then(({ servers }) => servers.filter(({ status }) => status === "up")));
  }

  /** Adds what these servers have announced. */
  async describe(named: Promise<readonly { readonly name: string }[]>): Promise<Server[]> {
    const [servers, methods] = await Promise.all([named, this.#methodsByServer()]);
    return servers.map(({ name }) => {
      const entries = methods.get(name) ?? [];
      const after = (prefix: string): string | undefined =>
        entries.find((entry) => entry.startsWith(prefix))?.slice(prefix.length);
      const id = after(SERVES) ?? "";
      return { name, version: versionOf(name), id, build: after(buildEntryOf({ id })), entries };
    });
  }

  async #move(object: string, servers: readonly Server[]): Promise<boolean> {
    const { directory, caller } = this.#backend;
    if (servers.length === 0) return false;
    const chosen = servers[Math.floor(caller.driver.random.next() * servers.length)]!;
    await directory.ask(directoryCalls.move(object, chosen.name));
    return true;
  }

  /** A failure counts as a move, after which the task comes again, and so does this attempt. */
  async #tolerantly<R>(attempt: () => Promise<R>): Promise<R | true> {
    try {
      return await attempt();
    } catch (error) {
      this.#reportUnlessTransient(error);
      return true;
    }
  }

  async #methodsByServer(): Promise<Map<string, readonly string[]>> {
    const fields = await this.#read(hashCalls.getAll());
    return new Map(
      fields.map(([server, methods]) => [textOf(server), JSON.parse(textOf(methods)) as string[]]),
    );
  }

  get #target() {
    const { names } = this.#backend;
    return { kind: "keys", keyspace: names.keyspace, keys: [names.inside(METHODS_KEY)] } as const;
  }

  async #read<R>({ name, decode }: Call<R>): Promise<R> {
    const command = { kind: "command", name, args: this.#target.keys } as const;
    return decode(await this.#backend.caller.read(this.#target, command, { consistency: "linearizable" }));
  }

  #write(name: "hset" | "hdel", rest: readonly string[]): Promise<unknown> {
    const args = [...this.#target.keys, ...rest.map(bytesOfText)];
    return this.#backend.caller.write(this.#target, { kind: "command", name, args }, "harmless");
  }
}
