/** A class with its version, migration, schemas and limits: what `replicated` and `served` are given. */
import type { ClassOutline } from "../../api/objects/published.ts";
import type { OptionNames } from "../../client/calls/check-options.ts";
import { InvalidValueError } from "../../client/errors.ts";
import type { StandardSchema } from "../../client/schema/standard-schema.ts";
import { validate } from "../../client/schema/validate.ts";
import { readable } from "../../client/user-code.ts";
import { fnv1a } from "../../core/encoding/fnv.ts";
import { KvorumError } from "../../core/errors.ts";
import { signatureOf } from "./releases/method-signature.ts";
import type { KnownSignature } from "./releases/signature.ts";
import { timelessContext } from "../state/calls/call-context.ts";
import { construct, type Fields, tryOut } from "../state/construct.ts";
import { refuseDependentFields } from "../state/dependent-fields.ts";
import { Comparison } from "../state/determinism/comparison.ts";
import { isDevelopment } from "../state/determinism/guard.ts";
import { refusal } from "../state/errors.ts";
import { NATIVE_WRITE } from "../state/parts/usage.ts";
import { checkSteps, type Migrations, migrationsOf } from "../state/steps.ts";
import {
  checkCallable,
  checkClass,
  codeOfClass,
  kindOfMethod,
  type Method,
  methodsOf,
  valueClassesOf,
} from "../state/values/inspect.ts";
import { unstorable, utf8Length } from "../state/values/storable.ts";
import type { ValueClass, ValueClasses } from "../state/values/value-classes.ts";
import { computedMethod } from "./computed.ts";
import { DEFAULT_MAX_ARGUMENT_BYTES, decodeValue, encodeArguments, tooLarge } from "./encoding.ts";
import { type DeclaredList, declaredLists } from "./listed.ts";
import { type Declared, declaredIn, membersOfClass } from "./outline.ts";
import { idOfCode, idOfName, isNamed, MAX_RELEASE_LENGTH, type Release } from "./releases/release.ts";
import type { MethodName, ObjectClass, Schemas } from "./types.ts";
import { checkTableSteps, tablesIn } from "./table.ts";

