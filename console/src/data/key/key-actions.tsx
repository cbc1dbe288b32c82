/** Actions on a key of any type. */
import { type ReactNode, useState } from "react";
import { call } from "../../api/index.ts";
import { ActionButton, Field, navigate, OpenButton, WriteDialog } from "../../ui/index.ts";
import { dataHref, useDataPlace } from "../place.ts";
import { labelOf, nameOf, parseName } from "../text/bytes.ts";
import { parseTtl, TTL_HELP } from "../text/ttl.ts";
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
  const expire = async (): Promise<unknown> => edit(target, { op: "expire", ttl: parseTtl(expiry!) });
  const rename = async (): Promise<void> => {
    const to = parseName(name!);
    await edit(target, { op: "rename", to });
    navigate(dataHref({ ...place, key: to }), { replace: true });
  };
  const remove = async (): Promise<void> => {
    await call("DELETE /v1/keyspaces/{keyspace}/keys/{key}", addressOf(target));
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
      <OpenButton small need={need} onPress={() => setName(nameOf(target.key))}>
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
        done="Deleted."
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
          <Field label="New name" mono autoFocus value={name} onChange={setName} />
        </WriteDialog>
      )}
    </>
  );
}
