/** The keys of one keyspace, and beside them the one that is open. */
import { type ReactNode, useEffect, useState } from "react";
import { useApi } from "../api/index.ts";
import { Card, Empty, KeyspacePicker, Loaded, navigate, OpenButton, Page } from "../ui/index.ts";
import { Changes } from "./changes.tsx";
import { KeyList } from "./key-list.tsx";
import { KeyView } from "./key/key-view.tsx";
import { NewKey } from "./key/new-key.tsx";
import { dataHref, useDataPlace } from "./place.ts";
import "./data.css";

export function DataPage(): ReactNode {
  const { keyspace, key, q, view } = useDataPlace();
  const query = useApi("GET /v1/keyspaces", {}, { everyMs: 5000 });
  const [isCreating, setCreating] = useState(false);
  const names = query.data?.map(({ name }) => name) ?? [];
  const info = query.data?.find(({ name }) => name === keyspace);
  // A user without a role in the default keyspace starts in another.
  const instead = keyspace === "default" && info === undefined ? names[0] : undefined;
  useEffect(() => {
    if (instead !== undefined) navigate(dataHref({ keyspace: instead }), { replace: true });
  }, [instead]);
  const actions = (
    <>
      <KeyspacePicker
        names={names}
        value={keyspace}
        onChange={(chosen) => navigate(dataHref({ keyspace: chosen, view }))}
      />
      {info && (
        <OpenButton need={{ role: "write", keyspace }} variant="primary" onPress={() => setCreating(true)}>
          New key
        </OpenButton>
      )}
    </>
  );
  return (
    <Page title="Keys" actions={actions}>
      <Loaded query={query}>
        {() =>
          info === undefined ? (
            <Empty title={`No keyspace "${keyspace}"`}>It does not exist, or you have no role in it.</Empty>
          ) : (
            <div className="data-panes" data-open={key !== undefined}>
              <KeyList key={keyspace} keyspaces={names} />
              <div className="stack">
                {key === undefined ? (
                  <div className="data-wide">
                    <Card>
                      <Empty title="Choose a key">Its value, expiry, shard and leader appear here.</Empty>
                    </Card>
                  </div>
                ) : (
                  <KeyView key={dataHref({ keyspace, key })} target={{ keyspace, key }} />
                )}
                <Changes key={dataHref({ keyspace, q }, "changes")} replication={info.replication} />
              </div>
              {isCreating && <NewKey keyspaces={names} onClose={() => setCreating(false)} />}
            </div>
          )
        }
      </Loaded>
    </Page>
  );
}
