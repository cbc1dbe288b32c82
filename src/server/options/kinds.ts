/** The kinds of value that options have. Each accepts text (flags, environment) and typed values (YAML). */
import { isIP } from "node:net";
import { z } from "zod";
import { exactDuration, parseBytes, parseDuration, parseNumber } from "../../core/text/quantities.ts";
import type { Address } from "../../core/world.ts";
import { parseAddress, parseBoolean, parsePath } from "./notation.ts";

/** A founding member: a node's name and where its peers reach it. */
export interface NamedAddress extends Address {
  readonly name: string;
}

/** An option's metadata besides its schema. */
export interface OptionInfo {
  readonly description: string;
  /** How an accepted value looks, in words: completes the sentence "expected …". */
  readonly expects: string;
  readonly unit?: string;
  /** What the default is, in words, where it follows from other options. */
  readonly fallback?: string;
  /** Placeholder in `--help`; options without one are switches. */
  readonly placeholder?: string;
}

export const info = z.registry<OptionInfo>();

const NAME_PATTERN = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;

export const KIB = 1_024;
export const MIB = 1_048_576;

/** Parses text into a value. Unparsable input is left unchanged for the schema to reject. */
const read =
  <T>(parse: (text: string) => T | null) =>
  (value: unknown): unknown =>
    typeof value === "string" ? (parse(value) ?? value) : value;

const millis = read(parseDuration);
const size = read(parseBytes);
export const number = read(parseNumber);
const boolean = read(parseBoolean);
export const trimmed = read((text) => text.trim());
export const lowerCase = read((text) => text.trim().toLowerCase());

/** Splits text at commas, semicolons or white space. A repeated flag arrives as a list of such texts. */
export function list(value: unknown): unknown {
  if (typeof value === "string") return split(value);
  if (Array.isArray(value) && value.every((item) => typeof item === "string")) return value.flatMap(split);
  return value;
}

function split(text: string): string[] {
  return text
    .replace(/\s*=\s*/g, "=")
    .split(/[,;\s]+/)
    .filter((item) => item !== "");
}

/** In YAML the founding members may also be a map of name to address. */
export function members(value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return list(value);
  return Object.entries(value).map(([name, address]) => `${name}=${String(address)}`);
}

export const address = z.string().transform((text, context): Address => {
  const parsed = parseAddress(text);
  if (parsed !== null) return parsed;
  context.addIssue({ code: "custom", message: `"${text}" is not HOST:PORT${withBrackets(text)}` });
  return z.NEVER;
});

/** The last part of an IPv6 address looks like a port. */
const withBrackets = (text: string): string =>
  /:[^=[\]]*:/.test(text) && !text.includes("://") ? " (an IPv6 address goes in brackets: [::1]:7412)" : "";

export const namedAddress = z.string().transform((text, context): NamedAddress => {
  const equals = text.indexOf("=");
  const name = text.slice(0, Math.max(equals, 0)).trim();
  const parsed = parseAddress(text.slice(equals + 1));
  if (NAME_PATTERN.test(name) && parsed !== null) return { name, ...parsed };
  context.addIssue({ code: "custom", message: `"${text}" is not NAME=HOST:PORT${withBrackets(text)}` });
  return z.NEVER;
});

export const port = (fallback: number, description: string) =>
  z.preprocess(number, z.int().min(0).max(65_535)).default(fallback).register(info, {
    description,
    expects: "a port number from 0 to 65535 (0: any free port)",
    placeholder: "port",
  });

export const duration = (fallback: number, min: number, max: number, description: string) =>
  z
    .preprocess(millis, z.number().min(min).max(max))
    .default(fallback)
    .register(info, {
      description,
      expects: `a duration from ${exactDuration(min)} to ${exactDuration(max)}`,
      unit: "ms",
      placeholder: "duration",
    });

export const count = (fallback: number, min: number, max: number, unit: string, description: string) =>
  z
    .preprocess(number, z.int().min(min).max(max))
    .default(fallback)
    .register(info, {
      description,
      expects: `a whole number from ${min} to ${max}`,
      unit,
      placeholder: "count",
    });

export const optionalCount = (
  min: number,
  max: number,
  unit: string,
  description: string,
  fallback: string,
) =>
  z
    .preprocess(number, z.int().min(min).max(max).nullable())
    .default(null)
    .register(info, {
      description,
      expects: `a whole number from ${min} to ${max}`,
      unit,
      placeholder: "count",
      fallback,
    });

export const byteCount = (fallback: number, min: number, description: string) =>
  z
    .preprocess(size, z.int().min(min))
    .default(fallback)
    .register(info, {
      description,
      expects: `a size of at least ${min} bytes, such as 1048576 or 1MiB`,
      unit: "bytes",
      placeholder: "bytes",
    });

export const toggle = (fallback: boolean, description: string) =>
  z
    .preprocess(boolean, z.boolean())
    .default(fallback)
    .register(info, { description, expects: "true or false" });

export const filePath = z.string().transform((text, context): string => {
  const read = parsePath(text);
  if ("path" in read && read.path !== "") return read.path;
  context.addIssue({ code: "custom", message: "problem" in read ? read.problem : "it is empty" });
  return z.NEVER;
});

export const file = (description: string) =>
  filePath.nullable().default(null).register(info, {
    description,
    expects: "a path",
    placeholder: "file",
  });

const hostName = z.string().transform((text, context): string => {
  const found = text
    .trim()
    .toLowerCase()
    .replace(/^\[(.+)\]$/, "$1");
  if (isIP(found) === 6 || /^[a-z0-9._-]{1,253}$/.test(found)) return found;
  context.addIssue({ code: "custom", message: `"${text}" is not a host` });
  return z.NEVER;
});

/** YAML takes `[::1]` for a list. */
export const host = z.preprocess(
  (value) => (Array.isArray(value) && value.length === 1 && isIP(String(value[0])) === 6 ? value[0] : value),
  hostName,
);

export const identifier = z.preprocess(trimmed, z.string().regex(NAME_PATTERN));

/** As a browser sends it: scheme, host and a port that is not the scheme's own, nothing else. */
export const origin = z.string().transform((text, context): string => {
  if (/^https?:\/\//i.test(text) && URL.canParse(text)) {
    const { origin, href } = new URL(text);
    if (href === `${origin}/`) return origin;
  }
  const problem = text === "*" ? "any web page could then write here" : "not an origin";
  context.addIssue({ code: "custom", message: `"${text}": ${problem}` });
  return z.NEVER;
});

/** The error does not echo the text, which may contain a password. */
export const endpoint = z.string().transform((text, context): string => {
  const url = /^https?:\/\//i.test(text) && URL.canParse(text) ? new URL(text) : null;
  if (url !== null && url.href === `${url.origin}/`) return url.origin;
  context.addIssue({
    code: "custom",
    message: "an endpoint begins with http:// or https://, and has no path or login",
  });
  return z.NEVER;
});
