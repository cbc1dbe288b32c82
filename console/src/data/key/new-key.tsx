/** The dialog that creates a key. */
import { type ReactNode, useState } from "react";
import { Field, navigate, Select, type Work, WriteDialog } from "../../ui/index.ts";
import { dataHref, EDITED_TYPES, type EditedType, useDataPlace } from "../place.ts";
import { rescan } from "../scan.tsx";
import { parseName } from "../text/bytes.ts";
import { placeOf } from "../text/search.ts";
import { parseTtl, TTL_HELP } from "../text/durations.ts";
import { edit, writing } from "./calls.ts";
import { changeOf, ElementFields, EMPTY_FORM } from "./element-form.tsx";

interface NewKeyProps {
  readonly keyspaces: readonly string[];
  readonly onClose: () => void;
}

export function NewKey({ keyspaces, onClose }: NewKeyProps): ReactNode {
  const place = useDataPlace();
  const [name, setName] = useState("");
  const [type, setType] = useState<EditedType>("string");
  const [ttl, setTtl] = useState("");
  const [form, setForm] = useState(EMPTY_FORM);
  const { keyspace, q } = placeOf(name, place.keyspace, keyspaces);
  const target = { keyspace, key: parseName(q) };
  const write: Work = async (send) => {
    const lifetime = parseTtl(ttl);
    await edit(send, target, changeOf(type, form), lifetime === null ? {} : { ttl: lifetime });
    rescan();
    navigate(dataHref({ ...place, ...target }));
  };
  const choose = (chosen: EditedType): void => {
    setType(chosen);
    setForm({ ...form, pairs: form.pairs.slice(0, 1) });
  };
  return (
    <WriteDialog
      title={`New key in ${keyspace}`}
      need={writing(target)}
      action="Create"
      done="Created."
      write={write}
      onClose={onClose}
    >
      <Field
        label="Name"
        mono
        autoFocus
        isRequired
        description="\xNN stands for any byte."
        value={name}
        onChange={setName}
      />
      <Select
        label="Type"
        options={EDITED_TYPES.map((value) => ({
          value,
          label: value === "string" ? "string or counter" : value,
        }))}
        value={type}
        onChange={choose}
      />
      <ElementFields type={type} form={form} onChange={setForm} isNew />
      <Field label="Time to live" description={TTL_HELP} value={ttl} onChange={setTtl} />
    </WriteDialog>
  );
}
