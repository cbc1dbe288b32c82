/**
 * The login to replace, together with page/login.ts. Anybody can be a new guest, but nobody can pass for
 * another: a guest's id is the hash of a secret that only their tab has.
 *
 * With the tokens of an identity provider and the package `jose`, it becomes:
 *
 *   const { payload } = await jwtVerify(token, keys, { issuer, audience });
 *   return { id: payload.sub! };
 */
import { createHash } from "node:crypto";
import type { LoginRequest } from "kvorum-client/gateway";

/** Methods get the result as `context().caller`. Null refuses the page. */
export async function authenticate({ token }: LoginRequest) {
  return token === "" ? null : { id: createHash("sha256").update(token).digest("base64url") };
}
