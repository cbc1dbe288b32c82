/** The option `views`: the methods whose results pages may watch, and which arguments they take. */
import { InvalidValueError } from "../../client/errors.ts";
import type { StandardSchema } from "../../client/schema/standard-schema.ts";
import { validate } from "../../client/schema/validate.ts";
import type { ObjectAccess } from "../classes/access.ts";
import type { Definition } from "../classes/definition.ts";
import { encodeValue } from "../classes/encoding.ts";
import { digestOfSchema } from "../classes/releases/release.ts";
import { kindOfMethod } from "../state/values/inspect.ts";
import { utf8Length } from "../state/values/storable.ts";
import { invalid, Refusal } from "./failures.ts";
import type { Paged, ViewDeclaration } from "./options.ts";
import type { Wire } from "../protocol/values.ts";
import { refuseOption } from "./settings.ts";

/** Gateway and owner keep the arguments for as long as the view is open. */
const MAX_INPUT_BYTES = 4 * 1024;

/** Throws a `Refusal`. */
export function checkInput(input: Wire | undefined): void {
  if (input !== undefined && utf8Length(JSON.stringify(input)) > MAX_INPUT_BYTES)
    throw new Refusal("too-large", `The arguments of a view have at most ${MAX_INPUT_BYTES} bytes.`);
}

/**
 * Declares a view as a list that pages extend with `loadMore`. Its method takes the visitor, a `page`, and what
 * `schema` yields. It passes `page` to one `first` or `last` of a table, and returns those rows in their order,
 * mapped or filtered.
 */
export function paged(): Paged<true>;
export function paged<Schema extends StandardSchema>(schema: Schema): Paged<Schema>;
export function paged(schema: StandardSchema | true = true): Paged {
  return { "~paged": schema };
}

export class NamedView {
  readonly isList: boolean;
  /** Of its schema, which other builds may have widened. */
  readonly digest: string;
  readonly #method: string;
  readonly #classes: Definition["classes"];
  readonly #schema: StandardSchema | true;

  /** Throws `bad-request`. */
  constructor(where: string, method: string, declared: ViewDeclaration, definition: Definition) {
    definition.checkMethod(method);
    if (kindOfMethod(definition.functionOf(method)).includes("Generator"))
      refuseOption(`${where} is a generator, but a view has one result.`);
    const inner = (declared as Partial<Paged> | undefined)?.["~paged"];
    const schema = inner ?? (declared as StandardSchema | true);
    if (schema !== true && typeof schema?.["~standard"]?.validate !== "function")
      refuseOption(`${where} is true, the Standard Schema of the view's argument, or paged().`);
    this.isList = inner !== undefined;
    this.#method = method;
    this.#classes = definition.classes;
    this.#schema = schema;
    this.digest = digestOfSchema(schema);
  }

  /** Resolves to what the schema yields, encoded. Rejects with a `Refusal`, or what the schema throws. */
  async encodeArguments(given: unknown): Promise<string> {
    const schema = this.#schema;
    if (schema === true && given !== undefined)
      throw new Refusal("invalid-value", `The view ${this.#method} takes no arguments.`);
    try {
      return encodeValue(schema === true ? undefined : await validate(schema, given), this.#classes);
    } catch (error) {
      throw error instanceof InvalidValueError ? invalid(error) : error;
    }
  }
}

/** Throws `bad-request`. */
export function namedViewsOf(
  where: string,
  views: object,
  access: ObjectAccess,
  expose: readonly string[],
): Map<string, NamedView> {
  if (typeof views !== "object" || views === null || Array.isArray(views))
    refuseOption(`${where}.views is an object such as { summary: true, history: paged() }.`);
  return new Map(
    Object.entries(views).map(([method, declared]) => {
      if (access.watch === undefined)
        refuseOption(
          `${where}.views needs a served class, whose owner computes them. A replicated one has view.`,
        );
      if (expose.includes(method))
        refuseOption(
          `${where}.expose lists the view "${method}", with which a page could see as anybody. Remove it.`,
        );
      return [
        method,
        new NamedView(`${where}.views.${method}`, method, declared as ViewDeclaration, access.definition!),
      ];
    }),
  );
}
