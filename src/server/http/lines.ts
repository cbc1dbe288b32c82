/** The media type of bodies with one JSON object a line. */
export const LINES_TYPE = "application/x-ndjson";
