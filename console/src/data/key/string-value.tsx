/** The editor of a string or counter. It follows the node's value until the user types. */
import { type ReactNode, useMemo, useState } from "react";
import { FileTrigger } from "react-aria-components";
import { binaryString } from "../../../../src/core/bytes.ts";
import { request } from "../../api/index.ts";
import {
  ActionButton,
  Button,
  Field,
  formatBytes,
  notify,
  useAction,
  useDraft,
  type Work,
} from "../../ui/index.ts";
import { refresh } from "../scan.tsx";
import { labelOf } from "../text/bytes.ts";
import { bytesOf, type Draft, draftOf } from "../text/draft.ts";
import { addressOf, type Contents, differs, edit, type Shown, type Target, writing } from "./calls.ts";
import { Siblings } from "./siblings.tsx";
import { ChangedMeanwhile, ValueField, ValueView } from "./value-field.tsx";

/** A larger file would stall the tab before any keyspace could refuse it. */
const MAX_UPLOAD_BYTES = 64 * 1024 * 1024;

const OF_KEY = ["keyspace", "key", "key64"];

interface StringProps {
  readonly target: Target;
  readonly value: Shown;
  readonly siblings: Contents["siblings"];
}

/** An edit in progress, with the value that it started from. */
interface Editing extends Omit<StringProps, "target"> {
  readonly draft: Draft;
  readonly isChanged: boolean;
}

export function StringValue({ target, value, siblings }: StringProps): ReactNode {
  const fresh = useMemo(() => draftOf(value.data), [value.data]);
  const [own, setOwn] = useState<Editing | null>(null);
  const looked = own?.value.digest === value.digest ? own.draft : fresh;
  const editing = own?.isChanged ? own : { value, siblings, draft: looked, isChanged: false };
  const { run, refusal, isPending } = useAction(writing(target));
  useDraft(editing.isChanged, OF_KEY);
  const save: Work = async (send) => {
    const bytes = bytesOf(editing.draft);
    await edit(
      send,
      target,
      editing.siblings
        ? { op: "resolve", token: editing.siblings.token, value: bytes }
        : { op: "setValue", value: bytes, was: editing.value.digest },
    );
    // The draft stays in sight until the node's value has been read again.
    await refresh("contents");
    setOwn(null);
  };
  const upload = (file: File): Promise<boolean> =>
    run(
      async (send) => {
        if (file.size > MAX_UPLOAD_BYTES)
          throw new Error(`A file may have ${formatBytes(MAX_UPLOAD_BYTES)} at most.`);
        const base64 = btoa(binaryString(new Uint8Array(await file.arrayBuffer())));
        await edit(send, target, { op: "setValue", value: { base64 }, was: value.digest });
        setOwn(null);
      },
      {
        done: "Saved.",
        confirm: {
          title: `Replace the value with ${file.name}?`,
          body: editing.isChanged && "What you have typed is discarded.",
          action: "Replace",
          danger: true,
        },
      },
    );
  return (
    <>
      {siblings && <Siblings target={target} siblings={siblings} onResolved={() => setOwn(null)} />}
      {differs(editing, { value, siblings }) && !isPending && (
        <ChangedMeanwhile now={value} onKeep={() => setOwn({ ...editing, value, siblings })} />
      )}
      {editing.value.cut ? (
        <ValueView key={value.digest} label="Value" value={value} />
      ) : (
        <ValueField
          label="Value"
          viewsFirst
          draft={editing.draft}
          isReadOnly={refusal !== null || isPending}
          onChange={(draft) => setOwn({ ...editing, draft, isChanged: editing.isChanged || draft.isTouched })}
        />
      )}
      <div className="data-spread">
        <div className="row">
          <Button
            variant="primary"
            isDisabled={!editing.isChanged}
            isPending={isPending}
            onPress={() => void run(save, { done: "Saved." })}
          >
            Save
          </Button>
          {editing.isChanged && <Button onPress={() => setOwn(null)}>Discard</Button>}
          {!editing.isChanged &&
            typeof value.data === "string" &&
            /^(0|-?[1-9]\d{0,18})$/.test(value.data) && <Increment target={target} />}
        </div>
        <div className="row">
          <Button small variant="quiet" onPress={() => void download(target).catch(notify)}>
            Download
          </Button>
          <FileTrigger onSelect={(files) => files?.[0] && void upload(files[0])}>
            <Button small variant="quiet" isDisabled={refusal !== null}>
              Upload
            </Button>
          </FileTrigger>
        </div>
      </div>
    </>
  );
}

function Increment({ target }: { readonly target: Target }): ReactNode {
  const [by, setBy] = useState("1");
  return (
    <div className="row data-increment">
      <ActionButton
        need={writing(target)}
        run={(send) => edit(send, target, { op: "increment", by: by.trim().replace(/^\+/, "") })}
      >
        Increment by
      </ActionButton>
      <Field label="Amount" hideLabel mono value={by} onChange={setBy} />
    </div>
  );
}

async function download(target: Target): Promise<void> {
  const response = await request("GET /v1/keyspaces/{keyspace}/keys/{key}", addressOf(target));
  const href = URL.createObjectURL(new Blob([await response.blob()], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: labelOf(target.key) }).click();
  URL.revokeObjectURL(href);
}