export interface ClassOptions<T> {
  /** The methods that callers may call. Default: all whose names do not start with `_`. */
  readonly methods?: readonly MethodName<T>[];
  /** Methods that fail if they write. Served ones store nothing, and do not wait for a method that awaits. */
  readonly readOnly?: readonly MethodName<T>[];
  /**
   * For a served class: methods that derive a value from fields, rows and their arguments, and change nothing. Each
   * returns a copy of its result, which the server reuses until those change. One that reads a clock runs at each call.
   */
  readonly computed?: readonly ((keyof T & string) | (string & {}))[];
  /**
   * For a served class: calls that use `writes(db)` share their commits, so the next method starts before those writes
   * are stored. Its requests through `connect`'s clients wait for them, but a Redis client or `fetch` does not. If a
   * write is refused, its call fails, and the methods of the calls around it run again. Default: false.
   */
  readonly batchWrites?: boolean;
  /**
   * For a served class: `{ _answer: "_onAnswered" }` runs `_onAnswered` once for each piece of background work of the
   * generator `_answer`, however that has ended. It gets the work's arguments, and `servedContext().ended`.
   */
  readonly endings?: Readonly<Record<string, string>>;
  /**
   * For a served class: only these methods create an object. Any other call, read or message to an object that does
   * not exist fails with `no-object`. Default: every call that changes something creates its object.
   */
  readonly createdBy?: readonly (MethodName<T> | "onConnect")[];
  /**
   * For a served class: `{ _listing: "sites.chargers" }` keeps a row for each object, under its name, in the table
   * `chargers` of an object of `sites`. `_listing()` reads only fields, and returns `{ in: siteName, row }` or nothing.
   * `in` may also be an array of up to 1,000 names.
   */
  readonly listed?: Readonly<Record<string, `${string}.${string}`>>;
  /** The classes whose instances may be in the state, in arguments and in results. Their keys are stored. */
  readonly classes?: Readonly<Record<string, ValueClass>>;
  /**
   * Fields that are not stored, and may hold anything. The constructor sets them whenever an object is loaded.
   * They may refer to stored objects, as an index does: a call that stores new objects searches the fields that it
   * has used. A closure or a `#private` member keeps the original instead. In development and tests, a write to that
   * fails its call.
   */
  readonly transient?: readonly ((keyof T & string) | (string & {}))[];
  /**
   * For a served class: fields that start with text or bytes from a dependency, and are stored all the same. `serve`
   * refuses such a field unless this option or `transient` lists it.
   */
  readonly stored?: readonly ((keyof T & string) | (string & {}))[];
  /** A whole number from 1. Raise it when stored fields or rows need `migrations`. Default 1. */
  readonly version?: number;
  /**
   * A name that compatible builds share. Change it when an argument or a view changes incompatibly: what one release
   * asks for is never answered by an earlier one.
   * Default: a digest of the class and its schemas, which moves objects to later servers, but waits for none.
   */
  readonly release?: string | undefined;
  /**
   * A step for each version from 2 on, or null if that version changes no field. Step 3 gets the fields of version 2,
   * and returns those of version 3, or changes `old` and returns nothing. An object passes once through each step that
   * it lacks, and is refused if one is missing. Fields that it lacks after the last step get their initial values.
   * Keep the steps for as long as backups hold their versions. A build that raises `version` without a step does not start.
   */
  readonly migrations?: {
    // oxlint-disable-next-line typescript/no-explicit-any -- The types of earlier versions no longer exist.
    readonly [version: number]: ((old: any, from: number) => StepResult | void) | null;
  };
  /** Refused. Write a step for each version in `migrations`. */
  readonly migrate?: never;
  /**
   * For some methods, a Standard Schema of the array of their arguments. A method gets its output. Each method that has
   * parameters needs one before a gateway exposes it.
   */
  readonly schemas?: Schemas<T>;
  /** A call that would make the encoded state larger is refused. Default 16 MiB. */
  readonly maxStateBytes?: number;
  /** The size of the encoded arguments of one call. Default 256 KiB. */
  readonly maxArgumentBytes?: number;
  /** The size of the encoded result of one call. Default 256 KiB. */
  readonly maxResultBytes?: number;
  /**
   * Whether the calls that this program makes are tried out first, and fail if their effect depends on a clock,
   * a random source or a variable outside the object. Default: true unless `NODE_ENV` is "production".
   * `false` also turns off the search for untracked writes, which development and tests have for both kinds of class.
   */
  readonly guard?: boolean;
}

/** Any fields, but no promise, since a step cannot await. */
type StepResult = object & { readonly [Symbol.toStringTag]?: never };

/** For `checkDeclared`. A new option gets no other names: programs that pass one of those were only warned so far. */
export const CLASS_OPTIONS: OptionNames<ClassOptions<object>> = {
  methods: "callable expose actions",
  readOnly: "reads queries",
  batchWrites: "batch groupCommit shareCommits",
  endings: "",
  createdBy: "",
  listed: "",
  classes: "types",
  computed: "",
  transient: "ephemeral volatile",
  stored: "",
  version: "",
  release: "build commit deployment",
  migrations: "migration upgrade steps",
  migrate: "",
  schemas: "schema validators",
  maxStateBytes: "maxStateSize",
  maxArgumentBytes: "maxArgumentSize maxArgsBytes",
  maxResultBytes: "maxResultSize",
  guard: "",
};

/** Returns the options that are left for the keyspace. */
export const withoutClassOptions = <O extends object>(options: O): Omit<O, keyof ClassOptions<object>> =>
  Object.fromEntries(Object.entries(options).filter(([name]) => !Object.hasOwn(CLASS_OPTIONS, name))) as O;

