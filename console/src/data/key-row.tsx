/** A key in the list or the tree, and the arrow keys that move between such rows. */
import { type KeyboardEvent, type ReactNode, useEffect, useState } from "react";
import { hasCode, type Output, useApi } from "../api/index.ts";
import { Badge, Empty, formatBytes, formatCount, formatDuration } from "../ui/index.ts";
import { addressOf } from "./key/calls.ts";
import { dataHref, useDataPlace } from "./place.ts";
import { inUrl, labelOf } from "./text/bytes.ts";

type Listed = Output<"GET /v1/keyspaces/{keyspace}/search">["keys"][number];
type FoundKey = Listed & { readonly at: number };

export const foundIn = ({
  keys,
  at,
}: {
  readonly keys: readonly Listed[];
  readonly at: number;
}): FoundKey[] => keys.map((key) => ({ ...key, at }));

const RECHECK_MS = 10_000;
/** A longer timeout would overflow, and fire at once. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** The time to live. Once that is over the node is asked, because somebody may have extended it. */
function useTtl(keyspace: string, { key, ttl, at }: FoundKey): number | null | "expired" {
  const [due, setDue] = useState<number>();
  useEffect(() => {
    if (ttl === null) return undefined;
    const timer = setTimeout(() => setDue(at), Math.min(at + ttl - Date.now(), MAX_TIMER_MS));
    return () => clearTimeout(timer);
  }, [at, ttl]);
  const [goneAt, setGoneAt] = useState<number>();
  const { params, query } = addressOf({ keyspace, key });
  const { data, error, errorUpdatedAt } = useApi(
    "GET /v1/keyspaces/{keyspace}/keys/{key}/contents",
    { params, query: { ...query, limit: "1" } },
    { enabled: due === at && goneAt !== at, everyMs: RECHECK_MS },
  );
  if (goneAt !== at && errorUpdatedAt >= at && hasCode(error, "no-such-key")) setGoneAt(at);
  if (goneAt === at) return "expired";
  return due === at && data !== undefined ? data.ttl : ttl;
}

/** The list is one stop for Tab; arrows move within it. */
export function onArrow(event: KeyboardEvent<HTMLElement>): void {
  const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (by === undefined) return;
  event.preventDefault();
  const rows = [...event.currentTarget.querySelectorAll<HTMLElement>(".data-row")];
  rows[rows.indexOf(event.target as HTMLElement) + by]?.focus();
}

interface KeyRowProps {
  readonly found: FoundKey;
  readonly label?: string;
  readonly isFirst: boolean;
}

export function KeyRow({ found, label = labelOf(found.key), isFirst }: KeyRowProps): ReactNode {
  const place = useDataPlace();
  const { key, type, size } = found;
  const ttl = useTtl(place.keyspace, found);
  const isOpen = place.key !== undefined && inUrl(key) === inUrl(place.key);
  return (
    <li>
      <a
        className="data-row"
        href={dataHref({ ...place, key })}
        aria-current={isOpen}
        tabIndex={isFirst || isOpen ? 0 : -1}
      >
        <code>{ttl === "expired" ? <s>{label}</s> : label}</code>
        <small>{ttl === "expired" ? ttl : ttl !== null && `${formatDuration(ttl)} left`}</small>
        <small>{size !== null && (type === "string" ? formatBytes(size) : formatCount(size))}</small>
        <Badge tone={type === "string" ? "neutral" : "info"}>{type}</Badge>
      </a>
    </li>
  );
}

export function NoKeys({ title = "No keys found" }: { readonly title?: string }): ReactNode {
  const place = useDataPlace();
  return (
    <Empty title={title}>
      {/^[^*?]+$/.test(place.q) && (
        <>
          None begins like this, in this letter case.{" "}
          <a href={dataHref({ ...place, q: `*${place.q}*` })}>Search anywhere in the name</a>
        </>
      )}
    </Empty>
  );
}
