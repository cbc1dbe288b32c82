/**
 * The cluster's users, as stored in the catalog. Passwords never get this far: the endpoint that receives one
 * passes on a *verifier*, against which it can be checked but from which it cannot be recovered.
 */
import type { Catalog } from "./state.ts";
import { ROLES, type Grant, EVERY_KEYSPACE, type UserSet } from "../../api/users.ts";
import { type Refusal, type Outcome, badRequest, contradiction } from "./refusal.ts";

export interface CatalogUser {
  readonly name: string;
  /** `scrypt$N$r$p$salt$key`, salt and key in base64url. */
  readonly verifier: string;
  readonly grants: readonly Grant[];
  /** The catalog version at which the verifier was set. Logins made with another one become invalid. */
  readonly credential: number;
}

const NAME = /^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$/;
const PATTERN = /^[a-z0-9._*?-]{1,63}$/;
const VERIFIER = /^scrypt(?:\$\d{1,7}){3}(?:\$[A-Za-z0-9_-]{16,128}){2}$/;
const MAX_USERS = 1000;
const MAX_GRANTS = 64;

export function setUser(catalog: Catalog, wanted: UserSet): Outcome {
  const { users } = catalog;
  const known = users.find((user) => user.name === wanted.name);
  if (wanted.first === true && users.length > 0) {
    return { code: "exists", message: "There are users already. It was not done. Log in as one of them." };
  }
  if (!NAME.test(wanted.name)) {
    return badRequest(
      `"${wanted.name}" is not a user's name: letters, digits, dots, dashes, underscores and @, at most 63, a letter or digit first.`,
    );
  }
  const verifier = wanted.verifier ?? known?.verifier;
  if (verifier === undefined) return badRequest(`The new user "${wanted.name}" needs a password.`);
  if (!VERIFIER.test(verifier))
    return badRequest("A user's verifier is not one that this version can check.");
  const grants = wanted.grants ?? known?.grants ?? [];
  const problem = checkGrants(grants);
  if (problem !== null) return badRequest(problem);
  if (known === undefined && users.length >= MAX_USERS)
    return badRequest(`There are ${MAX_USERS} users already.`);
  const user: CatalogUser = {
    name: wanted.name,
    verifier,
    grants,
    credential: known === undefined || wanted.verifier !== undefined ? catalog.version + 1 : known.credential,
  };
  const next =
    known === undefined ? [...users, user] : users.map((other) => (other === known ? user : other));
  return (
    withoutAdmin(next) ?? {
      changes: { users: next },
      detail: `user ${user.name} may ${describeGrants(user.grants)}`,
    }
  );
}

export function deleteUser(catalog: Catalog, name: string): Outcome {
  if (!catalog.users.some((user) => user.name === name)) return badRequest(`There is no user "${name}".`);
  const next = catalog.users.filter((user) => user.name !== name);
  return withoutAdmin(next) ?? { changes: { users: next }, detail: `user ${name} is deleted` };
}

/** Such as `read *, write carts`. */
export function describeGrants(grants: readonly Grant[]): string {
  return grants.length === 0
    ? "do nothing"
    : grants.map(({ keyspace, role }) => `${role} ${keyspace}`).join(", ");
}

function checkGrants(grants: readonly Grant[]): string | null {
  if (grants.length > MAX_GRANTS) return `A user has at most ${MAX_GRANTS} grants.`;
  const wrong = grants.find(({ keyspace, role }) => !PATTERN.test(keyspace) || !ROLES.includes(role));
  if (wrong === undefined) return null;
  return `"${wrong.role} ${wrong.keyspace}" is not a grant: a role (${ROLES.join(", ")}) and a keyspace's name, in which * and ? stand for others.`;
}

export const isAdministrator = ({ grants }: Pick<CatalogUser, "grants">): boolean =>
  grants.some(({ keyspace, role }) => keyspace === EVERY_KEYSPACE && role === "admin");

/** Once there are users, an admin must remain; and removing all users would turn authentication off. */
function withoutAdmin(users: readonly CatalogUser[]): Refusal | null {
  if (users.some(isAdministrator)) return null;
  return contradiction(
    `Nobody would be left who may administer the cluster: one user needs the role admin in every keyspace (${EVERY_KEYSPACE}).`,
  );
}
