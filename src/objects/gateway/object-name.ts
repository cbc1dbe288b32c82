/** How pages name an object, and its views. */
import type { ViewName } from "../protocol/messages.ts";

export interface ObjectName {
  readonly keyspace: string;
  readonly name: string;
}

export const objectKey = ({ keyspace, name }: ObjectName): string => `${keyspace}\0${name}`;

/** That of the object for its single view. */
export const viewKey = (name: ObjectName & ViewName): string =>
  objectKey(name) + (name.view === undefined ? "" : `\0${JSON.stringify([name.view, name.input])}`);

export const describeObject = ({ keyspace, name }: ObjectName): string =>
  `${JSON.stringify(name)} in ${keyspace}`;
