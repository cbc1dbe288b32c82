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
  useAction,
  type Work,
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
    removal: ({ name }) => ({ op: "removeMember", member: name.data, was: name.digest }),
  },
  zset: {
    noun: "member",
    headers: ["Member", "Score"],
    removal: ({ name, value }) => ({ op: "removeScore", member: name.data, was: value!.digest }),
  },
  stream: {
    noun: "entry",
    headers: ["Id", "Fields"],
    removal: ({ name }) => ({ op: "removeEntry", id: nameOf(name.data), was: name.digest }),
  },
};

const PREVIEWED_FIELDS = 4;

interface CollectionProps {
  readonly target: Target;
  readonly type: CollectionType;
  readonly elements: readonly Element[];
  /** Of a list. */
  readonly version: number | undefined;
}

/** The list's version if the element has an equal, for which a shift could otherwise exchange it unnoticed. */
const pinOf = ({ elements, version }: CollectionProps, { value }: Element): number | undefined =>
  elements.filter((each) => each.value?.digest === value?.digest).length > 1 ? version : undefined;

const pinned = (change: Change, version: number | undefined): Change =>
  "index" in change ? { ...change, version } : change;

export function Collection({
  onFilter,
  ...collection
}: CollectionProps & { readonly onFilter: (search: string) => void }): ReactNode {
  const { target, type, elements } = collection;
  const { noun, headers, removal } = KINDS[type];
  const [open, setOpen] = useState<{ readonly element?: Element } | null>(null);
  const { refusal } = useAction(writing(target));
  const isViewed = (element: Element): boolean => refusal !== null || isFixed(element);
  const actions = (element: Element): ReactNode => {
    const name = previewOf(element.name.data);
    const verb = isViewed(element) ? "View" : "Edit";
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
            body: <code>{type === "list" ? `${name}: ${previewOf(element.value!.data)}` : name}</code>,
            action: "Remove",
            danger: true,
          }}
          run={(send) => edit(send, target, pinned(removal(element), pinOf(collection, element)))}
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
      {open?.element && isViewed(open.element) ? (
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
      {(name.cut || (value === undefined && element.fields === undefined)) && (
        <ValueView label={headers[0]} value={name} />
      )}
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
  element,
  onClose,
  ...collection
}: CollectionProps & Closable & { readonly element: Element | undefined }): ReactNode {
  const { target, type, elements, version } = collection;
  const [old, setOld] = useState(element);
  const [pin] = useState(element && pinOf(collection, element));
  const [form, setForm] = useState(() => (element ? formOf(type, element) : EMPTY_FORM));
  const now = elements.find(({ name }) => name.digest === old?.name.digest);
  const write: Work = async (send) => edit(send, target, pinned(changeOf(type, form, old), pin));
  const hasShifted =
    old !== undefined && (now === undefined || differs(old, now) || version !== (pin ?? version));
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
      {type === "list" && hasShifted && (
        <Shifted old={old} candidates={pin === undefined ? elements : []} onFollow={setOld} />
      )}
      {type !== "list" && now?.value && old && differs(old, now) && (
        <ChangedMeanwhile now={now.value} onKeep={() => setOld(now)} />
      )}
      <ElementFields type={type} form={form} onChange={setForm} isNew={old === undefined} />
    </WriteDialog>
  );
}

interface ShiftedProps {
  readonly old: Element;
  /** The elements among which it can be recognized by its value. */
  readonly candidates: readonly Element[];
  readonly onFollow: (element: Element) => void;
}

/** An index names another element once the list has shifted, so the edit may only follow the value. */
function Shifted({ old, candidates, onFollow }: ShiftedProps): ReactNode {
  const [moved, another] = candidates.filter(({ value }) => value!.digest === old.value!.digest);
  if (moved === undefined || another !== undefined)
    return (
      <Notice tone="warn" title="The list has shifted or changed">
        Index {nameOf(old.name.data)} may hold another element now, so this edit cannot be saved. Copy your
        text, and open the element again.
      </Notice>
    );
  const index = nameOf(moved.name.data);
  const follow = (
    <Button small onPress={() => onFollow(moved)}>
      Edit it at index {index}
    </Button>
  );
  return (
    <Notice tone="warn" title="The list has shifted" actions={follow}>
      <code>{previewOf(moved.value!.data)}</code> is now at index {index}.
    </Notice>
  );
}
