/** Bytes to read or edit, as text, JSON or hex. */
import { type ReactNode, useState } from "react";
import { Button, Field, formatBytes, Notice } from "../../ui/index.ts";
import { previewOf } from "../text/bytes.ts";
import { type Draft, draftOf, type Format, reformatted } from "../text/draft.ts";
import type { Shown } from "./calls.ts";
import { HexView, JsonView } from "./viewers.tsx";

const FORMATS: Readonly<Record<Format, string>> = { text: "Text", json: "JSON", hex: "Hex" };
const MAX_ROWS = 16;

interface ValueFieldProps {
  readonly label: string;
  readonly draft: Draft;
  readonly onChange: (draft: Draft) => void;
  readonly isReadOnly?: boolean;
  /** JSON and hex begin in their viewer, not in the editor. */
  readonly viewsFirst?: boolean;
}

export function ValueField({
  label,
  draft,
  onChange,
  isReadOnly = false,
  viewsFirst = isReadOnly,
}: ValueFieldProps): ReactNode {
  const [refused, setRefused] = useState<{ draft: Draft; why: string }>();
  const [wantsViewer, setWantsViewer] = useState(viewsFirst);
  const hasViewer = draft.format !== "text" && draft.text !== "";
  const views = hasViewer && wantsViewer && !draft.isTouched;
  const choose = (format: Format, viewer = wantsViewer): void => {
    try {
      onChange(reformatted(draft, format));
      setWantsViewer(viewer);
    } catch (error) {
      setRefused({ draft, why: (error as Error).message });
    }
  };
  const lines = Math.max(3, draft.text.split("\n", MAX_ROWS).length, Math.ceil(draft.text.length / 50));
  return (
    <div className="field">
      <div className="data-spread">
        <span className="label" aria-hidden>
          {label}
        </span>
        <div className="row">
          {hasViewer && !isReadOnly && (
            <Button small onPress={() => (views ? setWantsViewer(false) : choose(draft.format, true))}>
              {views ? "Edit" : "View"}
            </Button>
          )}
          <div className="data-formats" role="group" aria-label="Format">
            {Object.entries(FORMATS).map(([format, name]) => (
              <Button
                key={format}
                small
                variant="quiet"
                aria-pressed={format === draft.format}
                onPress={() => choose(format as Format)}
              >
                {name}
              </Button>
            ))}
          </div>
        </div>
      </div>
      {views && draft.format === "json" && <JsonView label={label} json={draft.text} />}
      {views && draft.format === "hex" && <HexView label={label} bytes={draft.source} />}
      {!views && (
        <Field
          label={label}
          hideLabel
          mono
          rows={Math.min(lines, MAX_ROWS)}
          isReadOnly={isReadOnly}
          value={draft.text}
          onChange={(text) => onChange({ ...draft, text, isTouched: true })}
        />
      )}
      {refused?.draft === draft && (
        <p className="field-error" role="alert">
          {refused.why}
        </p>
      )}
    </div>
  );
}

export function ValueView({ label, value }: { readonly label: string; readonly value: Shown }): ReactNode {
  const [draft, setDraft] = useState(() => draftOf(value.data));
  return (
    <>
      <ValueField label={label} draft={draft} onChange={setDraft} isReadOnly />
      {value.cut && (
        <Notice>This is the beginning of {formatBytes(value.size)}, too much to edit here.</Notice>
      )}
    </>
  );
}

export function ChangedMeanwhile({
  now,
  onKeep,
}: {
  readonly now: Shown;
  readonly onKeep: () => void;
}): ReactNode {
  return (
    <Notice
      tone="warn"
      title="Changed while you were editing"
      actions={
        <Button small onPress={onKeep}>
          Let mine replace it
        </Button>
      }
    >
      It is now <code>{previewOf(now.data)}</code>
    </Notice>
  );
}
