/** Lists the keys of one type across all keyspaces. */
import type { ComponentType, ReactNode } from "react";
import { isDatabase } from "../../../src/core/keys/databases.ts";
import { promisesOf, type Replication } from "../../../src/core/replication/replications.ts";
import { ApiError, hasCode, hasRole, type Need, useApi, useSession } from "../api/index.ts";
import { type Column, href, KeyspacePicker, Loaded, usePlace } from "../ui/index.ts";
import { Frame, ListPage, PrefixField, Primer, REFRESH, type Subject, useParameter } from "./frame.tsx";
import { PAGE_ROWS, Paged, type Rows } from "./paged.tsx";
import { base64url, fromQuery, inQuery, type JsonBytes, Line, lineOf } from "./values.tsx";

/** A page ends after this many requests, however few rows they found. */
const MAX_REQUESTS_PER_PAGE = 32;

interface Listing {
  readonly params: { readonly keyspace: string };
  readonly query: { readonly cursor: string | undefined; readonly limit: string; readonly timeout: string };
}

type Lister<Row> = (input: Listing, signal: AbortSignal) => Promise<Rows<Row>>;
export type Placed<Row> = Row & { readonly keyspace: string };

interface Position {
  readonly index: number;
  readonly cursor?: string;
}

/** Lists keyspaces one after another. One that fails does not hide the rest. */
async function across<Row>(
  keyspaces: readonly string[],
  list: Lister<Row>,
  from: Position,
  signal: AbortSignal,
): Promise<Rows<Placed<Row>, Position>> {
  const rows: Placed<Row>[] = [];
  const gaps = new Set<string>();
  let at = from;
  for (
    let left = MAX_REQUESTS_PER_PAGE;
    left > 0 && at.index < keyspaces.length && rows.length < PAGE_ROWS;
    left--
  ) {
    const keyspace = keyspaces[at.index]!;
    const query = { cursor: at.cursor, limit: String(PAGE_ROWS - rows.length), timeout: "3s" };
    const page = await list({ params: { keyspace }, query }, signal).catch((error: unknown): Rows<Row> => {
      if (!(error instanceof ApiError) || error.status === 0 || hasCode(error, "unauthenticated"))
        throw error;
      return { rows: [], cursor: null, gaps: [error.message] };
    });
    for (const row of page.rows) rows.push({ ...row, keyspace });
    for (const gap of page.gaps ?? []) gaps.add(`${keyspace}: ${gap}`);
    at = page.cursor === null ? { index: at.index + 1 } : { index: at.index, cursor: page.cursor };
  }
  return { rows, gaps: [...gaps], cursor: at.index < keyspaces.length ? at : null };
}

interface KeyspaceListProps<Row> {
  readonly subject: Subject;
  readonly list: Lister<Row>;
  /** The keyspace column is inserted after the first. */
  readonly columns: readonly Column<Placed<Row>>[];
  readonly nameOf: (row: Row) => JsonBytes;
  /** The prefix that `list` filters by; absent if it cannot filter. */
  readonly prefix?: string;
  /** What stands above the list for each of its keyspaces. */
  readonly above?: ((keyspace: string) => ReactNode) | undefined;
}

export function KeyspaceList<Row>({
  subject,
  list,
  columns,
  nameOf,
  prefix,
  above,
}: KeyspaceListProps<Row>): ReactNode {
  const session = useSession();
  const [chosen, choose] = useParameter("keyspace");
  const query = useApi("GET /v1/keyspaces", {}, { everyMs: 6 * REFRESH.everyMs });
  const names = (query.data ?? [])
    .filter(({ name, replication }) => promisesOf(replication as Replication).ordered && !isDatabase(name))
    .map(({ name }) => name)
    .filter((keyspace) => hasRole(session, { role: "read", keyspace }));
  const keyspaces = chosen === "" ? names : [chosen];
  return (
    <ListPage
      subject={subject}
      actions={<KeyspacePicker names={names} value={chosen} onChange={choose} offersAll />}
    >
      {above && keyspaces.map(above)}
      {prefix !== undefined && (
        <div className="row">
          <PrefixField />
        </div>
      )}
      <Loaded query={query}>
        {() => (
          <Paged<Placed<Row>, Position>
            label={subject.title}
            of={[keyspaces, prefix]}
            load={(from, signal) => across(keyspaces, list, from ?? { index: 0 }, signal)}
            columns={columns.toSpliced(1, 0, { header: "Keyspace", cell: ({ keyspace }) => keyspace })}
            rowKey={(row) => JSON.stringify([row.keyspace, nameOf(row)])}
            empty={<Primer subject={subject} />}
          />
        )}
      </Loaded>
    </ListPage>
  );
}

