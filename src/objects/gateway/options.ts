/** The options of a gateway, and the types that they give to its pages. */
import type { InputOf, OutputOf, StandardSchema } from "../../client/schema/standard-schema.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TablePage } from "../classes/page.ts";
import type { MethodName } from "../classes/types.ts";
import type { ReplicatedKeyspace } from "../replicated/keyspace.ts";
import type { ServedKeyspace } from "../served/keyspace.ts";
import type { Visitor } from "../views/identity.ts";
import type { PresenceOptions } from "./presence/contract.ts";
import type { Received } from "../protocol/app.ts";

export type { Visitor };

export interface LoginRequest {
  /** What the page's option `token` returned; empty without one. */
  readonly token: string;
  /** These and the rest are those of the request with which the connection began. */
  readonly cookies: Readonly<Record<string, string>>;
  readonly headers: Headers;
  readonly url: string;
  /** The address of the other end of the socket, which may be a load balancer. Unknown to a `fetch` handler. */
  readonly address: string | undefined;
}

/** What `paged()` returns. */
export interface Paged<Schema = StandardSchema | true> {
  readonly "~paged": Schema;
}

/** `true` for a view without arguments, the Standard Schema of its argument, or `paged()`. */
export type ViewDeclaration = true | StandardSchema | Paged;

/** What pages may do with the objects of one keyspace. */
export interface Exposure<T, V> {
  /** The methods that pages may call. Each that has parameters needs one of the class's `schemas`. Default: none. */
  readonly expose?: readonly MethodName<T>[];
  /**
   * How often a visitor may call a method within any minute, over all objects, at each gateway: `{ ask: 5 }`. Further
   * calls fail at once with `throttled`, also through `app.as`. Calls that the class refuses count too.
   */
  readonly callsPerMinute?: { readonly [Name in MethodName<T>]?: number };
  /**
   * Whether the visitor may call `method` of this object, or open it if `method` is undefined. Only `true` allows.
   * When a page opens a named view, `method` is undefined too, and `view` is the name of that view.
   * - The name of a method of the class that takes the visitor, `method` and `view`. It reads only fields, and cannot
   *   await. It decides within each call, and again for views, presence and streams with each commit.
   * - A function, which may await for 10 s. Asked before each call, and about once a second for each running stream
   *   and each open view that changes. So it should only look rights up.
   */
  readonly allow:
    | MethodName<T>
    | ((visitor: V, name: string, method: string | undefined, view?: string) => boolean | Promise<boolean>);
  /**
   * What a visitor sees: the name of a method that takes the visitor, or a function. It runs in the gateway
   * after each change, cannot await, and depends on its arguments alone. Default: nothing.
   */
  readonly view?: MethodName<T> | ((object: T, visitor: V) => unknown);
  /**
   * Named views of a served class: methods that take the visitor and an argument, may read tables, and run at the
   * object's owner. Each is declared by the schema of its argument, by `true` if it has none, or by `paged()`.
   */
  readonly views?: { readonly [Name in MethodName<T>]?: ViewDeclaration };
  /** Lets the pages that have an object open see each other. Default: they do not. */
  readonly presence?: true | PresenceOptions<T, V>;
}

/** For each visitor at each gateway, unless stated otherwise. */
export interface GatewayLimits {
  /**
   * Calls a second; pages delay further ones. Five seconds' worth may come at once. Default 200. Presence has as many
   * again, and so has the opening of views, with at least 200.
   */
  readonly rate: number;
  /** Bytes a second, likewise. Default 1 MiB. Ten times either rate ends the connection. */
  readonly bytesPerSecond: number;
  /** The size of one frame from a page, and so of a call. Default 256 KiB. */
  readonly frameBytes: number;
  /** The size of an announced state or a passing message. Default 4 KiB. */
  readonly presenceBytes: number;
  /** The levels of nesting in an argument. Default 32. */
  readonly depth: number;
  /** Default 32. */
  readonly connections: number;
  /** The open objects of one page. Default 256. */
  readonly openObjects: number;
  /** The open named views of one page. Default 1024. */
  readonly openViews: number;
  /** The objects that a visitor may create in an hour. With 0, only the server creates them. Default 100. */
  readonly createdObjects: number;
  /**
   * The unanswered calls of one connection. Default 64. The page holds further calls back, except that as many
   * objects again may have one call each, so that a slow object holds up no other.
   */
  readonly openCalls: number;
  /** The size of one view, roughly as JSON. Default 16 MiB. */
  readonly viewBytes: number;
  /** The connections of the whole gateway. Default 50 000. */
  readonly totalConnections: number;
}

