import { NO_BYTES } from "../../../../api/objects/messages.ts";
import { KEPT_FIELD } from "../../../../api/objects/served.ts";
import type { Fields, StoredFields } from "../../base/fields.ts";

/** Keeps `KEPT_FIELD` true to the hash's messages. Shards, exports and imports go by it (README.md). */
export class KeptField {
  #isSet: boolean;

  constructor(stored: StoredFields) {
    this.#isSet = stored.has(KEPT_FIELD);
  }

  save(isKept: boolean, fields: Fields): void {
    if (this.#isSet !== isKept) fields.set(KEPT_FIELD, isKept ? NO_BYTES : null);
    this.#isSet = isKept;
  }
}
