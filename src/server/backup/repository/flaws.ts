/**
 * Why a backup is known not to be whole. Such a backup takes no other one's place
 * when old ones are pruned, `list` and `verify` show it, and a restore uses it only if it is named (SPEC.md, BK27).
 */
import type { Manifest, Spec } from "./manifest.ts";

/** The notes are stored in manifests and logs, where they are recognized by their words. */
export type NoteOf = (keyspace: string) => string;

export const halfRestoredNote: NoteOf = (keyspace) => `${keyspace} was being restored, and may lack keys`;

/** The same for a restore that was certain to have keys missing. A merge into keys that are in use is not. */
export const incompleteNote: NoteOf = (keyspace) =>
  `${keyspace} had only a part of the keys that were being restored`;

/** Notes as people read them. The stored words are the same for a deletion of objects as for a restore. */
export const notesText = (...notes: readonly string[]): string =>
  notes
    .join("; ")
    .replaceAll("was being restored", "had an unfinished restore or deletion")
    .replaceAll("were being restored", "were being restored or deleted");

export const damageNote: NoteOf = (keyspace) => `${keyspace} had keys that were closed as damaged`;

/** What was found out after a backup was stored. Each is an empty file `ID.MARK` beside the backups. */
const MARKS = {
  failed: "it has failed a test",
  torn: "it had damaged files when it was last verified",
  /** No flaw: it ends the doubt that an earlier backup's failed test has raised. */
  passed: null,
} as const;
export type Mark = keyof typeof MARKS;
export const ALL_MARKS = Object.keys(MARKS) as readonly Mark[];

/** A cut or a manifest. */
interface Noted {
  readonly keyspaces: readonly { readonly spec: Spec }[];
  readonly notes: readonly string[];
}

/** The notes of these kinds that concern its keyspaces. */
export const notesAmong = ({ keyspaces, notes }: Noted, kinds: readonly NoteOf[]): string[] =>
  keyspaces
    .flatMap(({ spec }) => kinds.map((noteOf) => noteOf(spec.name)))
    .filter((note) => notes.includes(note));

export const flawsOf = (manifest: Manifest, marks: readonly Mark[]): string[] => [
  ...notesAmong(manifest, [incompleteNote, damageNote]),
  ...marks.flatMap((mark) => MARKS[mark] ?? []),
];

/** One cluster and set of keyspaces. */
export const seriesOf = ({ cluster, whole, keyspaces }: Manifest): string =>
  [cluster, ...(whole ? [] : keyspaces.map(({ spec }) => spec.name).sort())].join(" ");

/**
 * Damage stays in a cluster until it is repaired. So once a backup has failed a test, the later ones of its series
 * are in doubt until one passes. Returns a function that tells so, and must get the backups from the oldest on.
 */
export function trackDoubt(): (manifest: Manifest, marks: readonly Mark[]) => boolean {
  const failing = new Set<string>();
  return (manifest, marks) => {
    const series = seriesOf(manifest);
    if (marks.includes("failed")) failing.add(series);
    else if (marks.includes("passed")) failing.delete(series);
    return failing.has(series);
  };
}