export interface GatewayOptions<V extends Visitor, Objects> {
  /**
   * Says who the visitor is, within 10 s. Returning nothing, or throwing a `PublicError`, closes the page;
   * after any other error the page tries again.
   */
  readonly authenticate: (request: LoginRequest) => V | null | undefined | Promise<V | null | undefined>;
  /** By the names that the keyspaces have in `db`. Pages reach no others. */
  readonly objects: Objects;
  /** The origins of pages on other hosts than the gateway's, such as "https://app.example.com". */
  readonly origins?: readonly string[];
  /** A name that compatible builds share. Pages that name another one are refused, and learn if theirs has ended. */
  readonly release?: string | undefined;
  /** The path that `attach` serves. Default "/kvorum". */
  readonly path?: string;
  readonly limits?: Partial<GatewayLimits>;
  /** The longest time for which one answer of `authenticate` holds. Default 300 000. */
  readonly renewEvery?: Millis;
  /** How long a call may take from its arrival at the gateway. Default 30 000. */
  readonly callTimeout?: Millis;
  /**
   * Receives the errors that are hidden from pages. Default: `console.error`. Gets at most ten a second, with
   * the original as `cause`, and of the `outdated` requests in a deploy one a minute for each class.
   */
  readonly onError?: (error: Error) => void;
}

type ClassOf<Keyspace> =
  Keyspace extends ServedKeyspace<infer T> ? T : Keyspace extends ReplicatedKeyspace<infer T> ? T : never;

export type Exposures<Db, V> = {
  readonly [Name in keyof Db]?: Exposure<ClassOf<Db[Name]>, V>;
};

/** Stands in the place of an option that cannot work, so that the compiler's error says why. */
interface Refused<Why> {
  readonly "~refused": Why;
}

type RequiredKeys<T> = { [Name in keyof T]-?: undefined extends T[Name] ? never : Name }[keyof T];

type CheckedResult<Result> = 0 extends 1 & Result
  ? unknown
  : [Result] extends [undefined]
    ? unknown
    : [Result] extends [PromiseLike<unknown> | AsyncIterable<unknown> | Generator]
      ? Refused<"A view cannot await or yield.">
      : [Result] extends [void]
        ? Refused<"A view has to return something.">
        : unknown;

type CheckedVisitor<Needed> = unknown extends Needed
  ? unknown
  : [NonNullable<Needed>] extends [object]
    ? unknown
    : Refused<"The first argument of a view or of allow is the visitor.">;

/** A union of names, as in the type `Exposure`, does not say which is meant. */
type CheckedView<T, View, All = View> = View extends keyof T
  ? [All] extends [View]
    ? T[View] extends (visitor: infer Needed) => infer Result
      ? CheckedVisitor<Needed> & CheckedResult<Result>
      : Refused<"A view has one argument, the visitor.">
    : unknown
  : View extends (...args: never[]) => infer Result
    ? [All] extends [View]
      ? CheckedResult<Result>
      : unknown
    : unknown;

type SchemaIn<Declared> = Declared extends Paged<infer Schema> ? Schema : Declared;

/** What the method of a named view gets after the visitor. */
type ViewArguments<Declared, Schema = SchemaIn<Declared>> = [
  ...(Declared extends Paged<unknown> ? [page: TablePage] : []),
  args: Schema extends StandardSchema ? OutputOf<Schema> : undefined,
];

type CheckedNamedView<Method, Declared> = Method extends (
  visitor: infer Needed,
  ...args: ViewArguments<Declared>
) => infer Result
  ? CheckedVisitor<Needed> &
      ([Declared, Awaited<Result>] extends [Paged<unknown>, readonly unknown[]]
        ? unknown
        : Declared extends Paged<unknown>
          ? Refused<"A paged view has to return an array.">
          : CheckedResult<Awaited<Result>>)
  : Refused<"A named view takes the visitor, then the page if it is paged, then what its schema yields.">;

/** The type `Exposure` does not say which views are declared. */
type CheckedViews<T, Views> = {
  readonly [Name in keyof Views]: undefined extends Views[Name]
    ? unknown
    : Name extends keyof T
      ? CheckedNamedView<T[Name], Views[Name]>
      : Refused<"The class has no such method.">;
};

type CheckedVerdict<Result> = [Result] extends [boolean | undefined]
  ? unknown
  : Refused<"The method that is named in allow has to return a boolean, and cannot await.">;

type CheckedAllow<T, Allow, All = Allow> = Allow extends keyof T
  ? [All] extends [Allow]
    ? T[Allow] extends (visitor: infer Needed, method: undefined, view: undefined) => infer Result
      ? CheckedVisitor<Needed> & CheckedVerdict<Result>
      : Refused<"The method that is named in allow takes the visitor, and perhaps method?: string and view?: string.">
    : unknown
  : unknown;

type WithSchema<Keyspace> = Keyspace extends { readonly "~checked"?: { has(method: infer Checked): void } }
  ? Checked
  : string;

type WithParameters<T, Name> = Name extends keyof T
  ? T[Name] extends (...args: infer Args) => void
    ? Args extends []
      ? never
      : Name
    : never
  : never;

