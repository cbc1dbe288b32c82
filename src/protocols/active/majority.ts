/** The highest number that a majority of these has reached. Sorts them. */
export const reachedByMajority = (numbers: number[]): number =>
  numbers.sort((a, b) => b - a)[Math.floor(numbers.length / 2)]!;
