/**
 * Parses and formats addresses, booleans and paths, for options, the command line and messages.
 * docs/reference/configuration.md lists the accepted spellings.
 */
import { isIP } from "node:net";
import { homedir } from "node:os";
import type { Address } from "../../core/world.ts";
import { IS_WINDOWS } from "../../io/world/platform/system.ts";

/**
 * Parses `host:port` (an IPv6 host in brackets) or a URL; null if invalid. Port 0 is rejected, since it
 * cannot be dialled.
 */
export function parseAddress(text: string): Address | null {
  const match = /^(?:[a-z][a-z0-9+.-]*:\/\/)?(?:\[([^\]]+)\]|([^:[\]\s/@]+)):(\d{1,5})\/?$/i.exec(
    text.trim(),
  );
  if (match === null) return null;
  const host = (match[1] ?? match[2]!).toLowerCase();
  const port = Number(match[3]);
  if (port < 1 || port > 65_535 || (match[1] !== undefined && isIP(host) !== 6)) return null;
  return { host, port };
}

/** The inverse of `parseAddress`. */
export function formatAddress(address: Address): string {
  return `${isIP(address.host) === 6 ? `[${address.host}]` : address.host}:${address.port}`;
}

/**
 * Whether only this machine can reach the host. Names other than localhost may resolve to anything, so they
 * count as remote.
 */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}

/** `true`, `yes`, `on`, `1` and their opposites, in any letter case; null when it is neither. */
export function parseBoolean(text: string): boolean | null {
  const word = text.trim().toLowerCase();
  if (["true", "yes", "on", "1", "y", "t", "enabled"].includes(word)) return true;
  return ["false", "no", "off", "0", "n", "f", "disabled"].includes(word) ? false : null;
}

const HOME_PREFIX = IS_WINDOWS ? /^(?:~|\$HOME|\$\{HOME\})(?=[\\/]|$)/ : /^(?:~|\$HOME|\$\{HOME\})(?=\/|$)/;

/**
 * Expands `~` and `$HOME`, which no shell has done for a path from a file, a variable or `--flag=`. Returns a
 * `problem` for text that would become an oddly named directory.
 */
export function parsePath(text: string): { readonly path: string } | { readonly problem: string } {
  const path = text.trim().replace(HOME_PREFIX, () => homedir());
  const strange = path.startsWith("~")
    ? "only ~ alone stands for a home directory"
    : /(?:^|\/)\$(?:\w+|\{.*\})(?=\/|$)/.test(path)
      ? "variables other than $HOME are not replaced"
      : /^[a-z][a-z0-9+.-]+:\/\//i.test(path)
        ? "that is a URL"
        : !IS_WINDOWS && /^(?:[a-z]:[\\/]|\.{0,2}\\)/i.test(path)
          ? "that is a path of Windows"
          : null;
  return strange === null ? { path } : { problem: `"${text}": ${strange}` };
}
