/** Extracts the time from a stream entry's id. */

/** Ids outside the years 2001 to 2286 were chosen by their writer, and mean no time. */
const TIMED_ID = /^([1-9]\d{12})-\d+$/;

/** When the entry of a stream was added, in milliseconds since 1970; null if its id does not tell. */
export function timeOfStreamId(id: string): number | null {
  const digits = TIMED_ID.exec(id)?.[1];
  return digits === undefined ? null : Number(digits);
}
