/**
 * The WebSocket handshake of a typed client on the HTTP port; each frame carries one message. The subprotocol
 * list is the only header that a browser lets a page set, so it carries the login, and a node reads nothing
 * from an unauthenticated client. Browsers hide why a handshake was refused but expose close codes, so a
 * refusal is a close with one of these codes.
 */
import { WIRE_VERSION } from "./messages.ts";

export const WEB_PATH = "/v1/client";
export const WEB_PROTOCOL = `kvorum.${WIRE_VERSION}`;

/** 4000 and above are the application's own. */
export const CLOSE_CODES = {
  "bad-request": 4400,
  unauthenticated: 4401,
  forbidden: 4403,
  throttled: 4429,
  unreachable: 4503,
} as const;

const LOGIN = /^login\.([\w-]*)\.([\w-]*)$/;

export function webProtocols(login: { readonly user: string; readonly password: string } | null): string[] {
  if (login === null) return [WEB_PROTOCOL];
  return [WEB_PROTOCOL, `login.${toToken(login.user)}.${toToken(login.password)}`];
}

/** Parses the login from the header. Null if there is none. */
export function loginOf(header: string): { readonly user: string; readonly password: Uint8Array } | null {
  for (const protocol of header.split(",")) {
    const match = LOGIN.exec(protocol.trim());
    if (match !== null)
      return { user: new TextDecoder().decode(fromToken(match[1]!)), password: fromToken(match[2]!) };
  }
  return null;
}

/** base64url without padding: all of it may stand in a header's token. */
function toToken(text: string): string {
  const binary = String.fromCharCode(...new TextEncoder().encode(text));
  return btoa(binary).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

function fromToken(token: string): Uint8Array {
  return Uint8Array.from(atob(token.replaceAll("-", "+").replaceAll("_", "/")), (char) => char.charCodeAt(0));
}
