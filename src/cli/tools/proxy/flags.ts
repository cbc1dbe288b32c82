/** The flags of `kvorum proxy`, read into its options. */
import { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { type Command, InvalidArgumentError, Option } from "commander";
import { durationAmbiguity, parseBytes, parseDuration, parseNumber } from "../../../core/text/quantities.ts";
import type { Address } from "../../../core/world.ts";
import { LOG_LEVELS, type LogLevel } from "../../../server/diagnostics/log-levels.ts";
import { formatAddress, parseAddress } from "../../../server/options/notation.ts";
import { messageOf, usage } from "../../shared/failure.ts";
import { choice, URL_OPTION } from "../../shared/help.ts";
import { readTextFile } from "../../shared/input/text-file.ts";
import { parseKeySource } from "./keys.ts";
import { type Backend, type Certificate, DEFAULT_TIMES, type ProxyOptions } from "./options.ts";
import { parseServerUrl } from "./upstream.ts";

export interface ProxyFlags extends Omit<ProxyOptions, "tls" | "ca"> {
  readonly url?: string;
  readonly zone?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly backendCa?: string;
  readonly logLevel: LogLevel;
}

const TIMES: Readonly<Record<keyof typeof DEFAULT_TIMES, string>> = {
  wait: "how long a request waits for an owner that can be reached",
  connectTimeout: "for a connection to a server",
  timeout: "silence after which a request is given up",
  clientTimeout: "for a client's next head, and for the buffered part of a body",
  streamTimeout: "silence after which a WebSocket or event stream is ended",
  keepAlive: "how long idle connections to servers are kept; less than the servers keep them",
  stopTimeout: "for running requests after SIGTERM",
  ttl: "the lease of backends, in which they are checked five times",
  stallAfter: "a server that answers no probe for so long has stalled",
  releaseAfter: "how long a quarantined request is refused",
};

function invalid(expected: string): never {
  throw new InvalidArgumentError(`Expected ${expected}.`);
}

const within = (value: number | null, least: number, most: number, expected: string): number =>
  value !== null && value >= least && value <= most ? value : invalid(expected);

function duration(text: string): number {
  const why = durationAmbiguity(text);
  return within(
    parseDuration(text),
    100,
    24 * 86_400_000,
    `a duration from 100ms to 24 days, such as 30s${why === null ? "" : `; ${why}`}`,
  );
}

function address(text: string): Address {
  const [, host, port] = /^(?:(.*):)?(\d+)$/.exec(text.trim()) ?? [];
  // Port 0, any free one, is no address to call.
  const parsed =
    parseAddress(`${host || "127.0.0.1"}:${port === "0" ? 1 : port}`) ?? invalid("a port or host:port");
  return { host: parsed.host, port: Number(port) };
}

/** `URL[,name=…][,weight=…][,zone=…]`, also several in a row. */
function backends(text: string): Backend[] {
  return text.split(/,(?!\s*\w+=)/).map((one) => {
    const [given = "", ...settings] = one.split(",").map((part) => part.trim());
    const parsed = parseServerUrl(given);
    if (parsed === null || parsed.username + parsed.password + parsed.search !== "")
      invalid("a URL such as http://10.0.0.4:8080, without login or query");
    const url = parsed.origin + parsed.pathname.replace(/\/$/, "");
    const pairs = settings.map(
      (pair) => /^(name|weight|zone)=(.+)$/i.exec(pair) ?? invalid("name=, weight= or zone= behind the URL"),
    );
    const {
      name = url,
      weight = "1",
      zone,
    } = Object.fromEntries(pairs.map((pair) => [pair[1]!.toLowerCase(), pair[2]]));
    return {
      url,
      name,
      zone,
      weight: within(parseNumber(weight), Number.MIN_VALUE, Infinity, "a weight above 0"),
    };
  });
}

const SOURCES = "path:/rooms/:key, header:NAME, cookie:NAME, query:NAME or address";

export function addProxyFlags(proxy: Command): void {
  const add = <T>(flags: string, description: string, parse: (text: string) => T, usual: string): Command =>
    proxy.addOption(new Option(flags, description).argParser(parse).default(parse(usual), usual));
  proxy.requiredOption(
    "--key <source>",
    `${SOURCES}; repeatable, the first that a request has counts`,
    (text, before: ProxyOptions["key"] = []) => [...before, parseKeySource(text) ?? invalid(SOURCES)],
  );
  add("--listen <[host:]port>", "where clients connect", address, "127.0.0.1:7480")
    .option("--admin <[host:]port>", "serve /health/live, /health/ready and /metrics there", address)
    .option("--require-key", "refuse requests without a key, which otherwise go to any server")
    .option("--keep-routes", "keep using backends without the cluster, although their keys may have moved")
    .option(
      "--no-sticky-cookie",
      "with --key cookie:NAME, set no cookie that keeps clients without a key at a server",
    )
    .addOption(
      new Option(
        "--backend <url>",
        "a server that knows nothing of Kvorum, as URL[,name=a][,weight=2][,zone=z]; repeatable",
      )
        .argParser((text, before: readonly Backend[]) => [...before, ...backends(text)])
        .default([], "none"),
    )
    .option(
      "--health <route>",
      "what probes GET, and backends must answer below 400 (default: /, with any status)",
      (text) => (/^\/[!-~]*$/.test(text) ? text : invalid("a path such as /healthz")),
    )
    .option(
      "--forget-after <time>",
      "forget keys of backends that this proxy has not seen for so long",
      duration,
    )
    .option("--zone <name>", "where this proxy is, for the weight of its reports")
    .option("--trust-forwarded", "keep the X-Forwarded-* headers of a load balancer in front")
    .option("--tls-cert <file>", "serve HTTPS with this certificate chain; SIGHUP reads it again")
    .option("--tls-key <file>", "its private key")
    .option("--backend-ca <file>", "the authority of https and wss servers (default: the public ones)")
    .option("--no-quarantine", "pass on requests that have ended or stalled servers");
  add(
    "--max-connections <n>",
    "of clients",
    (text) => within(parseNumber(text), 1, 1e6, "a number from 1 to 1000000"),
    "10000",
  );
  add(
    "--buffer <bytes>",
    "how much of a body is kept, to judge it and to send it again",
    (text) => within(parseBytes(text), 1024, 2 ** 26, "a size from 1KiB to 64MiB"),
    "256KiB",
  );
  for (const [name, usual] of Object.entries(DEFAULT_TIMES)) {
    const flag = name.replace(/[A-Z]/, (letter) => `-${letter.toLowerCase()}`);
    add(`--${flag} <time>`, TIMES[name as keyof typeof TIMES], duration, `${usual / 1000}s`);
  }
  proxy
    .addOption(choice("--log-level <level>", "what is logged", LOG_LEVELS).default("info"))
    .option(...URL_OPTION);
}

function checkPem(flags: string, check: () => unknown): void {
  try {
    check();
  } catch (error) {
    throw usage(
      `${flags}: ${messageOf(error)}`,
      "Certificates are PEM files, and a key is that of its certificate, unencrypted.",
    );
  }
}

export function readCertificate({ tlsCert, tlsKey }: ProxyFlags): Certificate | null {
  if (tlsCert === undefined && tlsKey === undefined) return null;
  if (tlsCert === undefined || tlsKey === undefined)
    throw usage("--tls-cert and --tls-key go together", "Give both.");
  const certificate = { cert: readTextFile(tlsCert), key: readTextFile(tlsKey) };
  // An empty string would pass as no certificate at all.
  checkPem("--tls-cert, --tls-key", () =>
    createSecureContext({ cert: `${certificate.cert}\n`, key: `${certificate.key}\n` }),
  );
  return certificate;
}

export function optionsOf(flags: ProxyFlags): ProxyOptions {
  const { backend, backendCa, listen } = flags;
  for (const [at, { name, url }] of backend.entries()) {
    if (backend.findIndex((other) => other.name === name || other.url === url) < at)
      throw usage(`--backend: ${name} is given twice`, "Each has a URL and a name of its own.");
    if (new URL(url).host.replace("localhost", "127.0.0.1") === formatAddress(listen))
      throw usage(`--backend: ${url} is the proxy itself`, "Choose another port with --listen.");
  }
  const ca = backendCa === undefined ? undefined : readTextFile(backendCa);
  if (ca !== undefined) checkPem("--backend-ca", () => new X509Certificate(ca));
  return { ...flags, ca, tls: readCertificate(flags) };
}
