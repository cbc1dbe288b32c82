/** The logged-in user, and whether the console may write, as last reported by the node. */
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { createContext, use } from "react";
import { Access } from "../../../src/server/security/access.ts";
import { call, type Output, setToken } from "./client.ts";
import { queryClient, SESSION_KEY } from "./queries.ts";

export type Session = Output<"GET /v1/console">;

const ASK_EVERY_MS = 5_000;
/** A timeout, because a paused node accepts connections but never answers. */
const SILENCE_MS = 5_000;

export const SessionContext = createContext<Session | null>(null);

export const useSession = (): Session => use(SessionContext)!;

export const useSessionQuery = (): UseQueryResult<Session> =>
  useQuery({
    queryKey: SESSION_KEY,
    queryFn: ({ signal }) =>
      call("GET /v1/console", {}, AbortSignal.any([signal, AbortSignal.timeout(SILENCE_MS)])),
    refetchInterval: ASK_EVERY_MS,
    refetchOnWindowFocus: true,
  });

/** A required role, in one keyspace or, if none is given, in all. `publish`: on some channel. */
export interface Need {
  readonly role: "call" | "read" | "write" | "admin" | "publish";
  readonly keyspace?: string;
}

export function hasRole({ user, grants, channels }: Session, { role, keyspace }: Need): boolean {
  const access = new Access(user, grants, channels);
  if (role === "publish") return access.allows({ type: "channel", role });
  return keyspace === undefined ? access.everywhere(role) : access.in(keyspace, role);
}

/** Whether unlocking would let the user change anything. */
export const couldWrite = ({ writes, grants, channels = [] }: Session): boolean =>
  writes !== "never" && [...grants, ...channels].some(({ role }) => role !== "read" && role !== "subscribe");

const refresh = (): Promise<void> => queryClient.invalidateQueries({ queryKey: SESSION_KEY });

export async function logIn(name: string, password: string): Promise<void> {
  setToken((await call("POST /v1/console/login", { body: { name, password } })).token);
  // Drop the previous user's cached data.
  await queryClient.resetQueries();
}

/** Ends all logins of this browser at the nodes. */
export async function logOut(): Promise<void> {
  await call("POST /v1/console/logout", {}, AbortSignal.timeout(SILENCE_MS));
}

export async function allowWrites(allow: boolean): Promise<void> {
  setToken((await call("PUT /v1/console/writes", { body: { allow } })).token);
  await refresh();
}
