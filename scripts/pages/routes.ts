/** The reference of the HTTP routes, from the OpenAPI document, and so from the schemas that validate requests. */
import { DEV_ROUTES } from "../../src/cli/run/dev/routes.ts";
import { DATA_PATH } from "../../src/server/http/data/serve.ts";
import { openApi } from "../../src/server/http/documentation/openapi.ts";
import { anchorOf, type DetailPages, pageOf, prose } from "./markdown.ts";
import { contentLines, fieldLines, type Schema, typeOf } from "./schemas.ts";

const INTRODUCTION = `# HTTP routes

<!-- Written by \`npm run generate\` from src/server/http/documentation/openapi.ts and the routes that it lists. -->

This page lists the routes; \`…\` stands for \`${DATA_PATH}\`. Their purposes, parameters, bodies and
responses are on [the site](../README.md#the-site), and every node serves them at \`/v1/docs\` and \`/v1/openapi.json\`. See
also [the guide](../guides/http.md).`;

const CONVENTIONS = `\`…\` stands for \`${DATA_PATH}\`. In JSON, *bytes* are a string, or \`{ "base64": "…" }\` if they are not UTF-8.
Every route can also answer with an [error](../errors.md).`;

/** A parameter that so many routes share is described once. */
const MIN_ROUTES_OF_COMMON_PARAMETER = 20;

interface Parameter {
  readonly name: string;
  readonly in: "path" | "query" | "header";
  readonly required: boolean;
  readonly description?: string;
  readonly schema: Schema;
}

interface Body {
  readonly description?: string;
  readonly content?: Readonly<Record<string, { readonly schema?: Schema }>>;
}

interface Route {
  readonly title: string;
  readonly tags: readonly [string];
  readonly summary: string;
  readonly description?: string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: Body;
  readonly responses: Readonly<Record<string, Body>>;
}

const { tags: GROUPS, paths: PATHS } = openApi("", DEV_ROUTES);

const ROUTES = Object.entries(PATHS).flatMap(([path, methods]) =>
  Object.entries(methods).map(
    ([method, operation]) =>
      ({
        ...operation,
        title: `${method.toUpperCase()} ${path.replace(DATA_PATH, "…")}`,
      }) as unknown as Route,
  ),
);

const routesOf = (group: string): readonly Route[] => ROUTES.filter(({ tags }) => tags[0] === group);
const summaryOf = ({ summary }: Route): string => prose(summary.replace(/\.?$/, "."));

const parameterText = ({ name, in: place, required, description, schema }: Parameter): string =>
  fieldLines(name, { ...schema, ...(description !== undefined && { description }) }, required)
    .join("\n")
    .replace("** (", `** (${place}, `);

const PARAMETERS = ROUTES.flatMap(({ parameters }) => parameters.map(parameterText));
const COMMON = [...new Set(PARAMETERS)].filter(
  (text) => PARAMETERS.filter((other) => other === text).length >= MIN_ROUTES_OF_COMMON_PARAMETER,
);

/** `docs/reference/routes.md`. */
export function routePage(): string {
  const groups = GROUPS.flatMap(({ name, description }) => [
    `## ${name}`,
    description,
    routesOf(name)
      .map(({ title }) => `\`${title}\``)
      .join(", "),
  ]);
  return pageOf([INTRODUCTION, ...groups, "## Common parameters", COMMON.join("\n")]);
}

function bodyBlocks(title: string, { description = "", content = {} }: Body): readonly string[] {
  const [mediaType, { schema } = {}] = Object.entries(content)[0] ?? [];
  const heading = (kind: string): string => `**${title}**${kind} ${prose(description)}`.trimEnd();
  if (mediaType === undefined) return [heading(":")];
  if (schema === undefined) return [heading(" (raw bytes)")];
  if (mediaType !== "application/json") return [heading(` (\`${mediaType}\`)`)];
  return [heading(schema.type === "array" ? ` (${typeOf(schema)}):` : ":"), contentLines(schema).join("\n")];
}

function details(route: Route): readonly string[] {
  const { title, description = "", parameters, requestBody, responses } = route;
  const own = parameters.map(parameterText).filter((text) => !COMMON.includes(text));
  const common = parameters.filter((each) => each.in !== "path" && COMMON.includes(parameterText(each)));
  const names = common.map(({ name }) => `\`${name}\``).join(", ");
  if (names !== "") own.push(`- [Common parameters](../routes.md#common-parameters): ${names}`);
  return [
    `## ${title}`,
    `${summaryOf(route)} ${prose(description)}`.trimEnd(),
    own.join("\n"),
    ...(requestBody === undefined ? [] : bodyBlocks("Body", requestBody)),
    ...Object.entries(responses).flatMap(([status, body]) =>
      status === "default" ? [] : bodyBlocks(`Response ${status}`, body),
    ),
  ];
}

export const routeDetails = (): DetailPages =>
  new Map(
    GROUPS.map(({ name, description }) => [
      anchorOf(name),
      pageOf([`# HTTP: ${name}`, description, CONVENTIONS, ...routesOf(name).flatMap(details)]),
    ]),
  );
