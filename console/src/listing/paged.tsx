/**
 * A table that holds and refreshes one page at a time, so that its cost does not grow as the user pages on.
 */
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { type Column, Empty, Loaded, Notice, Pager, Table } from "../ui/index.ts";
import { REFRESH } from "./frame.tsx";

export const PAGE_ROWS = 25;

export interface Rows<Row, Cursor = string> {
  readonly rows: readonly Row[];
  readonly cursor: Cursor | null;
  /** Why rows may be missing. */
  readonly gaps?: readonly string[];
}

interface PagedProps<Row, Cursor> {
  readonly label: string;
  /** All that `load` depends on. When it changes, the table starts over. */
  readonly of: readonly unknown[];
  readonly load: (cursor: Cursor | undefined, signal: AbortSignal) => Promise<Rows<Row, Cursor>>;
  readonly columns: readonly Column<Row>[];
  readonly rowKey: (row: Row) => string | number;
  readonly empty: ReactNode;
}

export function Paged<Row, Cursor = string>(props: PagedProps<Row, Cursor>): ReactNode {
  return <Pages key={JSON.stringify(props.of)} {...props} />;
}

function Pages<Row, Cursor>({ of, load, empty, ...table }: PagedProps<Row, Cursor>): ReactNode {
  const [trail, setTrail] = useState<readonly Cursor[]>([]);
  const query = useQuery({
    queryKey: ["paged", table.label, of, trail.at(-1)],
    queryFn: ({ signal }) => load(trail.at(-1), signal),
    refetchInterval: REFRESH.everyMs,
    placeholderData: (previous) => previous,
  });
  const { cursor = null, gaps = [] } = query.data ?? {};
  const isSingle = trail.length === 0 && cursor === null;
  const nothing = isSingle && gaps.length === 0 ? empty : <Empty title="Nothing on this page" />;
  return (
    <>
      {gaps.length > 0 && (
        <Notice tone="warn" title="This list may be incomplete">
          {gaps.map((gap) => (
            <p key={gap}>{gap}</p>
          ))}
        </Notice>
      )}
      <Loaded query={query}>{({ rows }) => <Table {...table} rows={rows} empty={nothing} />}</Loaded>
      <Pager
        of={table.label}
        trail={trail}
        onChange={setTrail}
        next={cursor}
        isPending={query.isPlaceholderData}
      />
    </>
  );
}
