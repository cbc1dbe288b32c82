/** One element of any type: its fields in a dialog, and the change that they make. */
import type { ReactNode } from "react";
import { unreachable } from "../../../../src/core/assert.ts";
import { Button, Field, Select } from "../../ui/index.ts";
import type { EditedType } from "../place.ts";
import { nameOf, parseName } from "../text/bytes.ts";
import { bytesOf, type Draft, draftOf } from "../text/draft.ts";
import type { Change, Element } from "./calls.ts";
import { ValueField } from "./value-field.tsx";

/** `value` is the member in sets and sorted sets. */
interface Pair {
  readonly field: string;
  readonly value: Draft;
}

interface Form {
  /** Only an entry of a stream has several. */
  readonly pairs: readonly Pair[];
  readonly score: string;
  readonly at: "head" | "tail";
}

const NO_PAIR: Pair = { field: "", value: draftOf("") };
export const EMPTY_FORM: Form = { pairs: [NO_PAIR], score: "0", at: "tail" };

const hasMembers = (type: EditedType): boolean => type === "set" || type === "zset";

export const formOf = (type: EditedType, { name, value }: Element): Form => ({
  ...EMPTY_FORM,
  pairs: [{ field: nameOf(name.data), value: draftOf((hasMembers(type) ? name : value!).data) }],
  score: type === "zset" ? nameOf(value!.data) : "",
});

/** `old`: the element as it was read; without it, a new one. Throws if a value does not fit its format. */
export function changeOf(type: EditedType, { pairs, score, at }: Form, old?: Element): Change {
  const fields = pairs.map((pair) => ({ field: parseName(pair.field), value: bytesOf(pair.value) }));
  const { field, value } = fields[0]!;
  const was = old?.value?.digest ?? null;
  switch (type) {
    case "string":
      return { op: "setValue", value };
    case "hash":
      return old?.siblings
        ? { op: "resolve", token: old.siblings.token, field, value }
        : { op: "setField", field, value, was };
    case "list":
      return old
        ? { op: "setElement", index: Number(old.name.data), value, was }
        : { op: "pushElement", value, at };
    case "set":
      return { op: "addMember", member: value, ...(old && { replaces: old.name.data }) };
    case "zset":
      return { op: "setScore", member: value, score: score.trim(), was };
    case "stream":
      return { op: "appendEntry", fields };
    default:
      return unreachable(type);
  }
}

interface ElementFieldsProps {
  readonly type: EditedType;
  readonly form: Form;
  readonly onChange: (form: Form) => void;
  readonly isNew: boolean;
}

export function ElementFields({ type, form, onChange, isNew }: ElementFieldsProps): ReactNode {
  const setPairs = (pairs: readonly Pair[]): void => onChange({ ...form, pairs });
  return (
    <>
      {form.pairs.map((pair, index) => (
        <div className="stack" key={index}>
          {(type === "hash" || type === "stream") && (
            <Field
              label="Field"
              mono
              isReadOnly={!isNew}
              value={pair.field}
              onChange={(field) => setPairs(form.pairs.with(index, { ...pair, field }))}
            />
          )}
          <ValueField
            label={hasMembers(type) ? "Member" : "Value"}
            isReadOnly={type === "zset" && !isNew}
            draft={pair.value}
            onChange={(value) => setPairs(form.pairs.with(index, { ...pair, value }))}
          />
        </div>
      ))}
      {type === "zset" && (
        <Field
          label="Score"
          mono
          isRequired
          value={form.score}
          onChange={(score) => onChange({ ...form, score })}
        />
      )}
      {type === "list" && isNew && (
        <Select
          label="Add at the"
          options={["tail", "head"]}
          value={form.at}
          onChange={(at) => onChange({ ...form, at })}
        />
      )}
      {type === "stream" && (
        <div className="row">
          <Button small onPress={() => setPairs([...form.pairs, NO_PAIR])}>
            Another field
          </Button>
          {form.pairs.length > 1 && (
            <Button small onPress={() => setPairs(form.pairs.slice(0, -1))}>
              Remove the last field
            </Button>
          )}
        </div>
      )}
    </>
  );
}
