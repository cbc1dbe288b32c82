/**
 * Relates a directory's serial numbers, which are its fencing tokens, to the command numbers of its shard.
 * Each command number stands for a range of serial numbers, and no directory is ever beyond the range of its
 * shard's last command. So one that is created anew or restored can start above all that it has issued.
 *
 * At first a range has 4,096 numbers, which no command exceeds. At that pace the safe integers would last for
 * months, so from `DENSE_FROM` on a range has one number, and a command takes as many ranges as it needs.
 */
export const SERIALS_PER_COMMAND = 4096;

const DENSE_FROM = 3 * 2 ** 39;
export const FIRST_DENSE_SERIAL = DENSE_FROM * SERIALS_PER_COMMAND;

/** The serial numbers of commands up to this one are safe integers. It is 700 years at 100,000 a second. */
export const MAX_COMMAND_NUMBER = 2 ** 51;

export const firstSerialOf = (command: number): number =>
  command < DENSE_FROM ? command * SERIALS_PER_COMMAND : FIRST_DENSE_SERIAL + (command - DENSE_FROM);

/** The first command whose range does not begin below the serial number. */
export const commandAtSerial = (serial: number): number =>
  serial < FIRST_DENSE_SERIAL
    ? Math.ceil(serial / SERIALS_PER_COMMAND)
    : DENSE_FROM + (serial - FIRST_DENSE_SERIAL);
