/**
 * The cluster's users, as stored in the catalog. Passwords never get this far: the endpoint that receives one
 * passes on a *verifier*, against which it can be checked but from which it cannot be recovered.
 */
import {
  CHANNEL_ROLES,
  type ChannelGrant,
  EVERY_KEYSPACE,
  type Grant,
  ROLES,
  type UserLimits,
  type UserSet,
} from "../../api/users.ts";
import { plural } from "../../core/text/plural.ts";
import { SINCE } from "../../core/versions.ts";
import { badRequest, contradiction, type Outcome, type Refusal } from "./refusal.ts";
import { type Catalog, type CatalogUser, clusterVersion } from "./state.ts";

const NAME = /^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$/;
const PATTERN = /^[a-z0-9._*?-]{1,63}$/;
const CHANNEL_PATTERN = /^[^\s\p{Cc}?[\]\\]{1,128}$/u;
const VERIFIER = /^scrypt(?:\$\d{1,7}){3}(?:\$[A-Za-z0-9_-]{16,128}){2}$/;
const MAX_USERS = 1000;
const MAX_GRANTS = 64;

export function setUser(catalog: Catalog, wanted: UserSet): Outcome {
  const { users } = catalog;
  const known = users.find((user) => user.name === wanted.name);
  if (wanted.first === true && users.length > 0) {
    return { code: "exists", message: "There are users already. It was not done. Log in as one of them." };
  }
  const { restoredFrom } = wanted;
  const keepsRecord = clusterVersion(catalog) >= SINCE.deletedUsers;
  if (keepsRecord && restoredFrom !== undefined && mayHaveDeletedUsers(catalog, restoredFrom))
    return contradiction(`The user "${wanted.name}" may have been deleted, and is not restored.`);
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
  const channels = wanted.channels ?? known?.channels ?? [];
  // An administrator must always get through, if only to change limits.
  const isExempt = isAdministrator({ grants });
  const limits = wanted.limits ?? (isExempt ? undefined : known?.limits) ?? {};
  if (isExempt && hasLimits(limits)) return badRequest("An administrator of the cluster cannot have limits.");
  const problem = checkGrants(grants) ?? checkChannels(channels) ?? checkLimits(limits);
  if (problem !== null) return badRequest(problem);
  if (known === undefined && users.length >= MAX_USERS)
    return badRequest(`There are ${MAX_USERS} users already.`);
  const user: CatalogUser = {
    name: wanted.name,
    verifier,
    grants,
    ...(channels.length > 0 && { channels }),
    ...(hasLimits(limits) && { limits }),
    credential: known === undefined || wanted.verifier !== undefined ? catalog.version + 1 : known.credential,
  };
  const next =
    known === undefined ? [...users, user] : users.map((other) => (other === known ? user : other));
  const record = {
    ...(users.length === 0 && { hasEveryUser: true }),
    ...(restoredFrom !== undefined && { usersFrom: restoredFrom }),
  };
  return (
    withoutAdmin(next) ?? {
      changes: { users: next, ...(keepsRecord && record) },
      detail: `user ${user.name} may ${describeGrants(grants, channels)}${hasLimits(limits) ? `; at each node ${describeLimits(limits)}` : ""}`,
    }
  );
}

export function deleteUser(catalog: Catalog, name: string): Outcome {
  if (!catalog.users.some((user) => user.name === name)) return badRequest(`There is no user "${name}".`);
  const next = catalog.users.filter((user) => user.name !== name);
  const changes = { users: next, ...(catalog.hasEveryUser === true && { hasEveryUser: false }) };
  return withoutAdmin(next) ?? { changes, detail: `user ${name} is deleted` };
}

/**
 * If so, a restore adds no users, since it cannot tell a lost one from a deleted one. The last user always stays.
 * A cluster that got its users from a backup does not know who was deleted before that, so it trusts only that
 * backup's users, whose digest is `restoredFrom`.
 */
export const mayHaveDeletedUsers = (
  { users, hasEveryUser, usersFrom }: Catalog,
  restoredFrom?: string,
): boolean =>
  users.length > 0 && (hasEveryUser !== true || (usersFrom !== undefined && usersFrom !== restoredFrom));

/** Such as `read *, write carts, publish news:*`. */
export function describeGrants(grants: readonly Grant[], channels: readonly ChannelGrant[] = []): string {
  const all = [
    ...grants.map(({ keyspace, role }) => `${role} ${keyspace}`),
    ...channels.map(({ pattern, role }) => `${role} ${pattern}`),
  ];
  return all.join(", ") || "do nothing";
}

/** Such as `10 connections, 500 requests/s`. Empty without limits. */
export function describeLimits({ connections, requestsPerSecond, bytesPerSecond }: UserLimits = {}): string {
  return [
    connections && plural(connections, "connection"),
    requestsPerSecond && `${plural(requestsPerSecond, "request")}/s`,
    bytesPerSecond && `${plural(bytesPerSecond, "byte")}/s`,
  ]
    .filter(Boolean)
    .join(", ");
}

const hasLimits = (limits: UserLimits): boolean => Object.keys(limits).length > 0;

const checkLimits = (limits: UserLimits): string | null =>
  Object.values(limits).every((limit) => Number.isSafeInteger(limit) && limit > 0)
    ? null
    : "A user's limit is a whole number above zero.";

function checkChannels(channels: readonly ChannelGrant[]): string | null {
  if (channels.length > MAX_GRANTS) return `A user has at most ${MAX_GRANTS} grants for channels.`;
  const wrong = channels.find(
    ({ pattern, role }) => !CHANNEL_PATTERN.test(pattern) || !CHANNEL_ROLES.includes(role),
  );
  if (wrong === undefined) return null;
  return (
    `"${wrong.role} ${wrong.pattern}" is not a grant: subscribe or publish, and a channel's name of at most 128 characters, ` +
    `in which * stands for any text. Spaces, ?, [, ] and \\ are not allowed.`
  );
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
