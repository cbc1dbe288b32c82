/**
 * A backup follows the cluster while transactions add ids to sets of several keyspaces. After the run, each of its
 * moments is restored, and judged as a reading of all sets at the time at which it was taken.
 */
import { set } from "../../../client/keyspaces/declare.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { SetReply } from "../../../core/reply.ts";
import { Incarnation } from "../../application/incarnation.ts";
import { checkAppends, mayBeLost, overlaps } from "../../checkers/features/resets.ts";
import { ACCEPTED, refusedFor, type Verdict, worst } from "../../checkers/verdict.ts";
import type { Operation } from "../../history/event.ts";
import { below } from "../../workloads/objects/journal.ts";
import { commandCall, textOf } from "../../operations/workload.ts";
import { send } from "../raw-client.ts";
import { KEYSPACES, RAW, type SwarmContext, until } from "../scene.ts";
import type { Feature, Team } from "../team.ts";

export interface RestoredKeyspace {
  /** Its state is from within this period. */
  readonly from: Millis;
  readonly until: Millis;
  readonly isHalfRestored: boolean;
  readonly keys: readonly (readonly [key: string, elements: readonly string[]])[];
}

export interface RestoredMoment extends Pick<RestoredKeyspace, "from" | "until"> {
  /** Those that existed. Null: the restore leaves it out, and says so. */
  readonly keyspaces: ReadonlyMap<string, RestoredKeyspace | null>;
}

/** One backup and its log. That code is the server's, which the simulator may not import. */
export interface FollowedBackup {
  readonly ended: Promise<Error | null>;
  /** When the last moment that has all keyspaces was taken. */
  readonly lagsSince: Millis;
  begin(): Promise<void>;
  stop(): Promise<Error | null>;
  restoreAll(): Promise<RestoredMoment[]>;
}

export type NewBackup = (scene: SwarmContext) => FollowedBackup;

const NAMES = [...KEYSPACES, "default"] as const;
const SETS = ["set0", "set1", "set2", "set3"];
const rawKeysOf = (key: string): string[] => [`${RAW}${key}`, `raw/${key}`];
/** As the history names them. */
const KEYS = SETS.flatMap((key) => [...NAMES.map((name) => `${name}:${key}`), ...rawKeysOf(key)]);
const anySet = (): string => SETS[below(SETS.length)]!;

export const following =
  (newBackup: NewBackup): Feature =>
  (team, scene) => {
    write(team, scene);
    const backups: FollowedBackup[] = [];
    let hasEnded = false;
    new Incarnation(scene.application, "backup", 0, "The backup").start(async () => {
      await follow(scene, newBackup, backups);
      hasEnded = true;
    });
    team.spawn({}, () => until(() => hasEnded));
    const moments: RestoredMoment[] = [];
    scene.afterwards.push(async () => {
      for (const backup of backups) moments.push(...(await backup.restoreAll()));
    });
    return (operations) => checkMoments(moments, operations, scene);
  };

/** What the operator has done to the keyspaces. */
type Actions = Pick<SwarmContext, "resets" | "resetsOf" | "absences" | "has">;

export function checkMoments(
  moments: readonly RestoredMoment[],
  operations: readonly Operation[],
  scene: Actions,
): Verdict[] {
  const appends = operations.filter(({ f }) => f === "append");
  const readings = moments.map((moment) => readingsOf(moment));
  return [
    checkAppends([...operations, ...readings.flat()], scene.resets),
    ...readings.map((each) => checkOneInstant(each, appends, scene)),
    ...moments.map((each) => checkKeyspaces(each, scene)),
  ];
}

function write(team: Team, scene: SwarmContext): void {
  const keyspaces = { a: set<number>(), b: set<number>(), default: set<number>() };
  team.work(keyspaces, async (db, one) => {
    const other = NAMES[below(NAMES.length)]!;
    const [first, second] = [anySet(), anySet()];
    const keys = new Set([`${one}:${first}`, `${other}:${second}`]);
    await team.call("append", [...keys].join(" "), (id) =>
      db.transaction(async (tx) => {
        tx[one].add(first, id);
        tx[other].add(second, id);
      }),
    );
    await team.call("audit", `${one}:${first}`, () => db[one].all(first));
  });
  team.workRaw(async () => {
    const keys = rawKeysOf(anySet());
    await team.call("append", keys.join(" "), async (id) => {
      await send(scene, ...keys.map((key) => commandCall("sadd", key, String(id))));
    });
    await team.call("audit", keys[0]!, async () => {
      const { members } = (await send(scene, commandCall("smembers", keys[0]!))) as SetReply;
      return members.map((each) => Number(textOf(each)));
    });
  });
}

