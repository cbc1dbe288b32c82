/** Listing, creating, scaling and dropping keyspaces. */
import { type ReactNode, useState } from "react";
import {
  CONFLICTS,
  isExternal,
  isMerging,
  promisesOf,
  type Replication,
  ALL_REPLICATIONS,
} from "../../../src/core/replication/replications.ts";
import { type Need, useApi, useSession } from "../api/index.ts";
import { ScaleButton } from "./scale.tsx";
import {
  ActionButton,
  Badge,
  Checkbox,
  Empty,
  Field,
  formatCount,
  Loaded,
  Notice,
  OpenButton,
  Page,
  Select,
  Table,
  type Work,
  WriteDialog,
} from "../ui/index.ts";
import { dataHref } from "./place.ts";

const PURPOSES: Readonly<Record<Replication, string>> = {
  raft: "An elected leader orders writes, and a majority stores them. The choice if in doubt.",
  primary: "A primary orders writes, and each write can choose how many replicas it waits for.",
  chain: "Writes pass through all replicas, and each of them answers reads.",
  active: "Every replica takes requests, and all apply them in one order.",
  gossip: "Every replica takes writes, also when cut off, and they merge later.",
  quorum: "Reads and writes ask several replicas, without a leader; concurrent writes merge.",
  paxos: "Each key is agreed on by itself, without a leader. Strings and counters only.",
  etcd: "Stored in the etcd that the nodes were started with. Strings, counters and locks only.",
};

export function KeyspacesPage(): ReactNode {
  const query = useApi("GET /v1/keyspaces", {}, { everyMs: 5000 });
  const [isCreating, setCreating] = useState(false);
  // Any grant to administer may cover the name that is yet to be typed.
  const granted = useSession().grants.find(({ role }) => role === "admin");
  const need: Need = granted ?? { role: "admin" };
  return (
    <Page
      title="Keyspaces"
      description="A key that begins with a keyspace's name and a colon belongs to it; all others belong to default."
      actions={
        <OpenButton need={need} variant="primary" onPress={() => setCreating(true)}>
          New keyspace
        </OpenButton>
      }
    >
      <Loaded query={query}>
        {(keyspaces) => (
          <Table
            label="Keyspaces"
            rows={keyspaces}
            rowKey={({ name }) => name}
            empty={<Empty title="No keyspace that you may read" />}
            columns={[
              { header: "Name", cell: ({ name }) => <a href={dataHref({ keyspace: name })}>{name}</a> },
              {
                header: "Replication",
                cell: ({ replication, conflicts }) => (
                  <Badge>
                    {replication}
                    {conflicts && `, ${conflicts}`}
                  </Badge>
                ),
              },
              { header: "Placement", cell: ({ placement }) => placement },
              { header: "Replicas", end: true, cell: ({ replicas }) => replicas },
              { header: "Shards", end: true, cell: ({ shards }) => shards },
              { header: "Keys", end: true, cell: ({ name }) => <KeyCount keyspace={name} /> },
              {
                header: "Actions",
                end: true,
                cell: (keyspace) => (
                  <span className="row">
                    <ScaleButton keyspace={keyspace} />
                    {keyspace.name !== "default" && (
                      <Drop
                        name={keyspace.name}
                        keepsData={isExternal(keyspace.replication as Replication)}
                      />
                    )}
                  </span>
                ),
              },
            ]}
          />
        )}
      </Loaded>
      {isCreating && <NewKeyspace need={need} onClose={() => setCreating(false)} />}
    </Page>
  );
}

function KeyCount({ keyspace }: { readonly keyspace: string }): ReactNode {
  const { data, error } = useApi("GET /v1/keyspaces/{keyspace}/size", { params: { keyspace } });
  if (error !== null)
    return (
      <span className="muted" title={error.message}>
        unknown
      </span>
    );
  return data === undefined ? "…" : formatCount(data.keys);
}

function Drop({ name, keepsData }: { readonly name: string; readonly keepsData: boolean }): ReactNode {
  return (
    <ActionButton
      small
      variant="danger"
      aria-label={`Drop ${name}`}
      need={{ role: "admin", keyspace: name }}
      confirm={{
        title: `Drop ${name}?`,
        body: keepsData ? "Its keys stay in etcd." : "All its keys are deleted on every node, for good.",
        action: "Drop",
        danger: true,
        typed: name,
      }}
      run={(send) => send("POST /v1/admin", { body: { type: "keyspace-drop", name } })}
      done={`Dropped ${name}.`}
    >
      Drop
    </ActionButton>
  );
}

function NewKeyspace({ need, onClose }: { readonly need: Need; readonly onClose: () => void }): ReactNode {
  const [name, setName] = useState("");
  const [replication, setReplication] = useState<Replication>("raft");
  const [conflicts, setConflicts] = useState<(typeof CONFLICTS)[number]>("latest");
  const [replicas, setReplicas] = useState("");
  const [shards, setShards] = useState("");
  const [minInSync, setMinInSync] = useState("");
  const [isSorted, setSorted] = useState(false);
  const [sloppy, setSloppy] = useState(false);
  const { ordered, views } = promisesOf(replication);
  const spec = {
    name: name.trim(),
    replication,
    ...(replicas && { replicas: Number(replicas) }),
    ...(shards && { shards: shards === "auto" ? ("auto" as const) : Number(shards) }),
    ...(views && minInSync && { minInSync: Number(minInSync) }),
    ...(isMerging(replication) && { conflicts }),
    ...(replication === "quorum" && { quorum: { sloppy } }),
    ...(ordered && isSorted && { placement: "range" as const }),
  };
  const shadowed = useApi(
    "GET /v1/keyspaces/{keyspace}/keys",
    { params: { keyspace: "default" }, query: { prefix: `${spec.name}:`, limit: "1" } },
    { enabled: spec.name !== "" },
  );
  const write: Work = (send) => send("POST /v1/admin", { body: { type: "keyspace-create", spec } });
  return (
    <WriteDialog
      title="New keyspace"
      need={need}
      action="Create"
      done={`Created ${spec.name}.`}
      write={write}
      onClose={onClose}
    >
      <Field label="Name" mono autoFocus isRequired value={name} onChange={setName} />
      {shadowed.data?.keys[0] !== undefined && (
        <Notice tone="warn">
          Keys in default begin with <code>{spec.name}:</code>. They would not move, and be out of reach while
          this keyspace exists.
        </Notice>
      )}
      <Select label="Replication" value={replication} onChange={setReplication} options={ALL_REPLICATIONS} />
      <p className="muted">{PURPOSES[replication]}</p>
      {isMerging(replication) && (
        <Select
          label="Of concurrent writes, keep"
          value={conflicts}
          onChange={setConflicts}
          options={CONFLICTS}
        />
      )}
      <div className="data-pair">
        <Field label="Replicas" type="number" placeholder="default" value={replicas} onChange={setReplicas} />
        <Field
          label="Shards"
          description="A number, or auto."
          placeholder="default"
          value={shards}
          onChange={setShards}
        />
      </div>
      {views && (
        <Field
          label="Refuse writes with fewer in sync than"
          type="number"
          placeholder="a majority"
          value={minInSync}
          onChange={setMinInSync}
        />
      )}
      {replication === "quorum" && (
        <Checkbox isSelected={sloppy} onChange={setSloppy}>
          Sloppy: other nodes stand in for unreachable replicas, and reads may miss those writes
        </Checkbox>
      )}
      {ordered && (
        <Checkbox isSelected={isSorted} onChange={setSorted}>
          Place keys by range, for scans in order
        </Checkbox>
      )}
    </WriteDialog>
  );
}
