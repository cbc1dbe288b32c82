/** The progress of replicas that move, and of keyspaces that get other shards. */
import type { ReactNode } from "react";
import { Card, formatCount, href, plural, useFirst } from "../ui/index.ts";
import type { Overview } from "./overview.tsx";

export function Changes({ changes }: Pick<Overview, "changes">): ReactNode {
  const [shown, more] = useFirst(changes, 6, "changes");
  if (changes.length === 0) return null;
  return (
    <Card title="Moving data">
      {shown.map(({ keyspace, kind, text, done, total, unit }) => (
        <div key={`${kind} ${keyspace}`} className="cluster-change">
          <div className="row">
            <span>
              <a href={href(["cluster"], { keyspace })}>{keyspace}</a>: {text}
            </span>
            <span className="muted cluster-whole">
              {formatCount(done)} of {plural(total, unit)} done
            </span>
          </div>
          <progress aria-label={`Change of the ${kind} of ${keyspace}`} max={total} value={done} />
        </div>
      ))}
      {more}
    </Card>
  );
}
