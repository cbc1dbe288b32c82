/**
 * The login to replace, together with proxy.ts. Anybody can be a new guest, but nobody can pass for another: a guest's
 * id is the hash of a secret that only their browser has.
 */
import { createHash } from "node:crypto";
import type { LoginRequest } from "kvorum-client/gateway";

export const guestOf = (secret: string) => ({ id: createHash("sha256").update(secret).digest("base64url") });

/** Methods get the result as `context().caller`. Null refuses the page. Tests send a token. */
export async function authenticate({ token, cookies }: LoginRequest) {
  const secret = token || cookies["guest"];
  return secret ? guestOf(secret) : null;
}
