/** Changes the numbers of replicas and shards of a keyspace. */
import { type ReactNode, useState } from "react";
import { ACROSS_SHARDS } from "../../../src/core/text/across-shards.ts";
import { isExternal, type Replication } from "../../../src/core/replication/replications.ts";
import { type Output } from "../api/index.ts";
import { Field, Notice, OpenButton, type Work, WriteDialog } from "../ui/index.ts";

interface Props {
  readonly keyspace: Output<"GET /v1/keyspaces">[number];
}

export function ScaleButton({ keyspace }: Props): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const { name, replication } = keyspace;
  if (isExternal(replication as Replication)) return null;
  return (
    <>
      <OpenButton
        small
        aria-label={`Scale ${name}`}
        need={{ role: "admin", keyspace: name }}
        onPress={() => setOpen(true)}
      >
        Scale
      </OpenButton>
      {isOpen && <ScaleDialog keyspace={keyspace} onClose={() => setOpen(false)} />}
    </>
  );
}

const RISKS: Readonly<Record<string, string>> = {
  1: "With one replica, the data is lost with that node's disk.",
  2: "With two replicas, a protocol that needs a majority stops when either is down.",
};

function ScaleDialog({ keyspace, onClose }: Props & { readonly onClose: () => void }): ReactNode {
  // Only what the visitor has edited is sent, so that another operator's change of the other number stays.
  const [replicas, setReplicas] = useState<string | null>(null);
  const [shards, setShards] = useState<string | null>(null);
  const { name } = keyspace;
  const write: Work = async (send) => {
    if (replicas === null && shards === null) throw new Error("Change the replicas or the shards first.");
    const numbers = {
      ...(replicas !== null && { replicas: Number(replicas) }),
      ...(shards !== null && { shards: shards === "auto" ? ("auto" as const) : Number(shards) }),
    };
    await send("POST /v1/admin", { body: { type: "keyspace-alter", name, limits: {}, ...numbers } });
  };
  const risk = RISKS[Number(replicas)];
  return (
    <WriteDialog
      title={`Scale ${name}`}
      need={{ role: "admin", keyspace: name }}
      action="Change"
      done={`Changed ${name}. The cluster page shows the progress.`}
      write={write}
      onClose={onClose}
    >
      <p className="muted">The keyspace serves while its data moves.</p>
      <Field
        label="Replicas"
        type="number"
        autoFocus
        isRequired
        description="Copies of each shard. It has fewer until there are enough nodes."
        value={replicas ?? String(keyspace.replicas)}
        onChange={setReplicas}
      />
      {risk !== undefined && <Notice tone="warn">{risk}</Notice>}
      <Field
        label="Shards"
        isRequired
        description="Parts that work independently: a number, or auto."
        value={shards ?? String(keyspace.shards)}
        onChange={setShards}
      />
      {keyspace.shards === 1 && (shards === "auto" || Number(shards) > 1) && (
        <Notice tone="warn">{ACROSS_SHARDS}</Notice>
      )}
    </WriteDialog>
  );
}
