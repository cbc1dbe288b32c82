/** Searches a keyspace: counts the matching keys, and shows them as a tree or a paged list. */
import { type ReactNode, useEffect, useState } from "react";
import { call, useApi } from "../api/index.ts";
import { Button, Field, formatCount, formatTime, navigate, Pager, plural, Select } from "../ui/index.ts";
import { DeleteMatching } from "./delete-matching.tsx";
import { foundIn, KeyRow, NoKeys, onArrow } from "./key-row.tsx";
import { KeyTree } from "./key-tree.tsx";
import { dataHref, TYPES, useDataPlace } from "./place.ts";
import { scanAnew, ScanControl, useScan } from "./scan.tsx";
import { type Counts, PAGE_KEYS, searchInput, useCounts } from "./searching.ts";
import { inUrl } from "./text/bytes.ts";
import { isPrefix, placeOf } from "./text/search.ts";

/** The node's counts are exact only for this many of the largest groups. */
const LARGEST_GROUPS = 100;
const FIRST_GROUPS = 6;
/** Counting reads every key, and opening a page should cost the node little. */
const FIRST_COUNTING_STEPS = 2;

export function KeyList({ keyspaces }: { readonly keyspaces: readonly string[] }): ReactNode {
  const place = useDataPlace();
  const { keyspace, q, type } = place;
  const [typed, setTyped] = useState(q);
  useEffect(() => setTyped(q), [q]);
  const counts = useCounts(place, FIRST_COUNTING_STEPS);
  const isTree = place.view === undefined && isPrefix(q);
  // Only new input can name a keyspace: the folder `jobs:` in the keyspace `jobs` must not match all keys.
  const next = typed === q ? { keyspace, q } : placeOf(typed, keyspace, keyspaces);
  const search = (): void => {
    if (typed === q) scanAnew();
    else navigate(dataHref(next.keyspace === keyspace ? { ...place, ...next } : next));
  };
  return (
    <section className="card stack data-list" aria-label="Keys">
      <form
        role="search"
        className="data-search"
        onSubmit={(event) => {
          event.preventDefault();
          search();
        }}
      >
        <Field
          label="Prefix or pattern"
          hideLabel
          mono
          type="search"
          placeholder="user: or *:name"
          value={typed}
          onChange={setTyped}
        />
        <Select
          label="Only this type"
          hideLabel
          value={type ?? ""}
          options={[{ value: "", label: "All types" }, ...TYPES]}
          onChange={(chosen) => navigate(dataHref({ ...place, q: typed, type: chosen || undefined }))}
        />
        <Button type="submit">Search</Button>
      </form>
      <Total counts={counts} />
      <div className="data-spread">
        <div className="data-formats" role="group" aria-label="Layout">
          <Button
            small
            variant="quiet"
            aria-pressed={isTree}
            isDisabled={!isPrefix(q)}
            onPress={() => navigate(dataHref({ ...place, view: undefined }))}
          >
            Tree
          </Button>
          <Button
            small
            variant="quiet"
            aria-pressed={!isTree}
            onPress={() => navigate(dataHref({ ...place, view: "list" }))}
          >
            List
          </Button>
        </div>
        {/* What is typed counts, also before Search is pressed: the last search may match far more. */}
        <DeleteMatching place={{ type, ...next }} />
      </div>
      {!isTree && isPrefix(q) && <Prefixes groups={counts.groups} />}
      {isTree ? (
        <KeyTree key={dataHref({ keyspace, q, type })} counts={counts} />
      ) : (
        <Keys key={dataHref({ keyspace, q, type })} />
      )}
    </section>
  );
}

function Total({ counts: { scan, total } }: { readonly counts: Counts }): ReactNode {
  const place = useDataPlace();
  // The shards know how many keys they have long before these are grouped.
  const isAll = /^\*?$/.test(place.q) && place.type === undefined && scan.state !== "done";
  const size = useApi(
    "GET /v1/keyspaces/{keyspace}/size",
    { params: { keyspace: place.keyspace } },
    { enabled: isAll },
  );
  const summary =
    isAll && size.data && size.data.keys > total
      ? `${plural(size.data.keys, "key")}, ${Math.floor((100 * total) / size.data.keys)}% grouped`
      : plural(total, "key") + (scan.state === "done" ? "" : " so far");
  const parent = isPrefix(place.q) ? place.q.replace(/[^:]*:?\*?$/, "") : "";
  return (
    <div className="data-spread">
      <div className="row">
        <strong role="status" aria-busy={scan.state === "running"}>
          {summary}
        </strong>
        {scan.steps[0] && <small className="muted">at {formatTime(scan.steps[0].at)}</small>}
        {place.q !== "" && (
          <a href={dataHref({ ...place, q: parent })}>{parent === "" ? "All keys" : `Up to ${parent}`}</a>
        )}
      </div>
      <ScanControl scan={scan} doing="counting" />
    </div>
  );
}

function Prefixes({ groups }: Pick<Counts, "groups">): ReactNode {
  const place = useDataPlace();
  const [showsAll, setShowsAll] = useState(false);
  const largest = [...groups].sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1)).slice(0, LARGEST_GROUPS);
  if (largest.length === 0) return null;
  return (
    <ul className="data-prefixes" aria-label="Prefixes">
      {largest.slice(0, showsAll ? undefined : FIRST_GROUPS).map(([q, count]) => (
        <li key={q}>
          <a href={dataHref({ ...place, q })}>
            <code>{q}</code> <span className="muted">{formatCount(count)}</span>
          </a>
        </li>
      ))}
      {largest.length > FIRST_GROUPS && (
        <li>
          <Button small variant="quiet" onPress={() => setShowsAll(!showsAll)}>
            {showsAll
              ? "Fewer"
              : groups.size > LARGEST_GROUPS
                ? `The ${LARGEST_GROUPS} largest`
                : `All ${groups.size}`}
          </Button>
        </li>
      )}
    </ul>
  );
}

function Keys(): ReactNode {
  const place = useDataPlace();
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const scan = useScan({
    key: ["keys", searchInput(place)],
    from: cursors.at(-1),
    step: (cursor, signal) => call("GET /v1/keyspaces/{keyspace}/search", searchInput(place, cursor), signal),
    isEnough: (steps) => steps.flatMap(({ keys }) => keys).length >= PAGE_KEYS,
  });
  const keys = scan.steps.flatMap(foundIn);
  return (
    <>
      {keys.length > 0 && (
        <ul className="data-keys" aria-label="Found keys" key={cursors.length} onKeyDown={onArrow}>
          {keys.map((found, index) => (
            <KeyRow key={inUrl(found.key)} found={found} isFirst={index === 0} />
          ))}
        </ul>
      )}
      {keys.length === 0 && scan.state === "done" && (
        <NoKeys {...(cursors.length > 0 && { title: "No more keys" })} />
      )}
      <ScanControl scan={scan} doing="searching" />
      <Pager
        of="keys"
        trail={cursors}
        onChange={setCursors}
        next={scan.next}
        isPending={scan.state === "running"}
      />
    </>
  );
}
