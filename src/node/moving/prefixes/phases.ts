/**
 * What the keeper does in each phase of a hand-over (src/data/shard/prefixes/SPEC.md). Safe beside another
 * keeper.
 */
import type { GroupId } from "../../../core/ids.ts";
import { HISTORY_LEAP } from "../../../core/replication/recovery-leap.ts";
import { isExternal, promisesOf } from "../../../core/replication/replications.ts";
import { indexOf } from "../../../core/replication/seen.ts";
import { plural } from "../../../core/text/plural.ts";
import { textOfKey } from "../../../data/engine/failures.ts";
import { sizeOfPiece } from "../../../data/engine/keys/backup-pieces.ts";
import type { Standing } from "../../../data/shard/prefixes/commands.ts";
import { dropsSafely, handoverOf, prefixStates, type Transition } from "../../catalog/handovers.ts";
import { whyLessTolerant } from "../../catalog/planner/tolerance.ts";
import type { CatalogResult } from "../../catalog/refusal.ts";
import { shadowOf } from "../../catalog/shadow.ts";
import {
  type CatalogKeyspace,
  DEFAULT_KEYSPACE,
  DEFAULT_LIMITS,
  type Handover,
  type TakenOver,
} from "../../catalog/state.ts";
import type { NodeContext } from "../../context.ts";
import { awaitArrival } from "../ranges/arrival.ts";
import { awaited, type BackgroundTask, sleep } from "../ranges/background-task.ts";
import { announce } from "./announcing.ts";
import { askAll, askOne, question, STALL_LIMIT_MS, Stalled } from "./asking.ts";
import { whyStillDeciding } from "./decisions.ts";
import { eachBatch, eachPage, type Page } from "./source.ts";
import { Target, whyUnfit } from "./targets.ts";

/** Each attempt copies from the start, while the prefix takes no writes. */
const MAX_ATTEMPTS = 5;
const RETRY_MS = 100;
const HELD_POLL_MS = 10;
/** A short limit, for questions that a drop can do without. */
const OPTIONAL = { limit: 2000 } as const;
const MAX_EXAMPLES = 3;

/** The catalog is at another step, or did not confirm this one. */
class Superseded extends Error {}

/** The combined state of a prefix across the shards of `default`. */
interface Found {
  readonly hasRecords: boolean;
  readonly hasRemoved: boolean;
  readonly version: number;
  readonly time: number;
  readonly rememberedUntil: number;
}

/** Counts keys, and keeps a sentence about each of the first few. */
class KeyCount {
  count = 0;
  readonly #examples: string[] = [];

  add(sentences: readonly string[]): void {
    this.count += sentences.length;
    this.#examples.push(...sentences.slice(0, MAX_EXAMPLES - this.#examples.length));
  }

  get examples(): string {
    return this.#examples.join(", ") + (this.count > this.#examples.length ? ", …" : "");
  }
}

export const keysText = (count: number): string => plural(count, "key");

/** Runs one or more phases, or ends early; the caller then rereads the catalog. */
export function* advance(node: NodeContext, name: string, onKeys: (keys: number) => void): BackgroundTask {
  // Only now, a turn after the keeper has looked: a former keeper's step may have been applied since.
  const handover = handoverOf(node.table().catalog, name);
  if (handover === undefined) return;
  try {
    yield* new Run(node, handover, onKeys).run();
  } catch (error) {
    if (!(error instanceof Superseded)) throw error;
    yield* sleep(RETRY_MS);
  }
}

class Run {
  readonly #node: NodeContext;
  readonly #name: string;
  readonly #onKeys: (keys: number) => void;
  /** As of this keeper's last step. */
  #handover: Handover;

  constructor(node: NodeContext, handover: Handover, onKeys: (keys: number) => void) {
    this.#onKeys = onKeys;
    this.#node = node;
    this.#name = handover.name;
    this.#handover = handover;
  }

