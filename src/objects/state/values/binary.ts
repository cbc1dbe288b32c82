/** Typed arrays and `Buffer`, which are all stored as their bytes and the name of their type. */
import { binaryBytes, binaryString, sameBytes } from "../../../core/bytes.ts";
import { storedType } from "./old-data/old-calls.ts";

const TYPED_ARRAY = /^((Int|Uint)(8|16|32)|Uint8Clamped|Float(32|64)|Big(Int|Uint)64)Array$/;

export const BUFFER = "Buffer";

/** Empty for a `Uint8Array`, and undefined for what cannot be stored, such as a subclass. */
export function binaryTypeOf(value: object): string | undefined {
  if (!ArrayBuffer.isView(value)) return undefined;
  const { name } = value.constructor;
  if (name === "Uint8Array") return "";
  return name === BUFFER || TYPED_ARRAY.test(name) ? storedType(name) : undefined;
}

/** Shares the memory of `view`. */
export const bytesIn = (view: ArrayBufferView): Uint8Array =>
  new Uint8Array(view.buffer, view.byteOffset, view.byteLength);

/** As `sameBytes`, and many times faster for long arrays where there is a `Buffer`. */
export function sameMemory(one: Uint8Array, other: Uint8Array): boolean {
  const native = Reflect.get(globalThis, BUFFER) as { compare(...both: Uint8Array[]): number } | undefined;
  return native === undefined || one.length < 64 ? sameBytes(one, other) : native.compare(one, other) === 0;
}

/** `bytes` must fill their buffer. Where there is no `Buffer`, as in web pages, one stays a `Uint8Array`. */
export function viewOf(type: string, bytes: Uint8Array): ArrayBufferView {
  if (type === "") return bytes;
  const Type: unknown = Reflect.get(globalThis, type);
  if (type === BUFFER)
    return (Type as { from(buffer: ArrayBufferLike): Uint8Array } | undefined)?.from(bytes.buffer) ?? bytes;
  if (!TYPED_ARRAY.test(type)) throw new TypeError("the type of an array is unknown");
  return new (Type as new (buffer: ArrayBufferLike) => ArrayBufferView)(bytes.buffer);
}

/** A JSON string. A leading space marks a `Buffer`. */
export const base64Text = (bytes: Uint8Array, type = ""): string =>
  `"${type === BUFFER ? " " : ""}${btoa(binaryString(bytes))}"`;

export const markedType = (base64: string): string => (base64.startsWith(" ") ? BUFFER : "");

export const bytesOfBase64 = (base64: string): Uint8Array => binaryBytes(atob(base64.trimStart()));
