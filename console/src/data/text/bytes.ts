/** Lossless text representations of keys and values, which are bytes. */
import { binaryBytes, binaryString } from "../../../../src/core/bytes.ts";

/** Bytes as the HTTP API encodes them. */
export type Bytes = string | { readonly base64: string };

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** One character for each byte. */
export const binaryOf = (bytes: Bytes): string =>
  typeof bytes === "string" ? binaryString(new TextEncoder().encode(bytes)) : atob(bytes.base64);

export function fromBinary(binary: string): Bytes {
  try {
    return utf8.decode(binaryBytes(binary));
  } catch (error) {
    if (error instanceof TypeError) return { base64: btoa(binary) };
    throw error;
  }
}

/** For `keyEncoding=base64url`, which also carries "", "." and "..". */
export const inUrl = (bytes: Bytes): string =>
  btoa(binaryOf(bytes)).replaceAll("+", "-").replaceAll("/", "_") || "=";

/** In a link, a name that is not text goes into the parameter with the suffix 64. */
export const inQuery = (parameter: string, name: Bytes): Record<string, string> =>
  typeof name === "string" ? { [parameter]: name } : { [`${parameter}64`]: name.base64 };

/** Ignores a parameter that is not base64. */
export function fromQuery(query: URLSearchParams, parameter: string): Bytes | null {
  const base64 = query.get(`${parameter}64`) ?? "";
  const isBinary = /^[A-Za-z\d+/]+={0,2}$/.test(base64) && base64.length % 4 === 0;
  return isBinary ? fromBinary(atob(base64)) : query.get(parameter);
}

const digitsOf = (byte: string): string => byte.charCodeAt(0).toString(16).padStart(2, "0");
export const byteOf = (digits: string): string => String.fromCharCode(Number.parseInt(digits, 16));
export const escaped = (binary: string): string => binary.replace(/./gs, (byte) => `\\x${digitsOf(byte)}`);

/** Formats bytes on one line, with `\xNN` for invisible characters and those that would reorder the text. */
export const nameOf = (bytes: Bytes): string =>
  typeof bytes === "string"
    ? bytes.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]|^ | $|\\(?=x[\da-fA-F]{2})/gu, (char) =>
        escaped(binaryOf(char)),
      )
    : binaryOf(bytes).replace(/[^!-~]|\\/g, escaped);

export const labelOf = (bytes: Bytes): string => nameOf(bytes) || "(empty)";

/** The inverse of `nameOf`. */
export const parseName = (text: string): Bytes =>
  fromBinary(binaryOf(text).replace(/\\x([\da-fA-F]{2})/g, (_, digits: string) => byteOf(digits)));

export const hexOf = (bytes: Bytes): string =>
  binaryOf(bytes)
    .replace(/./gs, (byte, at: number) => digitsOf(byte) + (at % 16 === 15 ? "\n" : " "))
    .trimEnd();

/** Rows of `width` bytes, as `hexdump -C` has them. */
export function dumpOf(bytes: Bytes, width: number): { offset: string; hex: string; text: string }[] {
  const binary = binaryOf(bytes);
  return Array.from({ length: Math.ceil(binary.length / width) }, (_, index) => {
    const row = binary.slice(index * width, (index + 1) * width);
    const hex = row.replace(/./gs, (byte, at: number) => `${at === 8 ? " " : ""}${digitsOf(byte)} `);
    return {
      offset: (index * width).toString(16).padStart(6, "0"),
      hex: hex.trimEnd().padEnd(3 * width - (width > 8 ? 0 : 1)),
      text: row.replace(/[^ -~]/g, "."),
    };
  });
}

export function parseHex(text: string): Bytes {
  const words = text.split(/[\s,:]+|\\x|\b0x/i);
  const wrong = words.find((word) => /[^\da-f]/i.test(word) || word.length % 2 === 1);
  if (wrong !== undefined)
    throw new Error(`"${wrong.slice(0, 20)}" is not hex: write two digits for each byte.`);
  return fromBinary(words.join("").replace(/../g, byteOf));
}

const PREVIEW_LENGTH = 200;

/** The beginning, for a cell of a table. */
export function previewOf(bytes: Bytes): string {
  const text =
    typeof bytes === "string"
      ? labelOf(bytes.slice(0, PREVIEW_LENGTH + 1).replace(/\r?\n/g, "↵"))
      : hexOf({ base64: bytes.base64.slice(0, PREVIEW_LENGTH) }).replaceAll("\n", " ");
  return text.length > PREVIEW_LENGTH ? `${text.slice(0, PREVIEW_LENGTH)}…` : text;
}
