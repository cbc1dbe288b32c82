/** Journals that are served in one keyspace, and replicated in the other. Messages go to both. */
import { table } from "../../../objects/classes/table.ts";
import type { Copy } from "../../../objects/replicated/copy.ts";
import { replicated } from "../../../objects/replicated/declare.ts";
import type { ReplicatedKeyspace } from "../../../objects/replicated/keyspace.ts";
import { servedContext } from "../../../objects/served/context.ts";
import { served } from "../../../objects/served/declare.ts";
import type { ServedKeyspace } from "../../../objects/served/keyspace.ts";
import { checkObjects } from "../../checkers/features/objects.ts";
import { keyspacesOf } from "../../checkers/features/resets.ts";
import { ACCEPTED, refusedFor, type Verdict } from "../../checkers/verdict.ts";
import type { Operation } from "../../history/event.ts";
import { below } from "../../workloads/objects/journal.ts";
import { throwUnlessOfKvorum } from "../../workloads/objects/served.ts";
import { ServedTable, Table } from "../../workloads/objects/table.ts";
import { compareRows, type Row, writeRows } from "../../workloads/objects/tables.ts";
import { KEYSPACES, type KeyspaceName, type SwarmContext, sleep } from "../scene.ts";
import type { Feature, Team } from "../team.ts";
import { useGateways } from "./visitors.ts";

const NAMES = ["x", "y"];
const REPORTING = { onError: throwUnlessOfKvorum } as const;
/** After the faults, messages arrive and timers ring within this time. */
const ECHO_LIMIT_MS = 40_000;

/** Repeats its list in a journal of each kind by messages, and in `rung` by timers. */
class Echoing extends ServedTable {
  rung: number[] = [];
  rows = table<Row>({ by: ["group"] });
  numbers = new Map<string, number>();

  /** Resolves to how its table differs from its map, which not even a restore may bring about. */
  shelve(): Promise<string | null> {
    writeRows(this, 1);
    return compareRows(this, 1, true);
  }

  appendAndEcho(id: number): number {
    const { db, name, send, timers } = servedContext();
    for (const keyspace of KEYSPACES) send(db[keyspace], `echo of ${name}`).append(id);
    timers.set(`${id}`, { after: below(2000), method: "ring", args: [id] });
    return this.append(id);
  }

  ring(id: number): void {
    this.rung.push(id);
  }

  rungAmong(ids: number[]): number[] {
    return ids.flatMap((id) => this.rung.filter((each) => each === id));
  }
}

/** Returns a list, and its echoes once they have caught up with it. */
async function echoesOf(
  journals: ServedKeyspace<Echoing>,
  copies: ReplicatedKeyspace<Table>,
  name: string,
): Promise<number[][]> {
  const list = await journals.get(name).call.list();
  const copy = await copies.open(`echo of ${name}`, REPORTING);
  for (const end = Date.now() + ECHO_LIMIT_MS; ; await sleep(500)) {
    const rung = await journals.get(name).call.rungAmong(list);
    const echoes = [await journals.get(copy.name).call.list(), [...(await copy.sync()).ids], rung];
    if (Date.now() > end || echoes.every(({ length }) => length >= list.length)) return [list, ...echoes];
  }
}

function checkEchoes(operation: Operation): Verdict {
  const [list, ...echoes] = operation.output as readonly (readonly number[])[];
  const isRight = echoes.every(
    (echo) => new Set(echo).size === echo.length && list!.every((id, at) => echo[at] === id),
  );
  return isRight
    ? ACCEPTED
    : refusedFor("objects: a message or a timer is lost, repeated or out of order", [operation]);
}

export const objects: Feature = (team, scene) => {
  const [one, other] = scene.cluster.random.fork("objects").shuffle(KEYSPACES);
  for (let i = 0; i < scene.options.clients; i++) {
    useServed(team, scene, one!, other!);
    useReplicated(team, other!);
  }
  const site = useGateways(team, scene, Echoing, [one!, other!]);
  return (operations) => {
    const undisturbed = operations.filter(
      (each) => each.f === "refused" || scene.resetsOf(keyspacesOf(each)[0]!).length === 0,
    );
    // Every caller ends with an audit, so the one that began last has all acknowledged calls.
    const finals = new Map(undisturbed.filter(({ f }) => f === "audit").map((each) => [each.key, each]));
    const judged = undisturbed.map((each) =>
      finals.get(each.key) === each ? { ...each, f: "final" } : each,
    );
    const echoes = operations.filter(({ f, outcome }) => f === "echoes" && outcome === "ok");
    const wrongRows = operations.find(
      ({ f, outcome, output }) => f === "rows" && outcome === "ok" && output !== null,
    );
    if (wrongRows !== undefined) return [refusedFor("objects: a table differs from its map", [wrongRows])];
    if (!team.hasEnded) return [site.verdict()];
    return [site.verdict(), checkObjects(judged, { keepsOrder: false }), ...echoes.map(checkEchoes)];
  };
};

function useServed(team: Team, scene: SwarmContext, name: KeyspaceName, other: KeyspaceName): void {
  const keyspaces = { [name]: served(Echoing), [other]: replicated(Table, { snapshotEvery: 12 }) };
  team.spawn(keyspaces, async (db) => {
    const [journals, copies] = [db[name] as ServedKeyspace<Echoing>, db[other] as ReplicatedKeyspace<Table>];
    const serve = async (): Promise<boolean> => Boolean(await journals.serve({ idle: 1000, ...REPORTING }));
    while ((await team.call("serve", `${name}:`, serve)) === null) await sleep(300);
    await team.repeat(async () => {
      for (const object of scene.isCalm ? NAMES : [NAMES[below(NAMES.length)]!]) {
        const { call } = journals.get(object);
        await team.call("append", `${name}:${object}`, (id) => call.appendAndEcho(id));
        await team.call("rows", `${name}:${object}`, () => call.shelve());
        await team.call("audit", `${name}:${object}`, () => call.list());
      }
    });
    if (scene.resets.length > 0) return;
    for (const object of NAMES)
      await team.call("echoes", `${name}:${object}`, () => echoesOf(journals, copies, object));
  });
}

function useReplicated(team: Team, name: KeyspaceName): void {
  const key = `${name}:z`;
  team.spawn({ [name]: replicated(Table, { snapshotEvery: 12 }) }, (db) => {
    let copy: Copy<Table> | null = null;
    return team.repeat(async () => {
      if (copy?.error !== null) {
        await copy?.close();
        copy = null;
        await team.call("open", key, async () => void (copy = await db[name]!.open("z", REPORTING)));
      }
      const open = copy;
      if (open === null) return;
      await team.call("append", key, (id) => open.call.append(id));
      if (open.error === null)
        await team.call("audit", key, () => open.sync().then(() => [...open.state.ids]));
    });
  });
}