/** How the class is run. */
export interface Way {
  /** Every copy runs each call, so methods must be synchronous and deterministic. */
  readonly replicated: boolean;
  /** Methods that only Kvorum calls. `ObjectState` runs them, and `checkMethod` refuses them. */
  readonly hooks?: readonly string[];
  /** What a server adds: the arguments of the constructor, and where errors go that have no caller. */
  readonly server?: {
    readonly release: Release;
    readonly dependencies: readonly unknown[];
    readonly report: (error: unknown) => void;
  };
}

const DEFAULT_MAX_STATE_BYTES = 16 * 1024 * 1024;
const DEFAULT_MAX_RESULT_BYTES = 256 * 1024;

export class Definition<T extends object = object> {
  readonly Class: ObjectClass<T>;
  /** The name of the class, for messages only: minifiers change it. */
  readonly name: string;
  readonly version: number;
  readonly release: Release;
  readonly migrations: Migrations | undefined;
  readonly maxStateBytes: number;
  readonly maxArgumentBytes: number;
  readonly maxResultBytes: number;
  readonly guard: boolean;
  readonly batchesWrites: boolean;
  /** The names of the methods that callers may call. */
  readonly methods: readonly string[];
  /** The names of the endings, by those of their generators. */
  readonly endings: ReadonlyMap<string, string>;
  /** Null if any method may create an object. */
  readonly createdBy: readonly string[] | null = null;
  readonly lists: readonly DeclaredList[];
  readonly classes: ValueClasses;
  readonly transient: readonly string[];
  /** What runs in the place of each computed method. Null without any. */
  readonly computed: ReadonlyMap<unknown, Method> | null = null;
  readonly isReplicated: boolean;
  readonly writesNatively: boolean;
  readonly allowsAudits: boolean;
  readonly dependencies: readonly unknown[];
  /** False where a served class lacks its dependencies, as in a gateway. */
  readonly canConstruct: boolean;
  readonly report: ((error: unknown) => void) | undefined;
  readonly comparison: Comparison;
  /** For each method and hook, the form in which its requests carry the release. */
  readonly signatures: ReadonlyMap<string, KnownSignature>;
  /** Null if no instance could be tried out. */
  declared: Declared | null = null;
  /** What a server publishes of that instance. */
  members: ClassOutline["members"];
  readonly #options: object;
  readonly #hooks: readonly string[];
  readonly #readOnly: readonly string[];
  readonly #stored: readonly string[];
  #storesNoDependency: boolean;
  readonly #functions: ReadonlyMap<string, Method>;
  readonly #schemas: ReadonlyMap<string, StandardSchema | undefined>;