  *run(): BackgroundTask {
    const { phase } = this.#handover;
    try {
      if (phase === "settling") yield* this.#settle();
      else if (phase === "purging") yield* this.#purge();
      else if (phase === "dropping") yield* this.#drop();
      else if (phase === "taking") yield* this.#takeOver();
      else yield* this.#create();
    } catch (error) {
      if (!(error instanceof Stalled)) throw error;
      const mustEnd = phase === "settling" || phase === "purging";
      if (mustEnd || error.restarts) return yield* sleep(RETRY_MS);
      const what =
        phase === "taking"
          ? `Not all hidden keys of "${this.#name}" were taken over`
          : `The keyspace "${this.#name}" was not created, and nothing has changed`;
      yield* this.#step({
        to: "settle",
        outcome: { ok: false, code: error.code, message: `${what}: ${error.message}` },
      });
    }
  }

  get #sources(): readonly GroupId[] {
    return this.#node.table().keyspace(DEFAULT_KEYSPACE)!.groups;
  }

  *#step(transition: Transition): BackgroundTask<number> {
    const command = {
      type: "handover-step",
      name: this.#name,
      step: this.#handover.step,
      ...transition,
    } as const;
    const result = yield* awaited<CatalogResult>((_, done) => this.#node.change(command, done));
    if (!result.ok) throw new Superseded();
    return Number(result.detail);
  }

  /** Takes a step after which this run goes on, with a catalog that shows it. */
  *#enter(transition: Transition): BackgroundTask {
    const step = yield* this.#step(transition);
    const handover = handoverOf(this.#node.table().catalog, this.#name);
    if (handover?.step !== step || handover.phase === "settling") throw new Superseded();
    this.#handover = handover;
  }

  *#beginAttempt(): BackgroundTask {
    if (this.#handover.attempts >= MAX_ATTEMPTS)
      throw new Stalled("no-leader", `copying was interrupted ${MAX_ATTEMPTS} times.`);
    yield* this.#enter({ to: "attempt" });
  }

  /** Sends the catalog's prefix states to all shards of `default`. */
  *#assign(): BackgroundTask<readonly Standing[]> {
    const { catalog } = this.#node.table();
    if (handoverOf(catalog, this.#name)?.step !== this.#handover.step) throw new Superseded();
    const words = [catalog.version, this.#name, ...[...prefixStates(catalog)].flat()];
    if (catalog.defaultFloor !== undefined) words.push(catalog.defaultFloor);
    const questions = this.#sources.map((group) => question(group, ".prefix-assign", words));
    return (yield* askAll<Standing>(this.#node, questions)).map(({ reply }) => reply);
  }

  /** Repeats the assignment until the keys with this prefix no longer change. */
  *#stopWrites(): BackgroundTask<Found> {
    const deadline = this.#node.clock.now() + STALL_LIMIT_MS;
    for (; this.#node.clock.now() < deadline; yield* sleep(HELD_POLL_MS)) {
      const standings = yield* this.#assign();
      const highest = (at: number): number => Math.max(...standings.map((standing) => standing[at]!));
      if (highest(0) === 1) continue;
      return {
        hasRecords: highest(1) === 1,
        hasRemoved: highest(2) === 1,
        version: highest(3),
        time: highest(4),
        rememberedUntil: highest(5),
      };
    }
    throw new Stalled("contended", "a transaction that has not ended holds one of its keys (kvorum doctor).");
  }

  *#create(): BackgroundTask {
    const { phase, spec } = this.#handover;
    const { ordered, perKey = false } = promisesOf(spec!.replication);
    if (phase === "closing") {
      yield* announce(this.#node, this.#handover.step);
      const found = yield* this.#stopWrites();
      if (found.hasRecords) yield* this.#checkFit();
      if (found.hasRecords) yield* this.#checkSize();
      if (!found.hasRecords || isExternal(spec!.replication)) {
        // A lock that is free now has given out fencing tokens, above which the next ones must be. After a leap,
        // as in a restore, it may have done so in another history.
        const hasPast = found.hasRemoved || found.version >= HISTORY_LEAP;
        yield* this.#step({ to: "create", floor: (ordered || perKey) && hasPast ? found.version + 1 : 0 });
        return;
      }
    }
    yield* this.#beginAttempt();
    const keyspace = this.#shadow;
    this.#checkTolerance(keyspace, false);
    const { version: floor } = yield* this.#stopWrites();
    const target = new Target(this.#node, { keyspace, step: this.#handover.step, isNew: true, floor });
    let keys = 0;
    const unfit = new KeyCount();
    const onKeys = this.#onKeys;
    yield* eachPage(this.#node, this.#sources, this.#name, function* (page) {
      const stored = yield* target.store(page);
      keys += stored.taken.length;
      unfit.add(stored.unfit);
      onKeys(keys + unfit.count);
    });
    this.#refuse(unfit, keys + unfit.count);
    yield* target.awaitReplication();
    yield* this.#tidy(target);
    this.#checkTolerance(keyspace, true);

    yield* this.#enter({ to: "release" });
    const released = yield* this.#stopWrites();
    const { rememberedUntil } = released;
    const indexes = ordered ? yield* this.#adopt(keyspace, released) : keyspace.groups.map(() => 0);
    const takenOver = indexes.map((index): TakenOver => ({ index, rememberedUntil }));
    // Without a log there is no adoption, which would also cover the keys that `default` has deleted.
    const raised = perKey && dropsSafely(this.#node.table().catalog) && { floor: released.version + 1 };
    yield* this.#step({ to: "switch", keys, takenOver, ...raised });
  }

  /** The keyspace as it will be. */
  get #shadow(): CatalogKeyspace {
    return { ...this.#handover.spec!, groups: this.#node.table().keyspace(shadowOf(this.#name))!.groups };
  }

  /** `restarts`: a node has died since the shards were placed, so another attempt may find better ones. */
  #checkTolerance({ groups }: CatalogKeyspace, restarts: boolean): void {
    const { table, isUp } = this.#node;
    // Complete shards are as tolerant as their owner has chosen.
    for (const target of groups.filter((id) => table().group(id)?.replicas.every(isUp) === false))
      for (const source of this.#sources) {
        const problem = whyLessTolerant(table().catalog, source, target, isUp);
        if (problem !== null) throw new Stalled("no-leader", `${problem}.`, restarts);
      }
  }

  /** Refuses before anything is copied, as far as the headers tell. */
  *#checkFit(): BackgroundTask {
    const spec = this.#handover.spec!;
    if (promisesOf(spec.replication).ordered && spec.limits.maxKeyBytes >= DEFAULT_LIMITS.maxKeyBytes) return;
    let keys = 0;
    const unfit = new KeyCount();
    yield* eachPage(this.#node, this.#sources, this.#name, (page) => {
      keys += page.keys.length;
      unfit.add(page.keys.flatMap((key) => whyUnfit(spec, key) ?? []));
    });
    // What was written to etcd would stay there if the creation failed, and nothing could fence a late write.
    if (isExternal(spec.replication) && keys > 0)
      throw new Stalled(
        "contradiction",
        `${DEFAULT_KEYSPACE} has ${keysText(keys)} with this prefix, ` +
          `which cannot move to ${spec.replication} in one step. Export and delete them first.`,
      );
    this.#refuse(unfit, keys);
  }

  /** Refuses a size limit that would evict keys as they arrive, or leave no room for a write. */
  *#checkSize(): BackgroundTask {
    const { maxBytes = 0 } = this.#handover.spec!.limits;
    if (maxBytes === 0) return;
    let bytes = 0;
    yield* eachPage(this.#node, this.#sources, this.#name, (page) =>
      eachBatch(this.#node, page, (pieces) => {
        for (const piece of pieces) bytes += sizeOfPiece(piece);
      }),
    );
    if (bytes > maxBytes)
      throw new Stalled(
        "too-large",
        `the keys that ${DEFAULT_KEYSPACE} has with this prefix take ${plural(bytes, "byte")}, more than its ` +
          `size limit of ${maxBytes}. Create it with a higher limit, which you can lower afterwards.`,
      );
  }

  #refuse(unfit: KeyCount, keys: number): void {
    if (unfit.count === 0) return;
    const { replication } = this.#handover.spec!;
    throw new Stalled(
      "contradiction",
      `${DEFAULT_KEYSPACE} has ${keysText(keys)} with this prefix, and this ${replication} keyspace ` +
        `cannot hold ${unfit.count} of them (${unfit.examples}). Choose otherwise, or rename or delete them.`,
    );
  }

  /** Returns for each shard the index of the entry that ends its imports. */
  *#adopt(
    { groups }: CatalogKeyspace,
    { version, time }: Pick<Found, "version" | "time">,
  ): BackgroundTask<number[]> {
    const questions = groups.map((group) =>
      question(group, ".prefix-adopt", [this.#handover.step, version, time]),
    );
    return (yield* askAll(this.#node, questions)).map(({ seen }) => indexOf(seen ?? 0));
  }

  *#tidy({ staged }: Target): BackgroundTask {
    for (const group of staged)
      for (let left = 1; left > 0;)
        left = yield* askOne<number>(this.#node, question(group, ".restore-tidy", []));
  }

  *#purge(): BackgroundTask {
    yield* this.#assign();
    const table = this.#node.table();
    const targets = table
      .keyspace(this.#name)!
      .groups.map((group) => ({ group, index: table.group(group)!.takenOver?.index ?? 0 }));
    yield* awaitArrival(this.#sources, { catalog: this.#handover.step, targets });
    for (const group of this.#sources)
      for (let left = 1; left > 0;)
        left = yield* askOne<number>(this.#node, question(group, ".prefix-purge", [this.#name]));
    const { keys = 0 } = this.#handover;
    const note = keys === 0 ? "" : `; it has taken over ${keysText(keys)} from ${DEFAULT_KEYSPACE}`;
    yield* this.#step({ to: "settle", outcome: { ok: true, note } });
  }

  *#settle(): BackgroundTask {
    yield* this.#assign();
    yield* this.#step({ to: "end" });
  }

  *#drop(): BackgroundTask {
    const node = this.#node;
    const keyspace = node.table().keyspace(this.#name)!;
    const { ordered, perKey = false } = promisesOf(keyspace.replication);
    const isSafe = dropsSafely(node.table().catalog);
    let note = "";
    let hidden = 0;
    try {
      yield* eachPage(node, this.#sources, this.#name, ({ keys }) => void (hidden += keys.length), OPTIONAL);
    } catch (error) {
      // The count only informs, and the prefix stays closed until `default` is back.
      if (!(error instanceof Stalled)) throw error;
    }
    if (hidden > 0) note += `; ${DEFAULT_KEYSPACE} shows ${keysText(hidden)} again that it hid`;
    const words = [this.#handover.step, this.#name, this.#name, isSafe ? "dropped" : "closed"];
    const sealed = ordered ? keyspace.groups : [];
    let reached: number | undefined;
    try {
      const answers = yield* askAll<Standing>(
        node,
        sealed.map((group) => question(group, ".prefix-assign", words)),
        OPTIONAL,
      );
      if (!perKey) reached = Math.max(0, ...answers.map(({ reply: [, , , version] }) => version));
    } catch (error) {
      // A keyspace whose replicas are lost has to be droppable.
      if (!(error instanceof Stalled)) throw error;
      note +=
        "; some of its shards could not be told: if their replicas are cut off, they serve until they are back";
    }
    const why = isSafe && this.#handover.force !== true ? yield* whyStillDeciding(node, keyspace) : null;
    if (why !== null) {
      node.logger.warn({ keyspace: this.#name, problem: why }, "a drop waits for a shard, or for --force");
      return yield* sleep(RETRY_MS);
    }
    yield* this.#step({ to: "drop", note, reached });
  }

  *#takeOver(): BackgroundTask {
    const node = this.#node;
    yield* this.#beginAttempt();
    const { step, attempts } = this.#handover;
    const keyspace = node.table().keyspace(this.#name)!;
    const { ordered } = promisesOf(keyspace.replication);
    // Where collections are copied by several commands, an earlier attempt may have left half of one.
    const discards = this.#handover.discard === true && (ordered || attempts === 1);
    const { version } = yield* this.#stopWrites();
    const target = new Target(node, { keyspace, step, isNew: false, floor: version });
    const [inBoth, unfit] = [new KeyCount(), new KeyCount()];
    let taken = 0;
    const onKeys = this.#onKeys;
    yield* eachPage(node, this.#sources, this.#name, function* (page: Page) {
      const stored = yield* target.store(page);
      yield* target.awaitReplication();
      const done = discards ? [...stored.taken, ...stored.inBoth] : stored.taken;
      if (done.length > 0) yield* askOne(node, question(page.source, ".prefix-remove", done));
      taken += stored.taken.length;
      inBoth.add(stored.inBoth.map(textOfKey));
      unfit.add(stored.unfit);
      onKeys(taken + inBoth.count + unfit.count);
    });
    yield* this.#tidy(target);
    if (ordered) yield* this.#adopt(keyspace, { version, time: 0 });

    const notes = [` has taken over ${keysText(taken)} from ${DEFAULT_KEYSPACE}`];
    if (inBoth.count > 0)
      notes.push(
        `it has ${keysText(inBoth.count)} of the same name (${inBoth.examples}), ` +
          (discards
            ? "whose hidden values are deleted"
            : "whose hidden values stay: rename or delete its own and run this again, or add --discard"),
      );
    if (unfit.count > 0) notes.push(`it cannot hold ${keysText(unfit.count)} (${unfit.examples})`);
    const note = notes.join("; ");
    const isComplete = unfit.count === 0 && (discards || inBoth.count === 0);
    const outcome = isComplete
      ? ({ ok: true, note } as const)
      : ({
          ok: false,
          code: "contradiction",
          message: `Some keys are still hidden: ${this.#name}${note}.`,
        } as const);
    yield* this.#step({ to: "settle", outcome });
  }
}
