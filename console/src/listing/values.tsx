/** Displays user-written names and values, which come in the HTTP API's encoding. */
import type { ReactNode } from "react";
import { HexView, JsonView } from "../data/key/viewers.tsx";
import type { Bytes } from "../data/text/bytes.ts";
import { isJsonDocument, type JsonLine } from "../data/text/json.ts";
import { formatCount } from "../ui/index.ts";

export { fromQuery, inQuery, inUrl as base64url } from "../data/text/bytes.ts";
export type JsonBytes = Bytes;

const LINE_CHARACTERS = 80;
const BLOCK_CHARACTERS = 20_000;
const MAX_JSON_CHARACTERS = 256 * 1024;

function textOf(value: JsonBytes, most: number): string {
  if (typeof value === "string") return value.slice(0, most + 1);
  return atob(value.base64)
    .slice(0, most + 1)
    .replace(/[^ -~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

export function lineOf(value: JsonBytes, most = LINE_CHARACTERS): string {
  const text = textOf(value, most);
  return text.length > most ? `${text.slice(0, most)}…` : text || '""';
}

export const Line = ({ value }: { readonly value: JsonBytes }): ReactNode => <code>{lineOf(value)}</code>;

/** Renders nothing for null. */
export function Block({
  title,
  value,
  format,
}: {
  readonly title: string;
  readonly value: JsonBytes | null;
  readonly format?: (json: string) => JsonLine[];
}): ReactNode {
  if (value === null) return null;
  return (
    <>
      <h3>{title}</h3>
      {typeof value !== "string" ? (
        <HexView label={title} bytes={value} />
      ) : value.length <= MAX_JSON_CHARACTERS && isJsonDocument(value) ? (
        <JsonView label={title} json={value} format={format} />
      ) : (
        <Text value={value} />
      )}
    </>
  );
}

function Text({ value }: { readonly value: string }): ReactNode {
  const text = lineOf(value, BLOCK_CHARACTERS);
  return (
    <>
      <pre>{text}</pre>
      {text.length > BLOCK_CHARACTERS && (
        <p className="muted">Cut after {formatCount(BLOCK_CHARACTERS)} characters.</p>
      )}
    </>
  );
}
