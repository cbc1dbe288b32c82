/** Finds the key of a request. */
import { MAX_KEY_BYTES } from "../../../api/types/directory/limits.ts";
import { valuesOf } from "./http/fields.ts";
import { badRequest, type ProxyRefusal } from "./refusal.ts";

export interface KeySource {
  /** Returns all of the request's values for this source, not yet decoded. `client` is an IP address. */
  (target: string, fields: readonly string[], client: string): readonly string[];
  /** The cookie's name, if the source is a cookie. */
  readonly cookie?: string;
}

const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;

/** Null if `text` is none of `path:/rooms/:key`, `header:NAME`, `cookie:NAME`, `query:NAME`, `address`. */
export function parseKeySource(text: string): KeySource | null {
  if (text.trim().toLowerCase() === "address") return (_target, _fields, client) => [client];
  const [, kind = "", name = ""] = /^(\w+)\s*[:=]\s*(.+)$/.exec(text.trim()) ?? [];
  const lower = name.toLowerCase();
  switch (kind.toLowerCase()) {
    case "path":
      return inPath(name);
    case "header":
      return TOKEN.test(name) ? (_, fields) => valuesOf(fields, lower) : null;
    case "cookie":
      return TOKEN.test(name) ? Object.assign(inCookie(name), { cookie: name }) : null;
    case "query":
      return inQuery(name);
    default:
      return null;
  }
}

function inPath(template: string): KeySource | null {
  const segments = template
    .replace("{key}", ":key")
    .split("/")
    .filter((segment) => segment !== "");
  if (segments.filter((segment) => segment === ":key").length !== 1) return null;
  // Whatever follows matches anyway.
  if (segments.at(-1) === "*") segments.pop();
  const parts = segments.map((segment) => {
    if (segment === ":key") return "([^/?#]+)";
    if (segment === "*" || segment.startsWith(":")) return "[^/?#]+";
    return segment.replace(/[^!-~]+/g, encodeURI).replace(/\W/g, "\\$&");
  });
  // Match as leniently as routers do, so that a path they accept for a room does not go to an arbitrary
  // server.
  const pattern = new RegExp(`^/+${parts.join("/+")}(?:[/?#]|$)`, "i");
  return (target) => {
    const match = pattern.exec(target);
    return match === null ? [] : [match[1]!];
  };
}

/** Browsers send several of one name, the most specific first. */
export const inCookie =
  (name: string): KeySource =>
  (_, fields) => {
    const pairs = valuesOf(fields, "cookie").join(";").split(";");
    const pair = pairs.find((one) => one.trimStart().startsWith(`${name}=`));
    return pair === undefined ? [] : [pair.slice(pair.indexOf("=") + 1).replace(/^"(.*)"$/, "$1")];
  };

const inQuery =
  (name: string): KeySource =>
  (target) =>
    (/\?([^#]*)/.exec(target)?.[1] ?? "")
      .replaceAll("+", " ")
      .split("&")
      .flatMap((pair) => {
        const at = pair.indexOf("=");
        return at > 0 && decoded(pair.slice(0, at)) === name ? [pair.slice(at + 1)] : [];
      });

/** UTF-8, percent-encoded or not. A `%` that begins no escape stands for itself. */
function decoded(text: string): string | null {
  if (!/[%\x80-\xff]/.test(text)) return text;
  try {
    return decodeURIComponent(
      text.replace(/[\x80-\xff]|%(?![\da-fA-F]{2})/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`),
    );
  } catch {
    return null;
  }
}

/** From the first source that has one; null if none has. */
export function keyOf(
  sources: readonly KeySource[],
  target: string,
  fields: readonly string[],
  client: string,
): string | null | ProxyRefusal {
  for (const source of sources) {
    const found = source(target, fields, client);
    // With conflicting values, the service might use a different key than the proxy.
    if (found.some((other) => other !== found[0])) return badRequest("The request has several keys.");
    const key = decoded(found[0] ?? "");
    if (key === "") continue;
    if (key === null) return badRequest("The key is not UTF-8.");
    const fits = 3 * key.length <= MAX_KEY_BYTES || Buffer.byteLength(key) <= MAX_KEY_BYTES;
    return fits ? key : badRequest(`A key has at most ${MAX_KEY_BYTES} bytes.`);
  }
  return null;
}

/** For a header: `decodeURIComponent` undoes it, and most keys stay as they are. */
export const encodedKey = (key: string): string =>
  /^[\w:.@/-]*$/.test(key) ? key : key.replace(/[^\w:.@/-]+/g, encodeURIComponent);