/** Only a tuple says which methods are listed. */
type CheckedExpose<Keyspace, Expose> = Expose extends readonly [unknown, ...unknown[]]
  ? CheckedMissing<WithParameters<ClassOf<Keyspace>, Exclude<Expose[number], WithSchema<Keyspace>>>>
  : unknown;

type CheckedMissing<Names> = [Names] extends [never]
  ? unknown
  : Refused<`A page may pass arguments to ${Names & string} only if the option schemas of its class checks them.`>;

type CheckedNames<Given, Known> = {
  readonly [Option in keyof Given]: Option extends keyof Known
    ? unknown
    : Refused<"There is no such option.">;
};

type CheckedObjects<Db, Objects> = {
  readonly [Name in keyof Objects]: Name extends keyof Db
    ? CheckedNames<Objects[Name], Exposure<object, Visitor>> & {
        readonly [Option in keyof Objects[Name]]: Option extends "view"
          ? CheckedView<ClassOf<Db[Name]>, Objects[Name][Option]>
          : Option extends "views"
            ? CheckedViews<ClassOf<Db[Name]>, Objects[Name][Option]>
            : Option extends "allow"
              ? CheckedAllow<ClassOf<Db[Name]>, Objects[Name][Option]>
              : Option extends "expose"
                ? CheckedExpose<Db[Name], Objects[Name][Option]>
                : Option extends "presence"
                  ? Objects[Name][Option] extends object
                    ? CheckedNames<Objects[Name][Option], PresenceOptions>
                    : unknown
                  : unknown;
      }
    : string extends Name
      ? unknown
      : [keyof Db] extends [never]
        ? unknown
        : Refused<"The client has no such keyspace.">;
};

type FieldsOfView<T, View, All = View> = View extends keyof T
  ? [All, T[View]] extends [View, (visitor: infer Needed extends object, ...rest: never[]) => unknown]
    ? RequiredKeys<Needed>
    : never
  : never;

/**
 * The fields that the methods which are named in `view`, `views` and `allow` need, and the visitor lacks. `Visitor`
 * itself may hide any.
 */
type MissingFields<Db, V, Objects> = [keyof V, keyof Visitor] extends [keyof Visitor, keyof V]
  ? never
  : Exclude<
      {
        [Name in keyof Objects & keyof Db]:
          | (Objects[Name] extends { readonly view: infer View }
              ? FieldsOfView<ClassOf<Db[Name]>, View>
              : never)
          | (Objects[Name] extends { readonly views: infer Views }
              ? { [View in keyof Views]: FieldsOfView<ClassOf<Db[Name]>, View> }[keyof Views]
              : never)
          | (Objects[Name] extends { readonly allow: infer Allow }
              ? FieldsOfView<ClassOf<Db[Name]>, Allow>
              : never);
      }[keyof Objects & keyof Db],
      V extends unknown ? keyof V : never
    >;

/** What `Exposures` lets through, although it cannot work. */
export interface Checked<Db, V, Objects> {
  readonly objects: CheckedObjects<Db, Objects>;
  /** Here and not at the view, since the compiler checks `objects` once before it has read `authenticate`. */
  readonly authenticate: (request: LoginRequest) => Having<MissingFields<Db, V, Objects>>;
}

type Having<Fields extends PropertyKey, Answer = Record<Fields, unknown> | null | undefined> = [
  Fields,
] extends [never]
  ? unknown
  : Answer | Promise<Answer>;

type Returned<F, Root = never> = F extends (...args: never[]) => infer Result
  ? Received<Result, Root>
  : never;

type Accepted<Given, Option extends string> = Given extends {
  readonly presence: { readonly [Name in Option]: StandardSchema<infer _In, infer Out> };
}
  ? Out
  : never;

interface NamedShape<T, Method, Declared, Schema = SchemaIn<Declared>> {
  readonly view: Method extends (...args: never[]) => infer Result ? Received<Awaited<Result>, T> : never;
  readonly args: Schema extends StandardSchema ? InputOf<Schema> : undefined;
  readonly isList: Declared extends Paged<unknown> ? true : false;
}

interface Shape<T, Given> {
  readonly views: Given extends { readonly views: infer Views }
    ? { readonly [Name in keyof Views & keyof T]: NamedShape<T, T[Name], Views[Name]> }
    : object;
  readonly view: Given extends { readonly view: infer View }
    ? Returned<View extends keyof T ? T[View] : View, T>
    : undefined;
  readonly methods: Pick<
    T,
    Given extends { readonly expose: readonly (infer Name)[] } ? Name & keyof T : never
  >;
  readonly visitor: Given extends { readonly presence: { readonly show: infer Show } }
    ? Returned<Show>
    : object;
  readonly state: Accepted<Given, "state">;
  readonly event: Accepted<Given, "events">;
}

/** The views and methods that pages get, by keyspace. */
export type Shapes<Db, Objects> = {
  readonly [Name in keyof Objects & keyof Db]: Shape<ClassOf<Db[Name]>, Objects[Name]>;
};
