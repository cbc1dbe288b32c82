/** The `tracing` options, completed by OpenTelemetry's environment variables. */
import { readFileSync } from "node:fs";
import { validateHeaderName, validateHeaderValue } from "node:http";
import { hostname } from "node:os";
import { decodeText, TextError } from "../../core/text/text.ts";
import type { ServerOptions } from "../options/table.ts";
import type { ExportSettings } from "./exporter.ts";
import type { Sampling } from "./tracer.ts";

const DEFAULT_RATIO = 0.001;
const PATH = "/v1/traces";
const MAX_MS = 3_600_000;
const SAMPLERS = [
  "parentbased_traceidratio",
  "parentbased_always_on",
  "parentbased_always_off",
  "traceidratio",
  "always_on",
  "always_off",
] as const;

/** The error never shows the value, which may be a secret. */
const wrong = (name: string, expected: string): Error =>
  new Error(`tracing: ${name} is not valid; expected ${expected}`);

class Variables {
  readonly #env: NodeJS.ProcessEnv;

  constructor(env: NodeJS.ProcessEnv) {
    this.#env = env;
  }

  text(name: string): string | undefined {
    return this.#env[name]?.trim() || undefined;
  }

  /** The name of an exporter's variable: the one for traces if it is set, else the general one. */
  otlp(suffix: string): string {
    const own = `OTEL_EXPORTER_OTLP_TRACES_${suffix}`;
    return this.text(own) === undefined ? `OTEL_EXPORTER_OTLP_${suffix}` : own;
  }

  /** The first is the default. */
  choice<const Choice extends string>(name: string, choices: readonly Choice[]): Choice {
    const given = this.text(name)?.toLowerCase() ?? choices[0];
    const found = choices.find((choice) => choice === given);
    if (found === undefined) throw wrong(name, `one of ${choices.join(", ")}`);
    return found;
  }

  number(name: string, fallback: number, min: number, max: number): number {
    const value = Number(this.text(name) ?? fallback);
    if (!(value >= min && value <= max)) throw wrong(name, `a number from ${min} to ${max}`);
    return value;
  }

  /** `check` throws to refuse one. */
  pairs(name: string, check?: (key: string, value: string) => void): Record<string, string> {
    const pairs = (this.text(name) ?? "").split(",").filter((pair) => pair.trim() !== "");
    const problem = wrong(name, "key=value,key=value with percent-encoded values");
    return Object.fromEntries(
      pairs.map((pair) => {
        const equals = pair.indexOf("=");
        if (equals < 1) throw problem;
        try {
          const entry = [
            pair.slice(0, equals).trim(),
            decodeURIComponent(pair.slice(equals + 1).trim()),
          ] as const;
          check?.(...entry);
          return entry;
        } catch {
          throw problem;
        }
      }),
    );
  }

  file(name: string): string | undefined {
    const path = this.text(name);
    try {
      return path === undefined ? undefined : decodeText(readFileSync(path));
    } catch (error) {
      const why =
        error instanceof TextError ? `${path}: ${error.message}` : (error as NodeJS.ErrnoException).code;
      throw wrong(name, `a readable PEM file (${why})`);
    }
  }
}

function urlOf(option: string | null, variables: Variables): URL {
  const name = variables.otlp("ENDPOINT");
  const text = option ?? variables.text(name) ?? "http://localhost:4318";
  if (!/^https?:/i.test(text) || !URL.canParse(text))
    throw wrong(name, "a URL such as http://localhost:4318");
  const url = new URL(text);
  const isWhole = url.pathname.endsWith(PATH) || (option === null && name.includes("TRACES"));
  if (!isWhole) url.pathname = url.pathname.replace(/\/$/, "") + PATH;
  return url;
}

function samplingOf(oneIn: number | null, variables: Variables): Sampling {
  if (oneIn !== null) return { ratio: 1 / oneIn, parentBased: true };
  const sampler = variables.choice("OTEL_TRACES_SAMPLER", SAMPLERS);
  const ratio = sampler.endsWith("ratio")
    ? variables.number("OTEL_TRACES_SAMPLER_ARG", DEFAULT_RATIO, 0, 1)
    : Number(sampler.endsWith("on"));
  return { ratio, parentBased: sampler.startsWith("parentbased") };
}

/** Null: the environment switches tracing off. Throws a sentence that names the variable that is wrong. */
export function tracingSettings(
  { tracing, name }: Pick<ServerOptions, "tracing" | "name">,
  version: string,
  env: NodeJS.ProcessEnv,
): (ExportSettings & Sampling) | null {
  const variables = new Variables(env);
  if (variables.text("OTEL_SDK_DISABLED")?.toLowerCase() === "true") return null;
  if (variables.choice("OTEL_TRACES_EXPORTER", ["otlp", "none"]) === "none") return null;
  const service = variables.text("OTEL_SERVICE_NAME");
  const queueSize = variables.number("OTEL_BSP_MAX_QUEUE_SIZE", 8192, 1, 1_000_000);
  return {
    ...samplingOf(tracing.sampleOneIn, variables),
    url: urlOf(tracing.endpoint, variables),
    protocol: variables.choice(variables.otlp("PROTOCOL"), ["http/protobuf", "http/json"]),
    gzip: variables.choice(variables.otlp("COMPRESSION"), ["none", "gzip"]) === "gzip",
    headers: variables.pairs(variables.otlp("HEADERS"), (key, value) => {
      validateHeaderName(key);
      validateHeaderValue(key, value);
    }),
    tls: {
      ca: variables.file(variables.otlp("CERTIFICATE")),
      cert: variables.file(variables.otlp("CLIENT_CERTIFICATE")),
      key: variables.file(variables.otlp("CLIENT_KEY")),
    },
    timeout: variables.number(variables.otlp("TIMEOUT"), 10_000, 1, MAX_MS),
    delay: variables.number("OTEL_BSP_SCHEDULE_DELAY", 5000, 1, MAX_MS),
    queueSize,
    batchSize: Math.min(queueSize, variables.number("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 512, 1, 8192)),
    resource: {
      "service.name": "kvorum",
      "service.version": version,
      "service.instance.id": name,
      "host.name": hostname(),
      ...variables.pairs("OTEL_RESOURCE_ATTRIBUTES"),
      ...(service !== undefined && { "service.name": service }),
    },
  };
}
