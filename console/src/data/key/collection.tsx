/** A page of a hash, list, set, sorted set or stream. */
import { type ReactNode, useState } from "react";
import {
  ActionButton,
  Badge,
  Button,
  type Column,
  Dialog,
  Field,
  formatTime,
  Notice,
  OpenButton,
  Table,
  WriteDialog,
} from "../../ui/index.ts";
import type { EditedType } from "../place.ts";
import { labelOf, nameOf, previewOf } from "../text/bytes.ts";
import { timeOfStreamId } from "../text/stream-id.ts";
import { type Change, differs, edit, type Element, type Target, writing } from "./calls.ts";
import { changeOf, ElementFields, EMPTY_FORM, formOf } from "./element-form.tsx";
import { Siblings } from "./siblings.tsx";
import { ChangedMeanwhile, ValueView } from "./value-field.tsx";

type CollectionType = Exclude<EditedType, "string">;

interface Kind {
  readonly noun: string;
  readonly headers: readonly [name: string, value?: string];
  readonly removal: (element: Element) => Change;
}

const KINDS: Readonly<Record<CollectionType, Kind>> = {
  hash: {
    noun: "field",
    headers: ["Field", "Value"],
    removal: ({ name, value }) => ({ op: "removeField", field: name.data, was: value!.digest }),
  },
  list: {
    noun: "element",
    headers: ["Index", "Value"],
    removal: ({ name, value }) => ({ op: "removeElement", index: Number(name.data), was: value!.digest }),
  },
  set: {
    noun: "member",
    headers: ["Member"],
    removal: ({ name }) => ({ op: "removeMember", member: name.data }),
  },
  zset: {
    noun: "member",
    headers: ["Member", "Score"],
    removal: ({ name, value }) => ({ op: "removeScore", member: name.data, was: value!.digest }),
  },
  stream: {
    noun: "entry",
    headers: ["Id", "Fields"],
    removal: ({ name }) => ({ op: "removeEntry", id: nameOf(name.data) }),
  },
};

const PREVIEWED_FIELDS = 4;

interface CollectionProps {
  readonly target: Target;
  readonly type: CollectionType;
  readonly elements: readonly Element[];
}

export function Collection({
  onFilter,
  ...collection
}: CollectionProps & { readonly onFilter: (search: string) => void }): ReactNode {
  const { target, type, elements } = collection;
  const { noun, headers, removal } = KINDS[type];
  const [open, setOpen] = useState<{ readonly element?: Element } | null>(null);
  const actions = (element: Element): ReactNode => {
    const name = previewOf(element.name.data);
    const verb = isFixed(element) ? "View" : "Edit";
    return (
      <span className="data-actions">
        <Button small variant="quiet" aria-label={`${verb} ${name}`} onPress={() => setOpen({ element })}>
          {verb}
        </Button>
        <ActionButton
          small
          variant="quiet"
          aria-label={`Remove ${name}`}
          need={writing(target)}
          isDisabled={element.name.cut}
          confirm={{
            title: `Remove this ${noun}?`,
            body: <code>{name}</code>,
            action: "Remove",
            danger: true,
          }}
          run={() => edit(target, removal(element))}
          done="Removed."
        >
          Remove
        </ActionButton>
      </span>
    );
  };
  const columns: Column<Element>[] = [
    {
      header: headers[0],
      cell: ({ name }) => (
        <>
          <code className="data-name">{previewOf(name.data)}</code>
          {type === "stream" && <EntryTime id={nameOf(name.data)} />}
        </>
      ),
    },
    ...(headers[1] === undefined ? [] : [{ header: headers[1], cell: valueCell }]),
    { header: "Actions", end: true, cell: actions },
  ];
  const close = (): void => setOpen(null);
  return (
    <>
      <div className="data-spread">
        {type === "list" || type === "stream" ? (
          <span className="muted">{type === "list" ? "From head to tail" : "The latest first"}</span>
        ) : (
          <Field
            label={`Find ${noun}s`}
            hideLabel
            mono
            type="search"
            placeholder={`Find ${noun}s`}
            onChange={onFilter}
          />
        )}
        <OpenButton need={writing(target)} onPress={() => setOpen({})}>
          Add {noun}
        </OpenButton>
      </div>
      <Table
        label="Elements"
        columns={columns}
        rows={elements}
        rowKey={({ name }) => name.digest}
        empty={null}
      />
      {open?.element && isFixed(open.element) ? (
        <ElementView element={open.element} headers={headers} onClose={close} />
      ) : (
        open && <ElementEditor {...collection} element={open.element} onClose={close} />
      )}
    </>
  );
}

