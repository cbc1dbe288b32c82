/** The highest number that a majority of these has reached. Sorts them. */
export const reachedByMajority = (numbers: number[], majority = Math.floor(numbers.length / 2) + 1): number =>
  numbers.sort((a, b) => b - a)[majority - 1]!;