  /** Throws `bad-request` or `invalid-value` for a class or an option that cannot work. */
  constructor(Class: ObjectClass<T>, options: ClassOptions<T>, { replicated, hooks = [], server }: Way) {
    checkClass(Class);
    this.Class = Class;
    this.name = Class.name || "The class";
    this.version = wholeNumber(options, "version", 1);
    this.maxStateBytes = wholeNumber(options, "maxStateBytes", DEFAULT_MAX_STATE_BYTES);
    this.maxArgumentBytes = wholeNumber(options, "maxArgumentBytes", DEFAULT_MAX_ARGUMENT_BYTES);
    this.maxResultBytes = wholeNumber(options, "maxResultBytes", DEFAULT_MAX_RESULT_BYTES);
    const { guard = isDevelopment(), schemas = {}, release, batchWrites = false } = options;
    if (release !== undefined && (typeof release !== "string" || release.length > MAX_RELEASE_LENGTH))
      throw badRequest(`release is a string of at most ${MAX_RELEASE_LENGTH} characters.`);
    if (typeof guard !== "boolean") throw badRequest("guard is true or false.");
    if (typeof batchWrites !== "boolean") throw badRequest("batchWrites is true or false.");
    if (batchWrites && replicated)
      throw badRequest("batchWrites is for served classes, which have writes(db).");
    this.batchesWrites = batchWrites;
    this.migrations = migrationsOf(options);
    checkSteps(this.name, this.migrations, this.version);
    this.guard = replicated && guard;
    this.allowsAudits = options.guard !== false;
    this.#functions = new Map([...methodsOf(Class)].filter(([name]) => !replicated || !name.startsWith("_")));
    const all = [...this.#functions.keys()].filter((name) => !hooks.includes(name) && !name.startsWith("_"));
    this.methods = namesIn("methods", options.methods ?? all, all);
    this.#readOnly = namesIn("readOnly", options.readOnly ?? [], all);
    this.transient = namesIn("transient", options.transient ?? []);
    this.#stored = namesIn("stored", options.stored ?? []);
    this.endings = this.#checkedEndings(options.endings ?? {});
    if (replicated && (options.createdBy ?? options.listed) !== undefined)
      throw badRequest("createdBy and listed are for served classes.");
    this.lists = declaredLists(options.listed ?? {}, this.#functions);
    if (options.createdBy !== undefined) {
      const eligible = [...this.methods, ...(this.has("onConnect") ? ["onConnect"] : [])];
      this.createdBy = namesIn("createdBy", options.createdBy, eligible);
      const unfit = this.createdBy.find((name) => this.isReadOnly(name) || this.isStream(name));
      if (unfit !== undefined || this.createdBy.length === 0)
        throw badRequest(
          "createdBy names at least one method, and none that is in readOnly or is a generator.",
        );
    }
    this.classes = valueClassesOf(options.classes);
    for (const name of this.methods) checkCallable(Class, name, this.functionOf(name), replicated);
    if (options.computed !== undefined) {
      if (replicated) throw badRequest("computed is for served classes.");
      const eligible = [...this.#functions.keys()].filter(
        (name) => !hooks.includes(name) && !kindOfMethod(this.functionOf(name)).includes("Generator"),
      );
      const names = namesIn("computed", options.computed, eligible);
      this.computed = new Map(
        names.map((name) => [name, computedMethod(name, this.functionOf(name), this.classes)]),
      );
    }
    if (typeof schemas !== "object" || schemas === null || "~standard" in schemas)
      throw badRequest("schemas is an object with a schema for each method: { bid: z.tuple([…]) }.");
    this.#schemas = new Map(Object.entries(schemas));
    for (const [method, schema] of this.#schemas) {
      if (!this.has(method) || hooks.includes(method)) throw this.#unknown(method);
      if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function")
        throw badRequest(`schemas.${method} is not a Standard Schema, such as z.tuple([…]).`);
    }
    // Schemas cache things as they are used, so a server keeps the digest of its declaration.
    const { version } = this;
    this.release =
      server?.release ??
      (release
        ? { version, id: idOfName(release), build: idOfCode(Class, schemas) }
        : { version, id: idOfCode(Class, schemas) });
    const { id, build } = this.release;
    this.signatures = new Map(
      Array.from(this.#functions, ([name, method]) => {
        const signature = signatureOf(this.version, method, this.#schemas.get(name));
        return [name, { signature, text: JSON.stringify([...signature, id, ...(build ? [build] : [])]) }];
      }),
    );
    this.#options = options;
    this.#hooks = hooks;
    this.isReplicated = replicated;
    this.writesNatively = [Class, ...Object.values(options.classes ?? {})].some((each) =>
      NATIVE_WRITE.test(codeOfClass(each)),
    );
    this.comparison = new Comparison(this.name);
    this.dependencies = server?.dependencies ?? [];
    this.#storesNoDependency = this.dependencies.length === 0;
    this.report = server?.report;
    const lack = tryOut(this, (graph, initial) => {
      const unstored = this.#stored.find((name) => initial.transient.has(name));
      if (unstored !== undefined)
        throw badRequest(
          `stored lists "${unstored}", which is transient, or holds a dependency instead of a copy.`,
        );
      this.checkDependencies("", initial.fields);
      checkTableSteps(tablesIn(graph), this);
      if (server !== undefined) this.members = membersOfClass(this, initial, tablesIn(graph));
      this.declared = declaredIn(initial);
    });
    if (lack !== null && (replicated || server !== undefined)) throw lack;
    this.canConstruct = lack === null;
  }

  /** Throws if a dependency would be stored. A constructor that needs the name of its object is checked with the first. */
  checkDependencies(object: string, initial?: Fields): void {
    if (this.#storesNoDependency) return;
    refuseDependentFields(
      this,
      initial ?? construct(this, timelessContext(object)).fields,
      this.#stored,
      object,
    );
    this.#storesNoDependency = true;
  }

  /** The class as one server runs it. Throws if it cannot be constructed with these dependencies. */
  servedWith(dependencies: readonly unknown[], report: (error: unknown) => void): Definition<T> {
    if (!Array.isArray(dependencies))
      throw badRequest("dependencies is the array of the constructor's arguments, such as [pool].");
    return new Definition(this.Class, this.#options, {
      replicated: false,
      hooks: this.#hooks,
      server: { release: this.release, dependencies, report },
    });
  }

  /** The names of its tables, if they are `declared`. */
  get tables(): readonly string[] | null {
    return this.declared?.tables ?? null;
  }

  /** Differs between builds whose listings are written differently. Equal ones may still call other code. */
  get listingDigest(): string {
    const texts = this.lists.map((list) => [
      list.keyspace,
      list.table,
      String(this.#functions.get(list.method)),
    ]);
    return fnv1a(JSON.stringify(texts)).toString(36);
  }

  /** Whether the class has this method or hook. */
  has(method: string): boolean {
    return this.#functions.has(method);
  }

  /** The signature of a timer, a message or background work. */
  storedSignature(method: string, args: readonly unknown[]): string | undefined {
    return args.length > 0 || isNamed(this.release) ? this.signatures.get(method)?.text : undefined;
  }

  hasSchema(method: string): boolean {
    return this.#schemas.get(method) !== undefined;
  }

  /**
   * Whether the method could get arguments that no schema has checked: `declared` if it shows parameters, and `hidden`
   * if its code leaves that open. A visitor's arguments must not reach such a method.
   */
  uncheckedParameters(method: string): "declared" | "hidden" | null {
    if (this.hasSchema(method)) return null;
    const [, count, rest] = this.signatures.get(method)!.signature;
    if (count > 0 || rest === "taken") return "declared";
    return rest === "unknown" ? "hidden" : null;
  }

  /** Throws a definite `bad-request` if a visitor's arguments would reach the method unchecked. */
  checkVisitorCall(method: string, hasArguments: boolean): void {
    if (hasArguments && this.uncheckedParameters(method) !== null)
      throw badRequest(
        `A page cannot pass arguments to ${method}() without a schema. ${schemaAdvice(this, [method])}`,
      );
  }

  isReadOnly(method: string): boolean {
    return this.#readOnly.includes(method);
  }

  /** Whether the method is an async generator. */
  isStream(method: string): boolean {
    return kindOfMethod(this.#functions.get(method)) === "AsyncGeneratorFunction";
  }

  /** Throws a definite `bad-request` unless callers may call the method. */
  checkMethod(method: string): void {
    if (!this.methods.includes(method)) throw this.#unknown(method);
  }

  /** Returns a method or a hook, or throws a definite `bad-request`. */
  functionOf(method: string): Method {
    const found = this.computed?.get(method) ?? this.#functions.get(method);
    if (found === undefined) throw this.#unknown(method);
    return found;
  }

  /**
   * Encodes the arguments of a call as they were given. Throws a definite error for an unknown method, and
   * for arguments that are too large, cannot be stored, or fail a synchronous schema.
   */
  encodeCall(method: string, args: readonly unknown[]): string {
    this.checkMethod(method);
    const text = encodeArguments(args, this.maxArgumentBytes, this.classes);
    if (this.#schemas.has(method)) this.checkArguments(method, text);
    return text;
  }

  /** Throws now what would fail a run of the method. False if an asynchronous schema decides only then. */
  checkArguments(method: string, text: string): boolean {
    const checked = this.argumentsOf(method, text);
    if (checked instanceof Promise) checked.catch(() => undefined);
    return Array.isArray(checked);
  }

  /** Decodes and checks arguments from any caller. Returns a promise only for an asynchronous schema. */
  argumentsOf(method: string, text: string): unknown[] | Promise<unknown[]> {
    const limit = this.maxArgumentBytes;
    if (text.length * 3 > limit && utf8Length(text) > limit) throw tooLarge("arguments", limit);
    const args = decodeValue(text, this.classes, true);
    if (!Array.isArray(args)) throw unstorable("The arguments of a call are an array.", []);
    const schema = this.#schemas.get(method);
    if (schema === undefined) return args;
    try {
      const output = validate(schema, args);
      return output instanceof Promise ? output.then(argumentsIn, refuseInvalid) : argumentsIn(output);
    } catch (thrown) {
      return refuseInvalid(thrown);
    }
  }

  #checkedEndings(given: Readonly<Record<string, string>>): Map<string, string> {
    if (typeof given !== "object" || Array.isArray(given))
      throw badRequest('endings names a method for each generator: { _answer: "_onAnswered" }.');
    const endings = new Map(Object.entries(given));
    for (const [generator, ending] of endings) {
      if (!this.isStream(generator))
        throw badRequest(
          `endings lists "${generator}", which is not an async generator method of a served class.`,
        );
      if (!this.has(ending) || this.isStream(ending) || !ending.startsWith("_"))
        throw badRequest(
          `endings.${generator} has to name a method of ${this.name} that begins with _ and is not a generator.`,
        );
    }
    return endings;
  }

  #unknown(method: string): KvorumError {
    const known = this.methods.join(", ") || "none";
    return badRequest(`${this.name} has no method "${method}" that can be called. It has: ${known}.`);
  }
}

export const schemaAdvice = ({ name }: Definition, methods: readonly string[]): string =>
  `Where you declare ${name}, add schemas: { ${methods.map((method) => `${method}: z.tuple([…])`).join(", ")} }, ` +
  "from zod or any other Standard Schema.";

const badRequest = (problem: string): KvorumError => refusal(new KvorumError("bad-request", problem));

function namesIn(option: string, names: readonly string[], methods?: readonly string[]): readonly string[] {
  if (!Array.isArray(names) || !names.every((name) => typeof name === "string"))
    throw badRequest(`${option} is an array of names.`);
  const unknown = names.find((name) => methods?.includes(name) === false);
  if (unknown === undefined) return [...names];
  throw badRequest(`${option} lists "${unknown}", which is not one of the methods: ${methods!.join(", ")}.`);
}

function refuseInvalid(thrown: unknown): never {
  const error = readable(thrown);
  throw error instanceof InvalidValueError ? refusal(error) : error;
}

function argumentsIn(output: unknown): unknown[] {
  if (Array.isArray(output)) return output;
  throw badRequest("The schema of a method must yield the array of its arguments, as z.tuple([…]) does.");
}

function wholeNumber<Name extends string>(
  options: { readonly [name in NoInfer<Name>]?: number },
  name: Name,
  byDefault: number,
): number {
  const value = options[name] ?? byDefault;
  if (Number.isSafeInteger(value) && value >= 1) return value;
  const given = typeof value === "string" ? `"${value}"` : String(value);
  throw badRequest(`${name} is a whole number from 1, not ${given}.`);
}