/** Resolves once a moment of the calm cluster has all keyspaces. Only a recovery needs a new backup. */
async function follow(scene: SwarmContext, newBackup: NewBackup, backups: FollowedBackup[]): Promise<void> {
  for (;;) {
    const [backup, cluster] = [newBackup(scene), scene.cluster.retired.length];
    await backup.begin();
    backups.push(backup);
    let hasEnded = false;
    void backup.ended.then(() => (hasEnded = true));
    const isDone = (): boolean => backup.lagsSince > scene.calmFrom;
    await until(() => hasEnded || isDone());
    const error = await backup.stop();
    if (error !== null && scene.cluster.retired.length === cluster) throw error;
    if (isDone()) return;
  }
}

/** The keyspace that had the key at that moment, and the key's name there. */
function placeOf(key: string, { keyspaces }: RestoredMoment): readonly [keyspace: string, key: string] {
  const [name = "", rest = ""] = key.split(":");
  if (name === "default") return [name, rest];
  return rest === "" || (key.startsWith(RAW) && !keyspaces.has(name)) ? ["default", key] : [name, key];
}

const auditOf = (
  key: string,
  { from, until }: Pick<RestoredKeyspace, "from" | "until">,
  ids: number[] = [],
) =>
  ({
    process: "backup",
    session: "backup",
    f: "audit",
    key,
    input: null,
    output: ids,
    invoked: from,
    completed: until,
    outcome: "ok",
    call: 0,
    return: 0,
  }) satisfies Operation;

/** A key that is in two shards counts twice. */
const readingsOf = (moment: RestoredMoment): Operation[] =>
  KEYS.flatMap((key) => {
    const [name, stored] = placeOf(key, moment);
    const keyspace = moment.keyspaces.get(name);
    if (!keyspace || keyspace.isHalfRestored) return [];
    const ids = keyspace.keys.flatMap(([each, elements]) => (each === stored ? elements.map(Number) : []));
    // The key's own keyspace is absent as of the moment, so its drop counts even if `default` is as of an earlier one.
    const last = name === "default" && key.startsWith(RAW) ? moment : keyspace;
    return auditOf(key, { from: keyspace.from, until: last.until }, ids);
  });

/** The keys of one moment have no write from after it, and no part of a transaction, even if it lacks a keyspace. */
function checkOneInstant(
  readings: readonly Operation[],
  appends: readonly Operation[],
  scene: Actions,
): Verdict {
  const has = ({ output }: Operation, { input }: Operation): boolean =>
    (output as number[]).includes(input as number);
  for (const append of appends) {
    const parts = readings.filter(({ key }) => String(append.key).split(" ").includes(String(key)));
    const found = parts.find((each) => has(each, append));
    if (found === undefined) continue;
    if (append.invoked > found.completed) return refusedFor("a moment has a later write", [append, found]);
    const torn = parts.find((each) => {
      const keyspace = /^(\w+):/.exec(String(each.key))?.[1] ?? "default";
      const resets = scene.resetsOf(keyspace).filter(({ from }) => from <= each.completed);
      return !has(each, append) && !mayBeLost(resets, append);
    });
    if (torn !== undefined) return refusedFor("a moment has half a transaction", [append, found, torn]);
  }
  return ACCEPTED;
}

/** A moment knows each keyspace that existed, and has no stale copies of the keys that one has taken over. */
function checkKeyspaces(moment: RestoredMoment, scene: Actions): Verdict {
  const home = moment.keyspaces.get("default");
  return worst(
    KEYSPACES.map((name) => {
      const reading = auditOf(`${name}:*`, moment);
      const own = moment.keyspaces.get(name);
      if (own === undefined && !overlaps(scene.absences, reading))
        return refusedFor(`a moment does not know the keyspace ${name}`, [reading]);
      // A recovery purges nothing.
      const isTwice =
        own &&
        own.from === home?.from &&
        !scene.has("recover") &&
        home.keys.some(([key]) => key.startsWith(`${name}:`));
      return isTwice ? refusedFor(`a moment has keys of ${name} in default too`, [reading]) : ACCEPTED;
    }),
  );
}
