/** Calls a method of a served object, and shows the result. */
import { type ReactNode, useEffect, useRef, useState } from "react";
import { eventParser, type Input } from "../api/index.ts";
import { Block, FormButton } from "../listing/index.ts";
import { Card, Field } from "../ui/index.ts";
import { valueLines } from "./value-text.ts";

const CALL = "POST /v1/keyspaces/{keyspace}/objects/{name}/call";
const MAX_SHOWN_LENGTH = 65_536;

function argumentsOf(text: string): unknown[] {
  try {
    return JSON.parse(`[${text}]`) as unknown[];
  } catch (cause) {
    throw new Error("The arguments are not JSON. Put text in double quotes, and commas between them.", {
      cause,
    });
  }
}

function visitorOf(text: string): { id: string } {
  try {
    return text.startsWith("{") ? (JSON.parse(text) as { id: string }) : { id: text };
  } catch (cause) {
    throw new Error("The visitor is not JSON. Put names and text in double quotes.", { cause });
  }
}

interface End {
  readonly result?: unknown;
  readonly error?: { readonly message: string };
}

const textOf = ({ result, error }: End): string =>
  error === undefined ? (JSON.stringify(result) ?? "undefined") : `Failed: ${error.message}`;

/** Shows the latest items as they come, one a line. */
async function showStream(response: Response, show: (text: string) => void): Promise<void> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  const parse = eventParser();
  for (let text = ""; ;) {
    show(text);
    const chunk = await reader.read().catch(() => null);
    if (chunk === null || chunk.done) return show(`${text}Failed: the connection was lost.`);
    for (const { event, data } of parse(chunk.value)) {
      if (event === "end") return show(text + textOf(data as End));
      text = `${text}${JSON.stringify(data)}\n`.slice(-MAX_SHOWN_LENGTH);
    }
  }
}

export function CallMethod(input: Pick<Input<typeof CALL>, "params" | "query">): ReactNode {
  const [last, setLast] = useState<{ readonly method: string; readonly text: string } | null>(null);
  const reading = useRef<AbortController | null>(null);
  useEffect(() => () => reading.current?.abort(), []);
  const button = (
    <FormButton
      label="Call method"
      need={{ role: "call", keyspace: input.params.keyspace }}
      initial={{ method: "", args: "", visitor: "" }}
      submit={async ({ method, args, visitor }, send) => {
        const body = {
          method: method.trim(),
          args: argumentsOf(args),
          ...(visitor.trim() !== "" && { visitor: visitorOf(visitor.trim()) }),
        };
        reading.current?.abort();
        const { signal } = (reading.current = new AbortController());
        const response = await send.raw(CALL, { ...input, body }, signal);
        const show = (text: string): void =>
          signal.aborted ? undefined : setLast({ method: body.method, text });
        if (response.headers.get("content-type")?.startsWith("text/event-stream"))
          void showStream(response, show);
        else show(textOf((await response.json()) as End));
      }}
    >
      {(bind) => (
        <>
          <Field label="Method" mono autoFocus {...bind("method")} />
          <Field
            label="Arguments"
            description='JSON, separated by commas: "ada", 12'
            rows={4}
            mono
            {...bind("args")}
          />
          <Field
            label="As visitor"
            description='Optional: an id, or JSON such as {"id":"ada","team":1}. Needs the role write.'
            mono
            {...bind("visitor")}
          />
        </>
      )}
    </FormButton>
  );
  return (
    <Card title="Call" description="Runs a method at the object's owner." actions={button}>
      {last && <Block title={`Result of ${last.method}()`} value={last.text} format={valueLines} />}
    </Card>
  );
}
