/**
 * Determines which cluster a command targets. KVORUM_URL may name any client port of its nodes; the protocol
 * there is found by probing (`endpoint-probe.ts`).
 */
import { editDistance } from "../../../core/text/edit-distance.ts";
import { parseAddress } from "../../../server/options/notation.ts";
import { usage } from "../failure.ts";
import { type Environment, variable } from "../input/environment.ts";

export interface Target {
  readonly host: string;
  readonly port: number;
  /** Null: the address does not say. */
  readonly encrypted: boolean | null;
  /** The address says http:// or https://. */
  readonly isHttp: boolean;
}

/** The value of `--url`, `--address` or a variable, and the name of that source. */
interface Named {
  readonly text: string;
  readonly source: string;
}

interface TargetFlags {
  readonly url?: string | undefined;
  readonly address?: string | undefined;
}

/** Whether the scheme means TLS, and the port without one. */
const SCHEMES: Readonly<Record<string, { readonly encrypted: boolean | null; readonly port?: number }>> = {
  kvorum: { encrypted: false, port: 7410 },
  kvorums: { encrypted: true, port: 7410 },
  // Redis' own port would be that of a real Redis on the same machine.
  redis: { encrypted: false },
  rediss: { encrypted: true },
  http: { encrypted: false, port: 80 },
  https: { encrypted: true, port: 443 },
  tcp: { encrypted: null },
};

const FORM =
  /^(?:(?<scheme>[a-z]+):\/\/)?(?:(?<login>[^@/]*)@)?(?<host>\[[^\]]+\]|[^:/[\]@?#]+)(?::(?<port>\d+))?(?<path>\/[^@]*)?$/i;

/** Either flag, else the variable of the command's own kind, else the other variable; null if none is set. */
export function namedCluster(flags: TargetFlags, env: Environment, kind: "url" | "address"): Named | null {
  const [url = "", address = ""] = [flags.url?.trim(), flags.address?.trim()];
  if (url !== "" && address !== "" && url !== address)
    throw usage("--url and --address both name the cluster, and differ", "Give one of them.");
  if (url !== "") return { text: url, source: "--url" };
  if (address !== "") return { text: address, source: "--address" };
  const variables = kind === "url" ? ["KVORUM_URL", "KVORUM_ADDRESS"] : ["KVORUM_ADDRESS", "KVORUM_URL"];
  for (const source of variables) {
    const text = variable(env, source);
    if (text !== undefined) return { text, source };
  }
  const misspelt = Object.keys(env).find((name) => isMisspelt(name) && variable(env, name) !== undefined);
  if (misspelt !== undefined)
    throw usage(`${misspelt} is set, but names no cluster`, "Set KVORUM_URL, or pass --url.");
  return null;
}

const isMisspelt = (name: string): boolean =>
  ["KVORUM_URL", "KVORUM_ADDRESS", "KVORUM_ADDR"].some(
    (known) => editDistance(name.toUpperCase(), known) <= 1,
  );

/** Throws a `CliError` of usage, without the password. */
export function targetsOf({ text, source }: Named): readonly Target[] {
  let scheme: string | undefined;
  return withoutLogin(text)
    .split(/[,;\s]+/)
    .filter((item) => item !== "")
    .map((item) => {
      const parts = FORM.exec(item)?.groups;
      const database = /^\/0*([1-9]\d*)\/?(?:\?|$)|[?&]db=0*([1-9]\d*)/.exec(parts?.["path"] ?? "");
      if (database !== null)
        throw usage(
          `${source}: an address cannot choose database ${database[1] ?? database[2]}`,
          "Leave the number out. Send SELECT in `kvorum shell`, or give import and export --kvorum-db.",
        );
      // In kvorum://a:1,b:2 the scheme is that of all.
      scheme = parts?.["scheme"]?.toLowerCase() ?? scheme;
      const { encrypted, port } = SCHEMES[scheme ?? "tcp"] ?? {};
      const address = parseAddress(`${parts?.["host"]}:${parts?.["port"] ?? port ?? ""}`);
      if (parts !== undefined && encrypted !== undefined && address !== null)
        return { ...address, encrypted, isHttp: scheme === "http" || scheme === "https" };
      throw usage(
        `${source}: "${withoutLogin(text)}" is not a node's address`,
        "Write it as 127.0.0.1:7410, http://127.0.0.1:7411 or kvorum://127.0.0.1:7410.",
      );
    });
}

/** User and password of `kvorum://user:password@host:port`. */
export function loginOf({
  text,
  source,
}: Named): { readonly user: string; readonly password?: string } | null {
  const login = LOGIN.exec(text)?.[2];
  if (login === undefined || login === "") return null;
  const [user = "", ...password] = login.split(":");
  try {
    return {
      // As in Redis, a password alone is that of the user default.
      user: decodeURIComponent(user) || "default",
      ...(password.length === 0 ? {} : { password: decodeURIComponent(password.join(":")) }),
    };
  } catch {
    throw usage(`${source}: user and password are percent-encoded, and these are not`, "Write % as %25.");
  }
}

/** A password may hold commas, which separate hosts behind it. */
const LOGIN = /^(\s*[a-z]+:\/\/)([^@/]*)@/i;
const withoutLogin = (text: string): string => text.replace(LOGIN, "$1");
