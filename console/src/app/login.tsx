/** The login form. */
import { useMutation } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { hasCode, logIn, RETRY_MS } from "../api/index.ts";
import { Button, Field, Notice } from "../ui/index.ts";

export function Login(): ReactNode {
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  const login = useMutation({
    mutationFn: () => logIn(name.trim(), password),
    gcTime: 0,
    // A node that is starting answers so.
    retry: (_count, error) => hasCode(error, "no-leader"),
    retryDelay: RETRY_MS,
  });
  return (
    <main className="login" tabIndex={-1}>
      <form
        className="card stack"
        onSubmit={(event) => {
          event.preventDefault();
          login.mutate();
        }}
      >
        <h1>Log in</h1>
        <p className="muted">With the same user and password as in redis-cli or the HTTP API.</p>
        <Field
          label="User"
          name="username"
          autoComplete="username"
          value={name}
          onChange={setName}
          isRequired
          autoFocus
        />
        <Field
          label="Password"
          name="password"
          type="password"
          autoComplete="current-password"
          value={password}
          onChange={setPassword}
          isRequired
        />
        {login.isPending && login.failureReason && (
          <Notice title={login.failureReason.message}>Trying again…</Notice>
        )}
        {login.error && <Notice tone="bad" title={login.error.message} />}
        <Button type="submit" variant="primary" isPending={login.isPending}>
          Log in
        </Button>
      </form>
    </main>
  );
}
