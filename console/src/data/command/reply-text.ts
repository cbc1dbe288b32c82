/** Replies as redis-cli shows them, but text in any language and with several lines stays readable. */
import { binaryOf, type Bytes, escaped, nameOf } from "../text/bytes.ts";

export type Reply =
  | null
  | Bytes
  | { integer: number | string }
  | { status: string }
  | { error: string }
  | Reply[];

function quoted(bytes: Bytes): string {
  if (typeof bytes !== "string") return `"${nameOf(bytes).replaceAll('"', '\\"')}"`;
  const text = bytes.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n");
  return `"${text.replace(/[\p{Cc}\p{Cf}]/gu, (char) => escaped(binaryOf(char)))}"`;
}

export function replyText(reply: Reply, indent = ""): string {
  if (reply === null) return "(nil)";
  if (typeof reply === "string") return indent === "" && /\n./s.test(reply) ? reply : quoted(reply);
  if ("base64" in reply) return quoted(reply);
  if ("integer" in reply) return `(integer) ${reply.integer}`;
  if ("status" in reply) return reply.status;
  if ("error" in reply) return `(error) ${reply.error}`;
  const width = String(reply.length).length;
  const inner = indent + " ".repeat(width + 2);
  const lines = reply.map((item, i) => `${String(i + 1).padStart(width)}) ${replyText(item, inner)}`);
  return lines.join(`\n${indent}`) || "(empty array)";
}
