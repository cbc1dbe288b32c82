/** The cluster as a proxy needs it: the typed client for the directory, and HTTP for the quarantine. */
import type { Case } from "../../../api/quarantine.ts";
import { directories } from "../../../client/directory/directory.ts";
import { Remote } from "../../../client/directory/remote.ts";
import { connect } from "../../../entries/client.ts";
import { sleepUnlessAborted } from "../../../io/world/retry.ts";
import { LoginRefused, reachNode, urlOfHost } from "../../shared/remote/http-client.ts";
import { requestJson } from "../../shared/remote/http-request.ts";
import { type Login, remote, type Remote as Access } from "../../shared/remote/login.ts";
import { reachable } from "../../shared/remote/published-ports.ts";
import type { ProxyCluster } from "./proxy.ts";
import type { CaseList } from "./quarantine-coordinator.ts";

const CASE_LIST_TIMEOUT_MS = 5000;
const LOGIN_CHECK_MS = 5000;

export async function openCluster(
  urls: readonly string[],
  name: string,
  zone: string | undefined,
): Promise<ProxyCluster & { readonly loggedOut: Promise<LoginRefused>; close(): void }> {
  const access = remote();
  const { ca, encrypted } = access;
  const login = access.login && { user: access.login.user, password: access.login.password };
  const { url, status } = await reachNode(urls);
  const ports = (kind: "resp" | "http"): string[] =>
    status.nodes.map((node) => reachable(node[kind])).filter((host) => host !== "");
  let calls!: Remote;
  const db = await connect(`${encrypted ? "kvorums" : "kvorum"}://${ports("resp").join(",")}`, {
    ...login,
    ...(ca !== null && encrypted && { tls: () => ({ ca: access.ca ?? ca }) }),
    ...(zone !== undefined && { zone }),
    directories(caller, ownZone) {
      calls = new Remote(caller.driver, name, caller.defaultTimeout);
      return directories(caller, ownZone);
    },
  });
  const nodes = [...new Set([url, ...ports("http").map(urlOfHost)])];
  const closing = new AbortController();
  return {
    directory: db.directory(name),
    remote: calls,
    caseList: caseListAt(nodes, access),
    loggedOut: new Promise((resolve) => void watchLogin(nodes, login, closing.signal, resolve)),
    close() {
      closing.abort();
      db.close();
    },
  };
}

/** A change of the password ends the logins of the client's connections for good, so only a new start helps. */
async function watchLogin(
  urls: readonly string[],
  login: Login | null,
  signal: AbortSignal,
  onRefused: (refusal: LoginRefused) => void,
): Promise<void> {
  if (login === null) return;
  for (let turn = 0; await sleepUnlessAborted(LOGIN_CHECK_MS, signal); turn++) {
    const url = `${urls[turn % urls.length]!}/v1/quarantine`;
    // A node that does not answer says nothing about the login.
    const answer = await requestJson("GET", url, CASE_LIST_TIMEOUT_MS, undefined, {
      ...remote(),
      login,
    }).catch(() => null);
    if (answer?.status === 401) return onRefused(new LoginRefused(answer));
  }
}

/** Stays with a node until it fails. */
function caseListAt(urls: readonly string[], access: Access): CaseList {
  let failures = 0;
  async function ask(method: "GET" | "POST", path: string, request?: object): Promise<unknown> {
    try {
      const { ok, body } = await requestJson(
        method,
        urls[failures % urls.length] + path,
        CASE_LIST_TIMEOUT_MS,
        request,
        access,
      );
      if (!ok) throw new Error(JSON.stringify(body));
      return body;
    } catch (error) {
      failures++;
      throw error;
    }
  }
  return {
    file: async (finding) => void (await ask("POST", "/v1/admin", finding)),
    cases: async () => ((await ask("GET", "/v1/quarantine")) as { readonly cases: readonly Case[] }).cases,
  };
}
