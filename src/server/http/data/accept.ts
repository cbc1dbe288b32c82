/** Parses the `Accept` header (RFC 9110, section 12.5.1). The order of preference is ignored. */

/** Whether `type`, such as `application/json`, is named itself. */
export function names(accept: string | undefined, type: string): boolean {
  return rangesOf(accept ?? "").includes(type);
}

/** Whether `type` would do: by name, by `*`, or as nothing was asked for. */
export function accepts(accept: string | undefined, type: string): boolean {
  const ranges = rangesOf(accept ?? "*/*");
  return ranges.some((range) => range === type || range === "*/*" || range === `${type.split("/")[0]}/*`);
}

/** Without those that are refused (`q=0`). */
function rangesOf(accept: string): readonly string[] {
  return accept
    .toLowerCase()
    .split(",")
    .map((range) => range.split(";").map((part) => part.trim()))
    .filter(([, ...parameters]) => !parameters.some((parameter) => /^q=0(\.0*)?$/.test(parameter)))
    .map(([range]) => range!);
}
