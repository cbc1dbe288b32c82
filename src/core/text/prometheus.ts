/** Prometheus' text format, for the client, which depends on no library of metrics. */

export const quotedLabel = (text: string): string =>
  `"${text.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;

/** A sample is what follows the family's name on its line. */
export const metricFamily = (name: string, type: string, help: string, samples: readonly string[]): string =>
  `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${samples.map((sample) => `${name}${sample}\n`).join("")}`;