function EntryTime({ id }: { readonly id: string }): ReactNode {
  const at = timeOfStreamId(id);
  if (at === null) return null;
  const utc = new Date(at).toISOString();
  return (
    <time className="data-time" dateTime={utc} title={utc}>
      {formatTime(at, 0)}.{utc.slice(-4, -1)}
    </time>
  );
}

/** Stream entries are immutable, and saving a truncated element would lose the rest. */
const isFixed = ({ name, value, fields }: Element): boolean =>
  fields !== undefined || name.cut || value?.cut === true;

const valueCell = ({ value, fields = [], fieldCount = 0, siblings }: Element): ReactNode => (
  <>
    {value && <code>{previewOf(value.data)}</code>}{" "}
    {siblings && <Badge tone="warn">{siblings.values.length} siblings</Badge>}
    {fields.slice(0, PREVIEWED_FIELDS).map((each, index) => (
      <div key={index}>
        <code className="muted">{previewOf(each.field.data)}</code> <code>{previewOf(each.value.data)}</code>
      </div>
    ))}
    {fieldCount > PREVIEWED_FIELDS && <span className="muted">and {fieldCount - PREVIEWED_FIELDS} more</span>}
  </>
);

interface Closable {
  readonly onClose: () => void;
}

function ElementView({
  element,
  headers,
  onClose,
}: Closable & Pick<Kind, "headers"> & { readonly element: Element }): ReactNode {
  const { name, value, fields = [], fieldCount = 0 } = element;
  return (
    <Dialog title={previewOf(name.data)} onClose={onClose}>
      {element.fields && <EntryTime id={nameOf(name.data)} />}
      {name.cut && <ValueView label={headers[0]} value={name} />}
      {value && <ValueView label={headers[1]!} value={value} />}
      {fields.map((each, index) => (
        <ValueView key={index} label={labelOf(each.field.data)} value={each.value} />
      ))}
      {fieldCount > fields.length && (
        <Notice>
          These are the first {fields.length} of {fieldCount} fields.
        </Notice>
      )}
    </Dialog>
  );
}

function ElementEditor({
  target,
  type,
  elements,
  element,
  onClose,
}: CollectionProps & Closable & { readonly element: Element | undefined }): ReactNode {
  const [old, setOld] = useState(element);
  const [form, setForm] = useState(() => (element ? formOf(type, element) : EMPTY_FORM));
  const now = elements.find(({ name }) => name.digest === old?.name.digest);
  const write = async (): Promise<unknown> => edit(target, changeOf(type, form, old));
  return (
    <WriteDialog
      title={`${old ? "Edit" : "Add"} ${KINDS[type].noun}`}
      need={writing(target)}
      action="Save"
      done="Saved."
      write={write}
      onClose={onClose}
    >
      {old?.siblings && (
        <Siblings target={target} siblings={old.siblings} field={old.name.data} onResolved={onClose} />
      )}
      {now?.value && old && differs(old, now) && (
        <ChangedMeanwhile now={now.value} onKeep={() => setOld(now)} />
      )}
      <ElementFields type={type} form={form} onChange={setForm} isNew={old === undefined} />
    </WriteDialog>
  );
}
