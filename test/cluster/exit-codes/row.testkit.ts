/** What the table says of a command that changes something. */
import type { Stage } from "./stage.testkit.ts";

/** One run of a command. */
export interface Trial {
  /** What follows the command's name. */
  readonly args: string;
  readonly stdin?: string | Buffer;
  /** A file that it reads, to be cut short. */
  readonly reads?: string;
  /** A file that it writes late. A folder in its place is the disk's refusal. */
  readonly writes?: string;
  /** The HTTP port of a node that is asked instead of those of the stage. */
  readonly otherPort?: number;
  /** Looks at the cluster or the files, never at what was printed. It does not wait. */
  isWhole(): boolean | Promise<boolean>;
}

export interface Row {
  readonly command: string;
  /** Tells the rows of one command apart. */
  readonly variant?: string;
  /** `name` is new in each trial, and a keyspace of that name is dropped after it. */
  prepare(stage: Stage, name: string): Trial | Promise<Trial>;
  /** Why a fault cannot apply. */
  readonly spared?: {
    readonly missingNode?: string;
    readonly refusal?: string;
    /** The input is still broken off by an error. */
    readonly earlyEnd?: string;
    readonly cut?: string;
  };
  /** Why the result is whole before the command has run. Then it must fail whenever a request is harmed. */
  readonly idle?: string;
  /** The requests that carry its result, as "POST /v1/admin" or "SET". Default: all but those of HTTP's GET. */
  readonly harms?: RegExp;
  /** A trial takes seconds, so only the soak harms more than the middle request. */
  readonly isSlow?: true;
}

export const titleOf = ({ command, variant }: Row): string => (variant ? `${command}, ${variant}` : command);
