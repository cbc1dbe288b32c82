/** Turns a page's token and cookies into a login that holds for a limited time. */
import type { Millis } from "../../core/replication/machine.ts";
import { recordOf } from "../state/errors.ts";
import { type Visitor, VisitorIdentity } from "../views/identity.ts";
import type { GatewayCore } from "./core.ts";
import { failure, shownFailure } from "./failures.ts";
import type { LoginRequest } from "./options.ts";
import type { Failure } from "../protocol/messages.ts";
import type { PageLink } from "./session.ts";
import type { Handshake } from "./socket.ts";

export interface Login {
  readonly identity: VisitorIdentity;
  /** On the driver's clock. */
  readonly endsAt: Millis;
  /** Since 1970; undefined if the application does not say. */
  readonly issuedAt: number | undefined;
  /** `authenticate` has gone by nothing that the browser adds by itself, so the token stands for the visitor. */
  readonly byToken: boolean;
}

export interface RefusedLogin {
  readonly error: Failure;
  /** A new attempt may succeed without the visitor's doing. */
  readonly retry: boolean;
}

export const EXPIRED = failure("unauthenticated", "The login has expired.");
export const REVOKED = failure("unauthenticated", "The login was revoked.");
const REFUSED = failure("unauthenticated", "The application has refused the login.");

/** The visitor that was given to `app.as`. A class, so that no handshake can pass for it. */
export class LocalArrival {
  readonly visitor: Visitor;
  /** The idempotency key of all calls on this connection. */
  readonly idempotencyKey: string | undefined;

  constructor(visitor: Visitor, idempotencyKey?: string) {
    this.idempotencyKey = idempotencyKey;
    this.visitor = visitor;
  }
}

export type Arrival = Handshake | LocalArrival;

type Arriving = Pick<PageLink, "inTime"> & { readonly arrival: Arrival };

export async function logIn(core: GatewayCore, link: Arriving, token = ""): Promise<Login | RefusedLogin> {
  const { arrival } = link;
  try {
    let byToken = true;
    const authenticate = (handshake: Handshake): ReturnType<typeof core.settings.authenticate> => {
      const hasCredentials = !!(handshake.headers["cookie"] || handshake.headers["authorization"]);
      // A framework's own functions read them from the context of the request, which goes unnoticed here.
      byToken = token !== "" || !hasCredentials;
      const request = requestOf(handshake, token, () => (byToken = token !== "" && !hasCredentials));
      return link.inTime("authenticate", () => core.settings.authenticate(request));
    };
    const visitor = arrival instanceof LocalArrival ? arrival.visitor : await authenticate(arrival);
    if (!visitor) return { error: REFUSED, retry: false };
    const identity = new VisitorIdentity(visitor);
    const claims = timesOfJwt(token);
    const { expiresAt = claims.expiresAt ?? Infinity, issuedAt = claims.issuedAt } = visitor;
    const lifetime = Math.min(expiresAt - core.wallTime(), core.settings.renewEvery);
    if (!(lifetime > 0)) return { error: EXPIRED, retry: true };
    return { identity, endsAt: core.clock.now() + lifetime, issuedAt, byToken };
  } catch (error) {
    const shown = shownFailure(error);
    if (shown !== null) return { error: shown, retry: false };
    // With these codes jose refuses a token, which is no fault of the server.
    if (!/^ERR_JW[TS]_/.test(String(recordOf(error).code))) core.reportRequest("authenticate", "", error);
    return { error: REFUSED, retry: true };
  }
}

function requestOf({ url, headers, address }: Handshake, token: string, onHeaders: () => void): LoginRequest {
  return {
    token,
    url,
    address,
    get cookies() {
      onHeaders();
      return cookiesOf([headers["cookie"] ?? []].flat().join(";"));
    },
    get headers() {
      onHeaders();
      const all = new Headers();
      for (const [name, values = []] of Object.entries(headers))
        if (!name.startsWith(":")) for (const value of [values].flat()) all.append(name, value);
      return all;
    },
  };
}

function cookiesOf(header: string): Record<string, string> {
  const cookies = Object.create(null) as Record<string, string>;
  for (const pair of header.split(";")) {
    const at = pair.indexOf("=");
    if (at !== -1) cookies[pair.slice(0, at).trim()] ??= unescaped(pair.slice(at + 1).trim());
  }
  return cookies;
}

function unescaped(value: string): string {
  const bare = value.replace(/^"(.*)"$/, "$1");
  try {
    return decodeURIComponent(bare);
  } catch {
    // Escaping is only a convention.
    return bare;
  }
}

/** `authenticate` has accepted the token, and these claims can only shorten a login. */
function timesOfJwt(token: string): { expiresAt?: number; issuedAt?: number } {
  const parts = token.split(".");
  if (parts.length !== 3) return {};
  try {
    const payload = atob(parts[1]!.replaceAll("-", "+").replaceAll("_", "/"));
    const { exp, iat } = JSON.parse(payload) as Record<string, unknown>;
    return {
      ...(typeof exp === "number" && { expiresAt: exp * 1000 }),
      ...(typeof iat === "number" && { issuedAt: iat * 1000 }),
    };
  } catch {
    // Another kind of token.
    return {};
  }
}
