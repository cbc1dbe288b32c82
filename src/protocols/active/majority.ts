/** The highest value that a majority of `numbers` has reached. Sorts the array in place. */
export const reachedByMajority = (numbers: number[], majority = Math.floor(numbers.length / 2) + 1): number =>
  numbers.sort((a, b) => b - a)[majority - 1]!;
