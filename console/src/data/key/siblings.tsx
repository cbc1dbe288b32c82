/** Shows the concurrent values (siblings) of a key. */
import type { ReactNode } from "react";
import { ActionButton, Notice } from "../../ui/index.ts";
import type { Bytes } from "../text/bytes.ts";
import { type Contents, edit, type Target, writing } from "./calls.ts";
import { ValueView } from "./value-field.tsx";

interface SiblingsProps {
  readonly target: Target;
  readonly siblings: NonNullable<Contents["siblings"]>;
  readonly field?: Bytes;
  readonly onResolved: () => void;
}

/** Concurrent values of a register or field in a keyspace that merges. */
export function Siblings({
  target,
  siblings: { token, values },
  field,
  onResolved,
}: SiblingsProps): ReactNode {
  const place = field === undefined ? {} : { field };
  return (
    <>
      <Notice tone="warn" title={`${values.length} concurrent values`}>
        Their writers did not know of each other. Reads get the first. Keep one, or save a value that merges
        them.
      </Notice>
      {values.map((value, index) => (
        <div className="data-sibling" key={`${index}${value.digest}`}>
          <ValueView label={`Sibling ${index + 1}`} value={value} />
          <ActionButton
            small
            need={writing(target)}
            isDisabled={value.cut}
            done="Resolved."
            run={(send) =>
              edit(send, target, { op: "resolve", token, value: value.data, ...place }).then(onResolved)
            }
          >
            Keep sibling {index + 1}
          </ActionButton>
        </div>
      ))}
    </>
  );
}
