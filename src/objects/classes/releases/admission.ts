/** Refuses a build that would give stored data an initial value, before it has touched any object (SPEC.md, DP10). */
import { SERVES } from "../../../api/objects/published.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import { timelessContext } from "../../state/calls/call-context.ts";
import { construct } from "../../state/construct.ts";
import { refusal } from "../../state/errors.ts";
import type { Graph } from "../../state/graph.ts";
import { migrate } from "../../state/migration.ts";
import { inSlices } from "../../state/slices.ts";
import { mayReshape, stepsFor } from "../../state/steps.ts";
import type { Definition } from "../definition.ts";
import { type Declared, declaredIn } from "../outline.ts";
import { table } from "../table.ts";
import { type Layout, LayoutHistory } from "./layout.ts";
import { firstPublished } from "./pruning.ts";
import { buildEntryOf, type Keyspace, published } from "./published.ts";
import { isNamed } from "./release.ts";
import { resetAdvice } from "./stored-version.ts";

/** So many objects are read where they have to tell, and more while they speak against the build. */
const SAMPLE = 20;
/** After so many objects, the gaps between those that are read grow. Late names often belong to the newest ones. */
const READ_IN_A_ROW = 200;

export interface StoredObject {
  readonly version: number;
  readonly graph: Graph;
  readonly tables: readonly string[];
}

/** What the check needs of a keyspace. */
export interface Site extends Keyspace {
  readonly definition: Definition;
  /** The cluster's. */
  time(): number;
  /** The entries of each server that is up. */
  servers(): Promise<readonly (readonly string[])[]>;
  objects(): AsyncIterable<string>;
  /** Null if it is gone. */
  stored(name: string): Promise<StoredObject | null>;
}

/** Resolves to the build's layout, once that is recorded. Undefined if there is no instance to learn it from. */
export async function admit(site: Site): Promise<Layout | undefined> {
  const { release, version } = site.definition;
  if (site.definition.declared === null) {
    // One object's constructor may end the process, which must not keep a server from starting again.
    const all = await published(site);
    const entry = isNamed(release) ? buildEntryOf(release) : SERVES + release.id;
    if (firstPublished(all, entry) < Infinity) return new LayoutHistory(all).latestOf(version);
  }
  const declared = site.definition.declared ?? (await declaredByName(site));
  if (declared === undefined) return undefined;
  for (;;) {
    const history = new LayoutHistory(await published(site));
    const build = new Build(site, declared, history.reshapedUpTo(site.definition.version));
    if (history.endsWith(build.layout)) return build.layout;
    if (!history.has(build.layout))
      await build.check(history.before(build.layout.version, await site.servers()));
    // A reader or a full keyspace records nothing, and must start all the same. The next build then compares further back.
    const isDone = await history
      .append(site, build.layout, Math.floor(site.time()))
      .catch(unlessTransient(true));
    if (isDone) return build.layout;
  }
}

/** For failures that a repetition would meet again. */
const unlessTransient =
  <R>(result: R) =>
  (error: unknown): R => {
    if (isTransient(error)) throw error;
    return result;
  };

/** A constructor that needs the name of its object gets that of a stored one. Its load reports any error. */
async function declaredByName(site: Site): Promise<Declared | undefined> {
  const name = await firstObject(site);
  if (name === undefined) return undefined;
  return attempt(async () => declaredIn(construct(site.definition, timelessContext(name))));
}

const attempt = <R>(work: () => Promise<R>): Promise<R | undefined> =>
  work().catch(unlessTransient(undefined));

async function firstObject(site: Site): Promise<string | undefined> {
  for await (const name of site.objects()) return name;
  return undefined;
}

const without = (names: readonly string[], others: readonly string[]): string[] =>
  names.filter((name) => !others.includes(name));

interface Change {
  readonly dropped: readonly string[];
  readonly added: readonly string[];
}

const mayBeRename = ({ dropped, added }: Change): boolean => dropped.length > 0 && added.length > 0;

class Build {
  readonly layout: Required<Layout> & { reshaped: number };
  readonly #site: Site;
  readonly #declared: Declared;

  constructor(site: Site, declared: Declared, reshaped: number) {
    const { version, classes } = site.definition;
    const names = [...declared.fields, ...declared.unset, ...declared.tables].sort();
    this.layout = { version, names, classes: [...classes.names].sort(), reshaped };
    this.#site = site;
    this.#declared = declared;
  }

