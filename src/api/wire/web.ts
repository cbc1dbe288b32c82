/**
 * How a typed client reaches the HTTP port: by WebSocket, one message a frame. Browsers let a page set no header but the list of
 * subprotocols, so the login stands there, and a node reads nothing of whom it does not know. A page is not told
 * why a handshake was refused, but it is told why a WebSocket was closed: a refusal is a close with one of these codes.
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

/** From the header; null where there is none. */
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
