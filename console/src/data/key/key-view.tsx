/** The open key: its type, location and contents. */
import { type ReactNode, useEffect, useRef, useState } from "react";
import { call, hasCode, useApi } from "../../api/index.ts";
import {
  Badge,
  Card,
  Empty,
  Facts,
  formatBytes,
  formatCount,
  formatDuration,
  href,
  Notice,
  Pager,
  useHasDrafts,
} from "../../ui/index.ts";
import { dataHref, isEdited, PAGE_OF, useDataPlace } from "../place.ts";
import { rescan, ScanControl, useScan } from "../scan.tsx";
import { inUrl, labelOf, nameOf } from "../text/bytes.ts";
import { patternOf } from "../text/search.ts";
import { addressOf, type Contents, type Target } from "./calls.ts";
import { Collection } from "./collection.tsx";
import { KeyActions } from "./key-actions.tsx";
import { StringValue } from "./string-value.tsx";

const REFRESH_MS = 3000;
const PAGE_ELEMENTS = "50";

export function KeyView({ target }: { readonly target: Target }): ReactNode {
  const place = useDataPlace();
  const [filter, setFilter] = useState("");
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const { params, query } = addressOf(target);
  const wanted = { ...query, match: inUrl(patternOf(filter)), limit: PAGE_ELEMENTS };
  const scan = useScan<Contents>({
    key: ["contents", params, filter],
    from: cursors.at(-1),
    step: (cursor, signal) =>
      call(
        "GET /v1/keyspaces/{keyspace}/keys/{key}/contents",
        { params, query: { ...wanted, cursor } },
        signal,
      ),
    isEnough: (steps) => steps.some(({ elements }) => elements.length > 0),
    everyMs: REFRESH_MS,
  });
  // The frame stays while another page of elements is read.
  const [last, setLast] = useState<Contents>();
  // An editor with a draft stays when its key is deleted or replaced by another type.
  const hasDraft = useHasDrafts();
  const [first] = scan.steps;
  const isReplaced = hasDraft && first !== undefined && last !== undefined && first.type !== last.type;
  if (first !== undefined && first !== last && !isReplaced) setLast(first);
  const isGone = isReplaced || hasCode(scan.error, "no-such-key");
  const contents = isGone ? undefined : last;
  const edited = hasDraft ? last : contents;
  const elements = isGone ? [] : scan.steps.flatMap((step) => step.elements);
  useEffect(() => {
    if (isGone) rescan();
  }, [isGone]);
  const location = useLocationFacts(target);
  // On a narrow screen the key takes the list's place, and so the focus; elsewhere this link is hidden.
  const back = useRef<HTMLAnchorElement>(null);
  useEffect(() => back.current!.focus(), []);

  const body = ({ type, value, siblings, version }: Contents): ReactNode => {
    if (!isEdited(type))
      return (
        <Notice
          actions={
            <a className="button" href={dataHref(target, PAGE_OF[type])}>
              Open the {type}
            </a>
          }
        >
          A {type} has a page of its own.
        </Notice>
      );
    if (type === "string") return <StringValue target={target} value={value!} siblings={siblings} />;
    const onFilter = (search: string): void => {
      setFilter(search);
      setCursors([]);
    };
    return (
      <>
        <Collection
          key={type}
          target={target}
          type={type}
          elements={elements}
          version={version}
          onFilter={onFilter}
        />
        {elements.length === 0 && scan.state === "done" && <Empty title="No elements found" />}
      </>
    );
  };
  return (
    <>
      <a ref={back} className="back data-narrow" href={dataHref({ ...place, key: undefined })}>
        <span aria-hidden>← </span>Back to the keys
      </a>
      <Card
        title={<code>{labelOf(target.key)}</code>}
        description={
          target.keyspace !== "default" && (
            <>
              For Redis clients:{" "}
              <code>
                {target.keyspace}:{nameOf(target.key)}
              </code>
            </>
          )
        }
        actions={contents && isEdited(contents.type) && <KeyActions target={target} ttl={contents.ttl} />}
      >
        <Facts items={{ ...(contents && factsOf(contents)), ...location }} />
        {isGone && <Empty title="No such key">It has expired, was deleted, or never existed.</Empty>}
        {!isGone && scan.error && <ScanControl scan={scan} doing="reading" />}
        {edited && body(edited)}
        {!scan.error && <ScanControl scan={scan} doing="reading" />}
        {!isGone && (
          <Pager
            of="elements"
            trail={cursors}
            onChange={setCursors}
            next={scan.next}
            isPending={scan.state === "running"}
          />
        )}
      </Card>
    </>
  );
}

const factsOf = ({ type, size, ttl }: Contents): Record<string, ReactNode> => ({
  Type: type,
  ...(size !== null && (type === "string" ? { Size: formatBytes(size) } : { Length: formatCount(size) })),
  Expires: ttl === null ? "never" : `in ${formatDuration(ttl)}`,
});

const nodeLink = (node: string): ReactNode => <a href={href(["cluster"], { node })}>{node}</a>;

function useLocationFacts(target: Target): Record<string, ReactNode> {
  const { data } = useApi("GET /v1/keyspaces/{keyspace}/keys/{key}/location", addressOf(target), {
    everyMs: REFRESH_MS,
  });
  if (data === undefined) return {};
  const { shard, group, leader, leaderless, replicas } = data;
  return {
    Shard: (
      <a href={href(["cluster"], { group: String(group) })}>
        {target.keyspace}/{shard}
      </a>
    ),
    Leader: leaderless ? (
      "needs none"
    ) : leader === null ? (
      <Badge tone="bad">none now</Badge>
    ) : (
      nodeLink(leader)
    ),
    Replicas: (
      <span className="row">
        {replicas.map(({ node, up }) =>
          up ? (
            <span key={node}>{node}</span>
          ) : (
            <Badge key={node} tone="bad">
              {node} down
            </Badge>
          ),
        )}
      </span>
    ),
  };
}
