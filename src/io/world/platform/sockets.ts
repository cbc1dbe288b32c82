/** Sockets between the processes of one machine: Unix sockets, and named pipes on Windows. */
import { IS_LINUX, IS_WINDOWS } from "./system.ts";

/** Windows has no socket files that Node can listen on. */
export const HAS_SOCKET_FILES = !IS_WINDOWS;

/**
 * Wine lets a second process listen on a named pipe. So on Windows, first ask whether somebody answers there.
 */
export const REFUSES_TAKEN_ADDRESSES = !IS_WINDOWS;

/**
 * The address of a local socket that has no file, so that the system frees it when its process dies: an
 * abstract socket on Linux, a named pipe on Windows. Null where there is neither.
 */
export function filelessSocket(name: string): string | null {
  if (IS_LINUX) return `\0${name}`;
  return IS_WINDOWS ? `\\\\.\\pipe\\${name}` : null;
}
