/** Reads a backup before a restore writes anything, to find what its selections have. */
import { isSharedKey, isSideKey, namesOfOwner, prefixIn } from "../../api/objects/keys.ts";
import { SERVERS_KEY } from "../../api/objects/served.ts";
import { compileGlob } from "../../data/engine/arguments/glob.ts";
import { type Piece, sizeOfPiece } from "../../data/engine/keys/backup-pieces.ts";
import { typeName } from "../../data/engine/records/header.ts";
import { type KeySelection, selectorOf } from "../../data/shard/backup/selection.ts";
import { decodeChunk } from "./chunks.ts";
import { DiskEstimate } from "./disk-estimate.ts";
import { BackupError } from "./errors.ts";
import type { SavedKeyspace } from "./repository/manifest.ts";
import type { Repository } from "./repository/repository.ts";
import { isOfDeletedObject } from "./schedules.ts";

export interface KeySurvey {
  keys: number;
  /** False if the keys are only what deleted objects have left behind. */
  hasData: boolean;
  /** The longest key. */
  longest: string;
  /** The estimated bytes on disk of the keys from each shard. */
  readonly sizes: number[];
  /** The hashes of the chunks that have the keys. */
  readonly chunks: Set<string>;
}

/**
 * Decodes each chunk of the keyspace once, and passes the selected pieces to `visit`. `isData`: the piece completes an
 * object that exists, or an ordinary key. No key may be in two selections.
 */
export async function surveyKeys(
  repository: Pick<Repository, "getAll">,
  { shards }: SavedKeyspace,
  selections: readonly KeySelection[],
  signal: AbortSignal,
  visit: (piece: Piece, isData: boolean) => void,
): Promise<KeySurvey[]> {
  const selectors = selections.map(selectorOf);
  const surveys = selections.map((): KeySurvey => ({
    keys: 0,
    hasData: false,
    longest: "",
    sizes: [],
    chunks: new Set(),
  }));
  const reserved = new ReservedNames(selections.flatMap(({ match = [] }) => match));
  for (const hashes of shards) {
    const estimates = new Map<KeySurvey, DiskEstimate>();
    let index = 0;
    let deleted: string | null = null;
    for await (const chunk of repository.getAll(hashes)) {
      signal.throwIfAborted();
      for (const piece of decodeChunk(chunk)) {
        reserved.add(piece);
        const survey = surveys[selectors.findIndex((selects) => selects(piece.key))];
        if (survey === undefined) continue;
        const { key } = piece;
        if (isOfDeletedObject(piece)) deleted = key;
        const isData =
          piece.header !== null && key !== deleted && !isSideKey(key.slice(prefixIn(key).length));
        visit(piece, isData);
        survey.hasData ||= isData;
        survey.chunks.add(hashes[index]!);
        if (piece.header !== null) survey.keys++;
        if (key.length > survey.longest.length) survey.longest = key;
        if (!estimates.has(survey)) estimates.set(survey, new DiskEstimate());
        const values = piece.elements.map(({ value }) => value);
        estimates
          .get(survey)!
          .add(sizeOfPiece(piece), piece.header === null ? values : [...values, piece.header]);
      }
      index++;
    }
    for (const survey of surveys) survey.sizes.push(estimates.get(survey)?.bytes ?? 0);
  }
  reserved.check();
  return surveys;
}

/** Wildcards skip the keys that objects share. In a keyspace without objects, such a key is the user's own. */
class ReservedNames {
  readonly #patterns: readonly string[];
  readonly #skipped = new Set<string>();
  #hasObjects = false;

  constructor(patterns: readonly string[]) {
    this.#patterns = patterns;
  }

  add({ key, header }: Piece): void {
    const patterns = this.#patterns;
    if (this.#hasObjects || patterns.length === 0) return;
    const inner = key.slice(prefixIn(key).length);
    const isOfServers = inner === SERVERS_KEY && !!header?.length && typeName(header) === "directory";
    this.#hasObjects = isOfServers || namesOfOwner(key).length > 0;
    if (isSharedKey(inner) && !patterns.includes(key) && patterns.some((each) => compileGlob(each)(key)))
      this.#skipped.add(key);
  }

  check(): void {
    const keys = [...this.#skipped];
    if (this.#hasObjects || keys.length === 0) return;
    throw new BackupError(
      `wildcards do not select ${keys.join(", ")}, since objects share keys of such names; nothing was changed`,
      `Add ${keys.map((key) => `--match ${key}`).join(" ")}, or use a narrower pattern.`,
    );
  }
}
