/** Searching a keyspace: the prefixes with their counts, and the keys a page at a time. */
import { type KeyboardEvent, type ReactNode, useEffect, useState } from "react";
import { call, type Input, useApi } from "../api/index.ts";
import {
  Badge,
  Button,
  Empty,
  Field,
  formatBytes,
  formatCount,
  formatDuration,
  navigate,
  Pager,
  plural,
  Select,
} from "../ui/index.ts";
import { dataHref, TYPES, useDataPlace } from "./place.ts";
import { scanAnew, ScanControl, useScan } from "./scan.tsx";
import { inUrl, labelOf } from "./text/bytes.ts";
import { isPrefix, patternOf, placeOf, searchFor } from "./text/search.ts";

const PAGE_KEYS = 100;
/** Beyond these the node's counts are not exact. */
const LARGEST_GROUPS = 100;
const FIRST_GROUPS = 6;
/** Counting reads every key, and opening a page should cost the node little. */
const FIRST_COUNTING_STEPS = 2;

export function KeyList({ keyspaces }: { readonly keyspaces: readonly string[] }): ReactNode {
  const place = useDataPlace();
  const { keyspace, q, type } = place;
  const [typed, setTyped] = useState(q);
  useEffect(() => setTyped(q), [q]);
  const search = (): void => {
    const next = placeOf(typed, keyspace, keyspaces);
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
      <Prefixes />
      <Keys key={dataHref({ keyspace, q, type })} />
    </section>
  );
}

function useSearch(): (cursor?: string) => Input<"GET /v1/keyspaces/{keyspace}/prefixes"> {
  const { keyspace, q, type } = useDataPlace();
  return (cursor) => ({
    params: { keyspace },
    query: { match: inUrl(patternOf(q)), keyEncoding: "base64url", type, cursor },
  });
}

function Prefixes(): ReactNode {
  const place = useDataPlace();
  const input = useSearch();
  const [showsAll, setShowsAll] = useState(false);
  const scan = useScan({
    key: ["prefixes", input()],
    firstSteps: FIRST_COUNTING_STEPS,
    step: (cursor, signal) => call("GET /v1/keyspaces/{keyspace}/prefixes", input(cursor), signal),
  });
  const counts = new Map<string, number>();
  for (const { prefix, keys } of isPrefix(place.q) ? scan.steps.flatMap(({ groups }) => groups) : []) {
    const q = searchFor(prefix);
    counts.set(q, (counts.get(q) ?? 0) + keys);
  }
  const largest = [...counts].sort((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1)).slice(0, LARGEST_GROUPS);
  const total = scan.steps.reduce((sum, { keys }) => sum + keys, 0);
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
    <>
      <div className="data-spread">
        <div className="row">
          <strong role="status" aria-busy={scan.state === "running"}>
            {summary}
          </strong>
          {place.q !== "" && (
            <a href={dataHref({ ...place, q: parent })}>{parent === "" ? "All keys" : `Up to ${parent}`}</a>
          )}
        </div>
        <ScanControl scan={scan} doing="counting" />
      </div>
      {largest.length > 0 && (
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
                  : counts.size > LARGEST_GROUPS
                    ? `The ${LARGEST_GROUPS} largest`
                    : `All ${counts.size}`}
              </Button>
            </li>
          )}
        </ul>
      )}
    </>
  );
}

/** The list is one stop for Tab; arrows move within it. */
function onArrow(event: KeyboardEvent<HTMLElement>): void {
  const row = event.currentTarget.parentElement!;
  const next = { ArrowDown: row.nextElementSibling, ArrowUp: row.previousElementSibling }[event.key];
  if (next === undefined) return;
  event.preventDefault();
  next?.querySelector("a")!.focus();
}

function Keys(): ReactNode {
  const place = useDataPlace();
  const input = useSearch();
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const scan = useScan({
    key: ["keys", input()],
    from: cursors.at(-1),
    step: (cursor, signal) => call("GET /v1/keyspaces/{keyspace}/search", input(cursor), signal),
    isEnough: (steps) => steps.flatMap(({ keys }) => keys).length >= PAGE_KEYS,
  });
  const keys = scan.steps.flatMap((step) => step.keys);
  const open = keys.findIndex(({ key }) => place.key !== undefined && inUrl(key) === inUrl(place.key));
  return (
    <>
      {keys.length > 0 && (
        <ul className="data-keys" aria-label="Found keys" key={cursors.length}>
          {keys.map(({ key, type, ttl, size }, index) => (
            <li key={inUrl(key)}>
              <a
                href={dataHref({ ...place, key })}
                aria-current={index === open}
                tabIndex={index === Math.max(open, 0) ? 0 : -1}
                onKeyDown={onArrow}
              >
                <code>{labelOf(key)}</code>
                <small>{ttl !== null && `${formatDuration(ttl)} left`}</small>
                <small>{size !== null && (type === "string" ? formatBytes(size) : formatCount(size))}</small>
                <Badge tone={type === "string" ? "neutral" : "info"}>{type}</Badge>
              </a>
            </li>
          ))}
        </ul>
      )}
      {keys.length === 0 && scan.state === "done" && (
        <Empty title={cursors.length > 0 ? "No more keys" : "No keys found"}>
          {/^[^*?]+$/.test(place.q) && (
            <>
              None begins like this, in this letter case.{" "}
              <a href={dataHref({ ...place, q: `*${place.q}*` })}>Search anywhere in the name</a>
            </>
          )}
        </Empty>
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
