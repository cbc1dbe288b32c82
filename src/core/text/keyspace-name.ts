/**
 * The cluster's name for a keyspace that a program declares in camelCase: `userProfiles` is `user-profiles`.
 * Names in the cluster have no capitals, so that grants, and files on disks that ignore case, cannot confuse
 * two of them.
 */
export const keyspaceNameOf = (declared: string): string =>
  declared.replace(/([a-z\d])([A-Z])/g, "$1-$2").toLowerCase();

export const KEYSPACE_NAME: RegExp = /^[a-z][a-z0-9._-]{0,62}$/;
