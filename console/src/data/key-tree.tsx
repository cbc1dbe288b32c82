/** Keys in folders, by their colons. A folder is read when it is opened, a page at a time. */
import { type KeyboardEvent, type ReactNode, useState } from "react";
import { call } from "../api/index.ts";
import { formatCount, plural } from "../ui/index.ts";
import { foundIn, KeyRow, NoKeys, onArrow } from "./key-row.tsx";
import { dataHref, useDataPlace } from "./place.ts";
import { ScanControl, useScan } from "./scan.tsx";
import { type Counts, PAGE_KEYS, searchInput, useCounts } from "./searching.ts";
import { binaryOf, type Bytes, fromBinary, inUrl, labelOf } from "./text/bytes.ts";
import { searchFor } from "./text/search.ts";

/** Each open folder costs a count, so the path to the open key expands automatically only to this depth. */
const MAX_UNFOLDED_DEPTH = 4;

interface LevelProps {
  readonly q: string;
  readonly counts: Counts;
  /** The length in bytes of the prefix that the parent folders already show. */
  readonly shown: number;
  readonly depth: number;
}

export function KeyTree({ counts }: Pick<LevelProps, "counts">): ReactNode {
  const { q } = useDataPlace();
  return (
    <ul className="data-keys data-tree" aria-label="Found keys" onKeyDown={onArrow}>
      <Level q={q} counts={counts} shown={0} depth={0} />
    </ul>
  );
}

function Level({ q, counts, shown, depth }: LevelProps): ReactNode {
  const place = { ...useDataPlace(), q };
  const [wanted, setWanted] = useState(PAGE_KEYS);
  const scan = useScan({
    key: ["keys", "tree", searchInput(place)],
    step: (cursor, signal) => call("GET /v1/keyspaces/{keyspace}/tree", searchInput(place, cursor), signal),
    isEnough: (steps) =>
      steps.reduce((sum, { folders, keys }) => sum + folders.length + keys.length, 0) >= wanted,
  });
  const rest = (name: Bytes): string => labelOf(fromBinary(binaryOf(name).slice(shown)));
  // Page by page, so that more entries appear below the ones in sight.
  const rows = scan.steps.flatMap((step) => [
    ...step.folders.map((folder) => ({ folder })),
    ...foundIn(step),
  ]);
  return (
    <>
      {rows.map((row, index) => {
        const isFirst = depth === 0 && index === 0;
        return "folder" in row ? (
          <Folder
            key={`/${inUrl(row.folder)}`}
            prefix={row.folder}
            label={rest(row.folder)}
            {...{ counts, depth, isFirst }}
          />
        ) : (
          <KeyRow key={inUrl(row.key)} found={row} label={rest(row.key)} isFirst={isFirst} />
        );
      })}
      {rows.length === 0 && scan.state === "done" && (
        <li>{depth === 0 ? <NoKeys /> : <p className="data-note muted">No keys are left here.</p>}</li>
      )}
      {scan.state !== "done" && (
        <li className="data-note">
          <ScanControl scan={scan} doing="searching" />
        </li>
      )}
      {scan.next !== null && (
        <li>
          <button
            type="button"
            className="data-row data-more"
            onClick={() => setWanted(rows.length + PAGE_KEYS)}
          >
            Show more{depth > 0 && <span className="sr-only"> in {q}</span>}
          </button>
        </li>
      )}
    </>
  );
}

interface FolderProps extends Pick<LevelProps, "counts" | "depth"> {
  readonly prefix: Bytes;
  readonly label: string;
  readonly isFirst: boolean;
}

function Folder({ prefix, label, counts, depth, isFirst }: FolderProps): ReactNode {
  const place = useDataPlace();
  const holdsOpenKey = place.key !== undefined && binaryOf(place.key).startsWith(binaryOf(prefix));
  const [isOpen, setOpen] = useState(holdsOpenKey && depth < MAX_UNFOLDED_DEPTH);
  const q = searchFor(prefix);
  const count = counts.groups.get(q);
  const onKeyDown = ({ key }: KeyboardEvent): void => {
    if (key === "ArrowRight" || key === "ArrowLeft") setOpen(key === "ArrowRight");
  };
  return (
    <li>
      <div className="data-folder">
        <button
          type="button"
          className="data-row folds"
          aria-expanded={isOpen}
          tabIndex={isFirst ? 0 : -1}
          onClick={() => setOpen(!isOpen)}
          onKeyDown={onKeyDown}
        >
          <code>{label}</code>{" "}
          <small>
            {count !== undefined &&
              (counts.unfinished === q ? `${formatCount(count)}+ keys` : plural(count, "key"))}
          </small>
        </button>
        <a
          href={dataHref({ ...place, q })}
          tabIndex={-1}
          aria-label={`Filter by ${q}`}
          title="Search, count or delete these keys"
        >
          Filter
        </a>
      </div>
      {isOpen && <Contents q={q} shown={binaryOf(prefix).length} depth={depth + 1} />}
    </li>
  );
}

function Contents(level: Omit<LevelProps, "counts">): ReactNode {
  const counts = useCounts({ ...useDataPlace(), q: level.q }, 1);
  return (
    <ul>
      <Level {...level} counts={counts} />
    </ul>
  );
}
