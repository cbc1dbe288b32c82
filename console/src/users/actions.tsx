/** Actions that add and change users. */
import type { ReactNode } from "react";
import { CHANNEL_ROLES, type ChannelRole, type Role, ROLES } from "../../../src/api/users.ts";
import { call, type Need, type Output, useSession } from "../api/index.ts";
import { FormButton } from "../listing/index.ts";
import {
  ActionButton,
  Button,
  Field,
  href,
  navigate,
  Notice,
  Select,
  type Send,
  type Work,
} from "../ui/index.ts";

export type User = Output<"GET /v1/users">[number];

const ADMIN: Need = { role: "admin" };
const NO_PASSWORD = { password: "", repeated: "" };

/** A grant of either kind. */
export interface AnyGrant {
  readonly role: Role | ChannelRole;
  readonly pattern: string;
}

export const isOnChannels = (role: AnyGrant["role"]): role is ChannelRole =>
  CHANNEL_ROLES.some((each) => each === role);

export const grantsOf = ({ grants, channels = [] }: User): readonly AnyGrant[] => [
  ...grants.map(({ role, keyspace }) => ({ role, pattern: keyspace })),
  ...channels,
];

/** Throws if the user has been removed, since a change would bring it back. */
export async function present(name: string): Promise<User> {
  const user = (await call("GET /v1/users")).find((each) => each.name === name);
  if (user === undefined) throw new Error(`The user ${name} has been removed.`);
  return user;
}

function put(
  send: Send,
  {
    grants,
    ...user
  }: {
    name: string;
    password?: string;
    grants?: readonly AnyGrant[];
  },
): Promise<unknown> {
  const roles = grants && {
    grants: grants.flatMap(({ role, pattern }) =>
      isOnChannels(role) ? [] : { role, keyspace: pattern.toLowerCase() },
    ),
    channels: grants.flatMap(({ role, pattern }) => (isOnChannels(role) ? { role, pattern } : [])),
  };
  return send("POST /v1/admin", { body: { type: "user-put", ...user, ...roles } });
}

interface Bound<Value> {
  readonly value: Value;
  readonly onChange: (value: Value) => void;
}

/** Asks for the password twice, since a typo could lock the only administrator out. */
function Password({ bind }: { readonly bind: (name: keyof typeof NO_PASSWORD) => Bound<string> }): ReactNode {
  const secret = { type: "password", autoComplete: "new-password", isRequired: true };
  const same = (text: string): string | null =>
    text === bind("password").value ? null : "The passwords differ.";
  return (
    <>
      <Field
        label="New password"
        description="At least 8 characters."
        minLength={8}
        {...secret}
        {...bind("password")}
      />
      <Field label="Repeat it" validate={same} {...secret} {...bind("repeated")} />
    </>
  );
}

function Grants({ value, onChange }: Bound<readonly AnyGrant[]>): ReactNode {
  const change = (at: number, part: Partial<AnyGrant>): void =>
    onChange(value.with(at, { ...value[at]!, ...part }));
  return (
    <>
      <p className="muted">
        A role holds in a keyspace, in a pattern such as <code>shop-*</code>, or with <code>*</code> in all.
        The roles subscribe and publish hold on channels, such as <code>news:*</code>.
      </p>
      {value.map((grant, at) => (
        <div key={at} className="row listing-form">
          <Select
            label={`Role ${at + 1}`}
            hideLabel
            options={[...ROLES, ...CHANNEL_ROLES]}
            value={grant.role}
            onChange={(role) => change(at, { role })}
          />
          <Field
            label={`${isOnChannels(grant.role) ? "Channel" : "Keyspace"} ${at + 1}`}
            placeholder={isOnChannels(grant.role) ? "channel" : "keyspace"}
            hideLabel
            isRequired
            mono
            value={grant.pattern}
            onChange={(text) => change(at, { pattern: text.trim() })}
          />
          <Button
            variant="quiet"
            aria-label={`Remove role ${at + 1}`}
            onPress={() => onChange(value.toSpliced(at, 1))}
          >
            ×
          </Button>
        </div>
      ))}
      <div>
        <Button small onPress={() => onChange([...value, { role: "read", pattern: "" }])}>
          Add a role
        </Button>
      </div>
    </>
  );
}

export function AddUser({ isFirst }: { readonly isFirst: boolean }): ReactNode {
  const usual: readonly AnyGrant[] = [{ role: isFirst ? "admin" : "read", pattern: "*" }];
  return (
    <FormButton
      label="Add user"
      variant="primary"
      need={ADMIN}
      initial={{ name: "", grants: usual, ...NO_PASSWORD }}
      done="The user is added."
      submit={async ({ name: typed, password, grants }, send) => {
        const name = typed.trim();
        // The node would replace that user's password and roles.
        if ((await call("GET /v1/users")).some((user) => user.name === name))
          throw new Error(`There is a user ${name} already.`);
        await put(send, { name, password, grants });
      }}
    >
      {(bind) => (
        <>
          {isFirst && (
            <Notice tone="warn" title="Every client will need a login">
              Programs without one are refused at once, and the cluster cannot go back to having no users.
              This first one is its administrator.
            </Notice>
          )}
          <Field label="Name" isRequired autoFocus {...bind("name")} />
          <Password bind={bind} />
          {!isFirst && <Grants {...bind("grants")} />}
        </>
      )}
    </FormButton>
  );
}

export function UserActions(user: User): ReactNode {
  const { name } = user;
  const own = useSession().user === name ? " That includes your own session." : "";
  const remove: Work = async (send) => {
    await send("POST /v1/admin", { body: { type: "user-delete", name } });
    navigate(href(["users"]));
  };
  const ending = `All logins of ${name} end at once, and its token stops working if it has one.${own}`;
  return (
    <>
      <FormButton
        label="Change roles"
        need={ADMIN}
        initial={{ grants: grantsOf(user) }}
        reread={async () => ({ grants: grantsOf(await present(name)) })}
        submit={(values, send) => put(send, { name, ...values })}
        done="The roles are changed."
      >
        {(bind) => (
          <>
            <p>
              Changes apply at once, also to open connections of {name}.{own}
            </p>
            <Grants {...bind("grants")} />
          </>
        )}
      </FormButton>
      <FormButton
        label="Change password"
        need={ADMIN}
        initial={NO_PASSWORD}
        submit={({ password }, send) => present(name).then(() => put(send, { name, password }))}
        done="The password is changed."
      >
        {(bind) => (
          <>
            <p>{ending}</p>
            <Password bind={bind} />
          </>
        )}
      </FormButton>
      <ActionButton
        need={ADMIN}
        run={remove}
        confirm={{ title: `Remove ${name}?`, body: ending, action: "Remove", danger: true }}
        done="The user is removed."
      >
        Remove
      </ActionButton>
    </>
  );
}