  async check(before: readonly Layout[]): Promise<void> {
    const found = before.length > 0 ? undefined : await this.#layoutOfObjects();
    const distinct = new Map((found ? [found] : before).map((each) => [JSON.stringify(each), each]));
    // Steps that lead to the versions before may have been deleted.
    const highest = Math.max(...before.map(({ version }) => version));
    for (const earlier of distinct.values()) {
      const problem =
        (await this.#lossAfter(earlier)) ??
        (earlier.version === highest ? this.#lackOfSteps(earlier) : undefined);
      if (problem === undefined || (await firstObject(this.#site)) === undefined) continue;
      const { definition, names } = this.#site;
      const reset = resetAdvice();
      const doubt = found
        ? " Only stored objects tell this. If an earlier deploy has dropped them, keep them for one deploy."
        : "";
      const message = `${definition.name} cannot take over the objects of "${names.keyspace}". ${problem}${doubt}${reset}`;
      throw refusal(new KvorumError("bad-request", message));
    }
  }

  #changeFrom({ names }: Layout): Change {
    const own = this.layout.names;
    return { dropped: without(names, [...own, ...this.#declared.transient]), added: without(own, names) };
  }

  #lackOfSteps({ version: from }: Layout): string | undefined {
    const { version, migrations } = this.#site.definition;
    if (from === version || (migrations?.has(from + 1) ?? this.#declared.tablesHaveSteps)) return undefined;
    return (
      `It raises version from ${from} to ${version}, but has no step ${from + 1} in migrations. ` +
      `Give each version from 2 on a step, or null if it changes no field, as in migrations: { 2: null }.`
    );
  }

  async #lossAfter(earlier: Layout): Promise<string | undefined> {
    const { version, migrations } = this.#site.definition;
    const change = this.#changeFrom(earlier);
    if (mayReshape(migrations, earlier.version, version)) {
      const problem = await this.#trySteps(change);
      if (problem !== undefined) return problem;
    } else if (mayBeRename(change)) {
      const step = earlier.version < version ? version : version + 1;
      const raise = step > version ? `Set version: ${step}. ` : "";
      return `It drops ${describe(change, "which is stored, and adds")} ${raise}${stepFor(change, step)}`;
    }
    const [own, former = own] = [this.layout.classes, earlier.classes];
    const [dropped, added] = [without(former, own), without(own, former)];
    if (!mayBeRename({ dropped, added })) return undefined;
    return (
      `Its option classes drops ${dropped.join(", ")} and adds ${added.join(", ")}, so stored instances would lose their methods. ` +
      `Keep the old name too, as in classes: { ${dropped[0]}: ${added[0]}, ${added[0]} }, or drop it in a later deploy.`
    );
  }

  /** Tries the steps on stored objects, and says what they lose. A step that throws fails the load instead. */
  async #trySteps({ dropped, added }: Change): Promise<string | undefined> {
    const { definition, caller } = this.#site;
    let count = 0;
    for await (const [name, stored] of this.#sample()) {
      if (stored && stored.version < definition.version) {
        const result = await attempt(async () => {
          const onReshaped = (): void => void (this.layout.reshaped = definition.version);
          const steps = stepsFor(name, definition.migrations, stored.version, definition.version, onReshaped);
          const tables = new Map(stored.tables.map((each) => [each, table()]));
          return inSlices(migrate(definition, name, stored.graph, steps, tables), () =>
            caller.driver.sleep(1),
          );
        });
        const given = result?.given ?? added;
        const left = {
          dropped: dropped.filter((each) => given.includes(each)),
          added: without(added, given),
        };
        if (mayBeRename(left))
          return `Its steps leave ${describe(left, "which it no longer has, and give no value to")} ${stepFor(left, definition.version)}`;
        const reset = without(stored.graph.fields, given).filter((each) =>
          this.#declared.fields.includes(each),
        );
        if (result !== undefined && reset.length > 0)
          return (
            `Its steps do not return ${reset.join(", ")}, which would start again from its initial value. ` +
            "Pass the other fields on, as in ({ old, ...others }) => ({ ...others, … }). To reset a field, return its new value."
          );
      }
      if (++count === SAMPLE) break;
    }
    return undefined;
  }

  /**
   * Stands in for the records after an import, or after Kvorum 1.4.0 with a replicated class. An object that has slept may
   * lack any field, so this has what any object of the highest version has.
   */
  async #layoutOfObjects(): Promise<Layout | undefined> {
    const { unset, tables: ownTables } = this.#declared;
    let [version, names, count, hasOtherTable] = [0, new Set<string>(), 0, false];
    let layout: Layout | undefined;
    for await (const [, stored] of this.#sample()) {
      if (stored && stored.version >= version && stored.version <= this.layout.version) {
        if (stored.version > version)
          [version, names, hasOtherTable] = [stored.version, new Set(unset), false];
        for (const name of this.#namesIn(stored)) names.add(name);
        hasOtherTable ||= without(stored.tables, ownTables).length > 0;
        layout = { version, names: [...names, ...(hasOtherTable ? [] : ownTables)] };
      }
      const change = layout && this.#changeFrom(layout);
      if (change?.added.length === 0 || (++count >= SAMPLE && !(change && mayBeRename(change)))) break;
    }
    return layout;
  }

  /** Some compilers make no field for `winner?: string`. Unless this one is seen to, the class may have any such field. */
  #namesIn({ graph, tables }: StoredObject): string[] {
    const stored = graph.root.slots().filter((_, at) => at % 2 === 0) as string[];
    return [...graph.fields, ...(this.#declared.unset.length > 0 ? stored : []), ...tables];
  }

  /** An object that cannot be read tells nothing, and its own load reports why. */
  async *#sample(): AsyncGenerator<readonly [name: string, StoredObject | null | undefined]> {
    const read = async (name: string) => [name, await attempt(() => this.#site.stored(name))] as const;
    let [count, next] = [0, 0];
    let skipped: string | undefined;
    for await (const name of this.#site.objects()) {
      skipped = count++ < next ? name : undefined;
      if (skipped !== undefined) continue;
      next = count + Math.floor(count / READ_IN_A_ROW);
      yield await read(name);
    }
    if (skipped !== undefined) yield await read(skipped);
  }
}

const describe = ({ dropped, added }: Change, between: string): string =>
  `${dropped.join(", ")}, ${between} ${added.join(", ")}, which would start from its initial value.`;

function stepFor({ dropped, added }: Change, version: number): string {
  const step = `${version}: ({ ${dropped.join(", ")}, ...others }) =>`;
  const pairs = added.slice(0, dropped.length).map((name, at) => `${name}: ${dropped[at]}`);
  return (
    `For a rename, carry the value over in migrations, as in { ${step} ({ ...others, ${pairs.join(", ")} }) }. ` +
    `If they are unrelated, write { ${step} others }, or keep ${dropped.join(", ")} in the class until a later deploy.`
  );
}
