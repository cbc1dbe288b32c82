/** Small helpers to read arguments and to make replies. */
import { binaryString } from "../../core/bytes.ts";
import { Failure, MapReply, type Reply } from "../../core/reply.ts";

/** A bulk string. */
export const bulk = (text: string): Uint8Array => Buffer.from(text, "utf8");
export const bulks = (texts: readonly string[]): readonly Uint8Array[] => texts.map(bulk);

/** An option's name, in upper case. */
export const word = (arg: Uint8Array | undefined): string =>
  arg === undefined || arg.length > 64 ? "" : textOf(arg).toUpperCase();

/**
 * Parses an integer as Redis does: no sign but `-`, no leading zeros. Undefined if invalid or not a safe
 * integer.
 */
export function integer(arg: Uint8Array | undefined): number | undefined {
  if (arg === undefined || arg.length > 17) return undefined;
  const text = textOf(arg);
  if (!/^(?:0|-?[1-9][0-9]*)$/.test(text)) return undefined;
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : undefined;
}

/** A map reply whose keys are texts. */
export const mapReply = (fields: Readonly<Record<string, Reply>>): MapReply =>
  new MapReply(Object.entries(fields).map(([name, value]) => [bulk(name), value]));

/** An option that was not understood, in Redis' words. */
export const unrecognized = (what: string, arg: Uint8Array): Failure =>
  new Failure(`ERR ${what} '${printable(arg, arg.length)}'`);

// Errors of the RESP endpoint, worded as in Redis.

/** How much of a client's own words an error repeats. */
const ECHOED_BYTES = 128;

/** Text of any bytes; what is not UTF-8 shows as the replacement character. */
export const textOf = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("utf8");

/** As C prints it: up to the first NUL, and no more than `limit` bytes. */
export function printable(bytes: Uint8Array, limit: number): string {
  const end = bytes.indexOf(0);
  return binaryString(bytes.subarray(0, end < 0 ? limit : Math.min(end, limit)));
}

export function unknownCommand(name: Uint8Array, args: readonly Uint8Array[]): Failure {
  let echoed = "";
  for (const arg of args) {
    if (echoed.length >= ECHOED_BYTES) break;
    echoed += `'${printable(arg, ECHOED_BYTES - echoed.length)}' `;
  }
  const shown = printable(name, ECHOED_BYTES);
  return new Failure(`ERR unknown command '${shown}', with args beginning with: ${echoed}`);
}

export const unknownSubcommand = (container: string, subcommand: Uint8Array): Failure =>
  new Failure(
    `ERR unknown subcommand '${printable(subcommand, ECHOED_BYTES)}'. Try ${container.toUpperCase()} HELP.`,
  );
