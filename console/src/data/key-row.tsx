/** A key in the list or the tree, and the arrow keys that move between such rows. */
import type { KeyboardEvent, ReactNode } from "react";
import type { Output } from "../api/index.ts";
import { Badge, Empty, formatBytes, formatCount, formatDuration } from "../ui/index.ts";
import { dataHref, useDataPlace } from "./place.ts";
import { inUrl, labelOf } from "./text/bytes.ts";

export type FoundKey = Output<"GET /v1/keyspaces/{keyspace}/search">["keys"][number];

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

export function KeyRow({
  found: { key, type, ttl, size },
  label = labelOf(key),
  isFirst,
}: KeyRowProps): ReactNode {
  const place = useDataPlace();
  const isOpen = place.key !== undefined && inUrl(key) === inUrl(place.key);
  return (
    <li>
      <a
        className="data-row"
        href={dataHref({ ...place, key })}
        aria-current={isOpen}
        tabIndex={isFirst || isOpen ? 0 : -1}
      >
        <code>{label}</code>
        <small>{ttl !== null && `${formatDuration(ttl)} left`}</small>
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
