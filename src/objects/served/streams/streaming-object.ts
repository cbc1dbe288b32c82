/** A live object and its server, as the parts that run generators see them. */
import type { HostServices, OwnedActivation, OwnedObject } from "../owner/owned-object.ts";
import type { Generators } from "./generators.ts";
import type { OpenStreams } from "./streams.ts";

export interface StreamingObject extends OwnedObject {
  readonly host: HostServices & { readonly streams: OpenStreams };
  readonly activation: StreamingActivation | null;
}

export interface StreamingActivation extends OwnedActivation {
  readonly object: StreamingObject;
  generators: Generators | null;
}