/** The context of a key's detail page. */
export interface Keyed {
  /** For `DetailPage`. */
  readonly heading: { readonly subject: Subject; readonly title: string; readonly description: string };
  /** For the routes below the key. */
  readonly at: {
    readonly params: { readonly keyspace: string; readonly key: string };
    readonly query: { readonly keyEncoding: "base64url" };
  };
  /** The role needed to change the key. */
  readonly need: Need;
}

/** `at` with further parameters in its query. */
export function asking<const Query extends object>(
  at: Keyed["at"],
  query: Query,
): Keyed["at"] & { readonly query: Query } {
  return { ...at, query: { ...at.query, ...query } };
}

interface KeyedPageProps<Row> extends Pick<KeyspaceListProps<Row>, "subject" | "list" | "columns"> {
  readonly detail: ComponentType<Keyed>;
  /** The key that clients use when they name only a keyspace. It is shown under the keyspace's name. */
  readonly implied?: string;
  /** What stands above the list for each of its keyspaces. */
  readonly above?: ((keyspace: string) => ReactNode) | undefined;
}

function namesOf(keyspace: string, key: JsonBytes, implied?: string): Omit<Keyed["heading"], "subject"> {
  const whole = `${keyspace === "default" ? "" : `${keyspace}:`}${lineOf(key, 256)}`;
  return key === implied
    ? { title: keyspace, description: `In the keyspace ${keyspace}, with the key ${whole}` }
    : { title: whole, description: `In the keyspace ${keyspace}` };
}

/** Filters by the names that the list shows, in which the keyspace stands for the key `implied`. */
function byName<Row extends { readonly key: JsonBytes }>(
  list: Lister<Row>,
  prefix: string,
  implied?: string,
): Lister<Row> {
  return async ({ params, query }, signal) => {
    const read = (start: string, cursor: string | undefined): Promise<Rows<Row>> => {
      // Stale reads need no majority, and let idle shards stay quiesced.
      const filtered = { ...query, cursor, prefix: start, consistency: "stale" };
      return list({ params, query: filtered }, signal);
    };
    const page = await read(prefix, query.cursor);
    if (implied === undefined || prefix === "") return page;
    const rows = page.rows.filter(({ key }) => key !== implied);
    if (query.cursor !== undefined || !params.keyspace.startsWith(prefix)) return { ...page, rows };
    for (let from: string | null | undefined; from !== null;) {
      const candidates: Rows<Row> = await read(implied, from);
      const found = candidates.rows.find(({ key }) => key === implied);
      if (found !== undefined) return { ...page, rows: [found, ...rows] };
      from = candidates.cursor;
    }
    return { ...page, rows };
  };
}

/** The keys of one type, or with `?keyspace=…&key=…` one of them. */
export function KeyedPage<Row extends { readonly key: JsonBytes }>({
  subject,
  list,
  columns,
  detail: Detail,
  implied,
  above,
}: KeyedPageProps<Row>): ReactNode {
  const { query } = usePlace();
  const [key, keyspace] = [fromQuery(query, "key"), query.get("keyspace") ?? "default"];
  const prefix = query.get("prefix") ?? "";
  const link = (row: Placed<Row>): ReactNode => (
    <a href={href([subject.id], { keyspace: row.keyspace, ...inQuery("key", row.key) })}>
      <Line value={row.key === implied ? row.keyspace : row.key} />
    </a>
  );
  return (
    <Frame selected={key === null ? null : JSON.stringify([keyspace, key])}>
      {key === null ? (
        <KeyspaceList<Row>
          subject={subject}
          list={byName(list, prefix, implied)}
          columns={[{ header: "Name", cell: link }, ...columns]}
          nameOf={(row) => row.key}
          prefix={prefix}
          above={above}
        />
      ) : (
        <Detail
          heading={{ subject, ...namesOf(keyspace, key, implied) }}
          at={{ params: { keyspace, key: base64url(key) }, query: { keyEncoding: "base64url" } }}
          need={{ role: "write", keyspace }}
        />
      )}
    </Frame>
  );
}
