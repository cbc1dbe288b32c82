export function median(numbers) {
  const sorted = numbers.toSorted((a, b) => a - b);
  const half = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[half] : (sorted[half - 1] + sorted[half]) / 2;
}

/** The median of one field over all rounds. */
export const medianOf = (rounds, field) => median(rounds.map((round) => round[field]));

/** The median of a field's ratios to the reference in the same round. */
export const medianRatio = (rounds, reference, field) =>
  median(rounds.map((round, i) => round[field] / reference[i][field]));

/** The medians of the fields, and in `ratios` those of their ratios to the reference. */
export function compareRounds(rounds, reference, fields) {
  const each = (figure) => Object.fromEntries(fields.map((field) => [field, figure(field)]));
  return {
    ...each((field) => medianOf(rounds, field)),
    ratios: each((field) => medianRatio(rounds, reference, field)),
  };
}
