/** Administrative changes from any endpoint: authorizes them, hashes passwords and writes the audit log. */
import type { AdminRequest, AdminResult } from "../../api/admin.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { ChannelGrant, Grant, UserLimits } from "../../api/users.ts";
import type { Access, Need } from "./access.ts";
import type { EndpointKind } from "./audit.ts";
import { TooBusyError } from "./password.ts";
import type { Security } from "./security.ts";
import { UNDECIDED_ACCESS, whyUndecided } from "./starting.ts";
import { visiblePlan } from "./visible.ts";

/**
 * A new user needs a password; an existing one keeps omitted fields. Never pass this to a node: it contains
 * the plaintext password.
 */
export interface UserPut {
  readonly type: "user-put";
  readonly name: string;
  readonly password?: string;
  readonly grants?: readonly Grant[];
  readonly channels?: readonly ChannelGrant[];
  readonly limits?: UserLimits;
}

/** What administrators ask for. */
export type AdminInput = Exclude<AdminRequest, { readonly type: "user-set" }> | UserPut;

export interface AskedBy {
  /** What the caller may do now; null: its login is no longer valid. */
  readonly access: Access | null;
  readonly address: string;
  readonly endpoint: EndpointKind;
}

export async function administer(
  node: KvorumNode,
  security: Security,
  { access, address, endpoint }: AskedBy,
  input: AdminInput,
): Promise<AdminResult> {
  if (access === null) return { ok: false, code: "unauthenticated", message: "Nobody is logged in." };
  if (access === UNDECIDED_ACCESS)
    return { ok: false, code: node.upgradePending?.code ?? "no-leader", message: whyUndecided(node) };
  if (!access.allows(needOf(input))) {
    if (access.user !== null) security.audit.refused(access.user, address, endpoint, input.type);
    return { ok: false, code: "forbidden", message: `This needs the role admin: ${input.type}.` };
  }
  const request = await withVerifier(input, security);
  if (request === null) return { ok: false, code: "overloaded", message: "Too many logins at a time." };
  const result = await new Promise<AdminResult>((resolve) => node.admin(request, resolve));
  security.audit.changed(access.user, address, endpoint, describe(input), result.ok ? "ok" : result.code);
  return result.ok && result.plan !== undefined
    ? { ...result, plan: visiblePlan(result.plan, access) }
    : result;
}

/** A keyspace has administrators of its own; all else concerns the cluster. */
function needOf(input: AdminInput): Need {
  switch (input.type) {
    case "keyspace-create":
      return { type: "keyspace", keyspace: input.spec.name, role: "admin" };
    case "keyspace-alter":
    case "keyspace-drop":
    case "migration-start":
    case "migration-cancel":
    case "keyspace-spread":
    case "shard-promote":
    case "range-split":
    case "range-merge":
    case "range-move":
      return { type: "keyspace", keyspace: input.name, role: "admin" };
    default:
      return { type: "everywhere", role: "admin" };
  }
}

/** Returns null if hashing is too busy. An anonymous caller may create only the first user. */
async function withVerifier(input: AdminInput, security: Security): Promise<AdminRequest | null> {
  if (input.type !== "user-put") return input;
  const { name, password, grants, channels, limits } = input;
  const change = {
    type: "user-set",
    name,
    ...(grants === undefined ? {} : { grants }),
    ...(channels && { channels }),
    ...(limits && { limits }),
    ...(security.loginRequired ? {} : { first: true as const }),
  } as const;
  if (password === undefined) return change;
  try {
    return { ...change, verifier: await security.passwords.verifierOf(Buffer.from(password)) };
  } catch (error) {
    if (error instanceof TooBusyError) return null;
    throw error;
  }
}

/** For the audit: everything but the password. */
function describe(input: AdminInput): object {
  if (input.type !== "user-put") return { change: input };
  const { password, ...rest } = input;
  return { change: { ...rest, newPassword: password !== undefined } };
}
