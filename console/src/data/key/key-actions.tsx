/** Actions on a key of any type. */
import { type ReactNode, useState } from "react";
import { useApi } from "../../api/index.ts";
import { ActionButton, Field, navigate, notify, OpenButton, type Work, WriteDialog } from "../../ui/index.ts";
import { dataHref, useDataPlace } from "../place.ts";
import { rescan } from "../scan.tsx";
import { labelOf, nameOf, parseName } from "../text/bytes.ts";
import { parseTtl, TTL_HELP } from "../text/durations.ts";
import { placeOf } from "../text/search.ts";
import { addressOf, edit, type Target, writing } from "./calls.ts";

export function KeyActions({
  target,
  ttl,
}: {
  readonly target: Target;
  readonly ttl: number | null;
}): ReactNode {
  const place = useDataPlace();
  const need = writing(target);
  const [expiry, setExpiry] = useState<string | null>(null);
  const [name, setName] = useState<string | null>(null);
  const keyspaces = useApi("GET /v1/keyspaces").data?.map((each) => each.name) ?? [];
  const { keyspace } = target;
  const renamed = placeOf(name ?? "", keyspace, keyspaces);
  // A key that begins like its keyspace is offered in full, or that beginning would be taken for the keyspace.
  const present = nameOf(target.key);
  const offered = placeOf(present, keyspace, keyspaces).q === present ? present : `${keyspace}:${present}`;
  const expire: Work = async (send) => {
    await edit(send, target, { op: "expire", ttl: parseTtl(expiry!) });
    rescan();
  };
  const rename: Work = async (send) => {
    if (renamed.keyspace !== keyspace)
      throw new Error(
        `That name lies in the keyspace ${renamed.keyspace}, and renaming cannot move a key there.`,
      );
    const to = parseName(renamed.q);
    await edit(send, target, { op: "rename", to });
    rescan();
    navigate(dataHref({ ...place, key: to }), { replace: true });
  };
  const remove: Work = async (send) => {
    const { deleted } = await send("DELETE /v1/keyspaces/{keyspace}/keys/{key}", addressOf(target));
    notify(deleted ? "Deleted." : "The key was gone already.");
    rescan();
    navigate(dataHref({ ...place, key: undefined }), { replace: true });
  };
  return (
    <>
      <OpenButton
        small
        need={need}
        onPress={() => setExpiry(ttl === null ? "" : `${Math.ceil(ttl / 1000)}s`)}
      >
        Expiry
      </OpenButton>
      <OpenButton small need={need} onPress={() => setName(offered)}>
        Rename
      </OpenButton>
      <ActionButton
        small
        variant="danger"
        need={need}
        confirm={{
          title: `Delete this key from ${target.keyspace}?`,
          body: <code>{labelOf(target.key)}</code>,
          action: "Delete",
          danger: true,
        }}
        run={remove}
      >
        Delete
      </ActionButton>
      {expiry !== null && (
        <WriteDialog
          title="Expiry"
          need={need}
          action="Save"
          done="Saved."
          write={expire}
          onClose={() => setExpiry(null)}
        >
          <Field label="Time to live" autoFocus description={TTL_HELP} value={expiry} onChange={setExpiry} />
        </WriteDialog>
      )}
      {name !== null && (
        <WriteDialog
          title="Rename"
          need={need}
          action="Rename"
          done="Renamed."
          write={rename}
          onClose={() => setName(null)}
        >
          <Field
            label="New name"
            mono
            autoFocus
            description={keyspace === "default" ? "" : `For Redis clients: ${keyspace}:${renamed.q}`}
            value={name}
            onChange={setName}
          />
        </WriteDialog>
      )}
    </>
  );
}
