/**
 * The identity file of a data directory, with what this layer adds to it: the members known when it was
 * written.
 */
import { DiskError, type Disk, type Done, type Random } from "../../core/world.ts";
import { checkIdentity, readIdentity, writeIdentity } from "../../io/storage/identity.ts";
import type { CatalogNode } from "../catalog/state.ts";
import { type Identity, isEstablished } from "./formation.ts";

const PATH = "identity.json";

/**
 * The directory's identity; a new one, durable when done, if it was never used. One that is damaged or lost
 * comes back as `unreadable`, with nothing but the name. Errors: another node's directory, a newer format, a
 * failing disk.
 */
export function loadIdentity(disk: Disk, name: string, random: Random, done: Done<Identity>): void {
  const unreadable = (error: DiskError): void =>
    done(null, { ...emptyIdentity(name, random), unreadable: error });
  readIdentity(disk, (error, stored) => {
    if (error?.kind === "corrupt") {
      unreadable(error);
      return;
    }
    if (error !== null) {
      done(error);
      return;
    }
    if (stored === null || stored === undefined) {
      findContents(disk, (listError, found) => {
        if (listError !== null) done(listError);
        else if (found === null) createIdentity(disk, name, random, done);
        else unreadable(new DiskError("corrupt", PATH, `the file is missing, though there is ${found!}`));
      });
      return;
    }
    const { members, founding, served, hasUsers, damaged, healings, peerVersion } = stored;
    const refusal = checkIdentity(stored, { name });
    if (refusal !== null) done(refusal);
    else if (!Array.isArray(members) || typeof founding !== "boolean") {
      const detail = `"members" or "founding" is missing`;
      unreadable(new DiskError("corrupt", PATH, detail));
    } else {
      const { instance, cluster, node } = stored;
      const identity: Identity = {
        name,
        instance,
        cluster,
        node,
        founding,
        members: members as readonly CatalogNode[],
        ...(peerVersion === undefined ? {} : { peerVersion }),
        ...(served === true ? { served } : {}),
        ...(hasUsers === true ? { hasUsers } : {}),
        ...(healings === undefined ? {} : { healings: healings as NonNullable<Identity["healings"]> }),
        ...(damaged === undefined ? {} : { damaged: damaged as NonNullable<Identity["damaged"]> }),
      };
      // Contents that are still to be moved aside belong to the identity before this one.
      if (isEstablished(identity) || identity.damaged?.moved === false) {
        done(null, identity);
        return;
      }
      findContents(disk, (listError, found) => {
        if (listError !== null) done(listError);
        else if (found === null) done(null, identity);
        else {
          const detail = `an older copy of the file: it names no cluster, though there is ${found!}`;
          unreadable(new DiskError("corrupt", PATH, detail));
        }
      });
    }
  });
}

/**
 * A file that shows that the directory was used: log and state store are made only once the node belongs to a
 * cluster.
 */
function findContents(disk: Disk, done: Done<string | null>, folders = ["log", "state"]): void {
  const [folder, ...rest] = folders;
  if (folder === undefined) {
    done(null, null);
    return;
  }
  disk.list(folder, (error, names) => {
    if (error !== null) done(error);
    else if (names!.length > 0) done(null, `${folder}/${names![0]!}`);
    else findContents(disk, done, rest);
  });
}

export function saveIdentity(disk: Disk, identity: Identity, done: Done): void {
  writeIdentity(disk, { ...identity }, done);
}

/** The identity of a directory that has never been used. */
export function emptyIdentity(name: string, random: Random): Identity {
  const instance = [...random.bytes(16)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
  return { name, instance, cluster: null, node: null, members: [], founding: false };
}

function createIdentity(disk: Disk, name: string, random: Random, done: Done<Identity>): void {
  const identity = emptyIdentity(name, random);
  saveIdentity(disk, identity, (error) => {
    if (error === null) done(null, identity);
    else done(error);
  });
}
