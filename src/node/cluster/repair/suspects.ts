/** Finds, in the replicas' snapshots, the keys and other records that differ or are damaged. */
import { isElementSpace } from "../../../data/engine/records/header.ts";
import type { BackgroundTask } from "../../moving/ranges/background-task.ts";
import { NOTE_SPACE } from "../../replicas/refusals.ts";
import { MAX_SUSPECTS, type SelfCheck } from "./messages.ts";
import { areEqual, type Participants } from "./participants.ts";
import { keyOf, type Path, splitPath } from "./records.ts";

/** Records that are repaired together. */
export class Suspect {
  /** Null for records that belong to no key, such as sessions. */
  readonly key: string | null;
  readonly paths: Path[] = [];
  /** Elements that have no header. */
  readonly spaces: string[] = [];
  differs = false;
  /** Some replica has its elements under another key. */
  isShared = false;
  /** The replicas on which it contradicts itself. */
  readonly damagedAt = new Set<number>();
  hasBrokenTree = false;
  /** As in `Collection`. */
  renamedAfter: number | null = null;

  constructor(key: string | null) {
    this.key = key;
  }
}

interface Suspects {
  readonly suspects: readonly Suspect[];
  readonly isComplete: boolean;
  /** More records differ than are listed. Otherwise an incomplete list has only left collections uncounted. */
  readonly differInMore: boolean;
}

export function* findSuspects(
  participants: Participants,
  checks: readonly SelfCheck[],
  digestsDiffer: boolean,
): BackgroundTask<Suspects> {
  const suspects = new Map<string | number, Suspect>();
  const suspectOf = (key: string | null, differs: boolean): Suspect => {
    const id = key ?? suspects.size;
    const suspect = suspects.get(id) ?? new Suspect(key);
    suspect.differs ||= differs;
    suspects.set(id, suspect);
    return suspect;
  };
  /** The keys of the element spaces that differ. */
  const owners = new Map<string, Set<Suspect>>();
  let isComplete = true;
  if (digestsDiffer)
    isComplete = yield* participants.walk("snapshot", (path, hashes) => {
      if (areEqual(hashes)) return true;
      const [space, id] = splitPath(path);
      if (space === NOTE_SPACE) return true;
      if (isElementSpace(space)) owners.set(space, new Set());
      else suspectOf(keyOf(space, id, checks[0]!.epoch), true).paths.push(path);
      return suspects.size + owners.size < MAX_SUSPECTS;
    });
  const differInMore = !isComplete;
  if (owners.size > 0 || checks.some(({ isBalanced }) => !isBalanced))
    for (const [at, answer] of (yield* participants.ask("collections", () => [...owners.keys()])).entries()) {
      isComplete &&= answer.isComplete;
      for (const { key, space, renamedAfter, isDamaged, hasBrokenTree } of answer.found) {
        const suspect = suspectOf(key, owners.has(space));
        suspect.renamedAfter ??= renamedAfter;
        suspect.hasBrokenTree ||= hasBrokenTree;
        if (isDamaged) suspect.damagedAt.add(at);
        owners.get(space)?.add(suspect);
      }
    }
  for (const [space, keys] of owners) {
    if (keys.size === 0) suspectOf(null, true).spaces.push(space);
    for (const suspect of keys) suspect.isShared ||= keys.size > 1;
  }
  return { suspects: [...suspects.values()], isComplete, differInMore };
}
