/**
 * LevelDB's list of its files: `CURRENT` names a `MANIFEST-000004`, whose records are changes to the list.
 */
import { CodecError } from "../../../core/bytes.ts";
import { LevelReader } from "./reader.ts";

export interface Version {
  /** Sizes of the live tables, by number. */
  readonly tables: ReadonlyMap<number, number>;
  /** Logs from this one on hold what is in no table yet; 0 in a new store. */
  readonly firstLog: number;
  /** Writes are numbered; those after this one are in logs only. */
  readonly lastSequence: number;
}

const TAG = {
  comparator: 1,
  logNumber: 2,
  nextFile: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedFile: 6,
  newFile: 7,
  previousLog: 9,
} as const;

/** Throws `CodecError` for a change that it does not know. */
export function versionOf(changes: readonly Uint8Array[]): Version {
  const tables = new Map<number, number>();
  let firstLog = 0;
  let lastSequence = 0;
  for (const change of changes) {
    const reader = new LevelReader(change);
    const added: [number, number][] = [];
    while (reader.remaining > 0) {
      const tag = reader.varint();
      switch (tag) {
        case TAG.comparator:
          reader.slice();
          break;
        case TAG.logNumber:
          firstLog = reader.varint();
          break;
        case TAG.lastSequence:
          lastSequence = reader.varint();
          break;
        case TAG.nextFile:
        case TAG.previousLog:
          reader.varint();
          break;
        case TAG.compactPointer:
          reader.varint();
          reader.slice();
          break;
        case TAG.deletedFile:
          reader.varint();
          tables.delete(reader.varint());
          break;
        case TAG.newFile: {
          reader.varint();
          added.push([reader.varint(), reader.varint()]);
          reader.slice();
          reader.slice();
          break;
        }
        default:
          throw new CodecError(`an unknown tag ${tag}`);
      }
    }
    // A table that only moves to another level is deleted and added in one change.
    for (const [number, size] of added) tables.set(number, size);
  }
  return { tables, firstLog, lastSequence };
}

/** The number in a file's name, or null for another kind of file. */
export function fileNumber(name: string, kind: "table" | "log" | "manifest"): number | null {
  const pattern = { table: /^(\d+)\.(?:ldb|sst)$/, log: /^(\d+)\.log$/, manifest: /^MANIFEST-(\d+)$/ }[kind];
  const match = pattern.exec(name);
  return match === null ? null : Number(match[1]);
}
