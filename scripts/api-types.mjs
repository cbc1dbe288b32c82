/** TypeScript types from the OpenAPI document, for the part of JSON Schema that zod writes. */

/** A declaration file with one interface, `Routes`, whose keys read "GET /v1/status". */
export function apiTypes({ paths }) {
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(
      ([method, operation]) =>
        `  "${method.toUpperCase()} ${path}": {\n    input: ${inputOf(operation)};\n    output: ${outputOf(operation)};\n  };\n`,
    ),
  );
  return `export interface Routes {\n${routes.join("")}}\n`;
}

const PLACES = { path: "params", query: "query", header: "headers" };

function inputOf({ parameters, requestBody }) {
  const fields = Object.entries(PLACES).flatMap(([place, name]) => {
    const here = parameters.filter((parameter) => parameter.in === place);
    const type = object(here.map((each) => field(each.name, typeOf(each.schema), each.required)));
    const required = here.some((each) => each.required);
    return here.length === 0 ? [] : [field(name, type, required)];
  });
  if (requestBody !== undefined)
    fields.push(field("body", contentOf(requestBody.content), requestBody.required));
  return object(fields);
}

function outputOf({ responses }) {
  const successes = Object.entries(responses).filter(([status]) => status.startsWith("2"));
  return union(successes.map(([, { content }]) => (content === undefined ? "null" : contentOf(content))));
}

const contentOf = (content) =>
  union(Object.values(content).map(({ schema }) => (schema === undefined ? "Uint8Array" : typeOf(schema))));

/** What it does not know, such as a schema that refers to itself, is `unknown`. */
function typeOf(schema) {
  if (typeof schema !== "object") return "unknown";
  if ("const" in schema) return JSON.stringify(schema.const);
  if (schema.enum) return union(schema.enum.map((value) => JSON.stringify(value)));
  if (schema.anyOf ?? schema.oneOf) return union((schema.anyOf ?? schema.oneOf).map(typeOf));
  if (schema.allOf) return schema.allOf.map((part) => `(${typeOf(part)})`).join(" & ");
  if (Array.isArray(schema.type)) return union(schema.type.map((type) => typeOf({ ...schema, type })));
  switch (schema.type) {
    case "integer":
      return "number";
    case "array":
      return schema.prefixItems
        ? `readonly [${schema.prefixItems.map(typeOf).join(", ")}]`
        : `readonly (${typeOf(schema.items)})[]`;
    case "object":
      return objectOf(schema);
    default:
      return schema.type ?? "unknown";
  }
}

/** Fields that a loose object does not name stay out of its type: the console uses only what is documented. */
function objectOf({ properties = {}, required = [], additionalProperties, propertyNames }) {
  const named = Object.entries(properties);
  if (named.length > 0)
    return object(named.map(([name, schema]) => field(name, typeOf(schema), required.includes(name))));
  const record = `Readonly<Record<${propertyNames?.enum ? typeOf(propertyNames) : "string"}, ${typeOf(additionalProperties)}>>`;
  return propertyNames?.enum && required.length === 0 ? `Partial<${record}>` : record;
}

const field = (name, type, required) =>
  `readonly ${JSON.stringify(name)}${required ? `: ${type}` : `?: ${type} | undefined`}`;
const object = (fields) => `{ ${fields.join("; ")} }`;
const union = (types) => [...new Set(types)].join(" | ") || "never";
