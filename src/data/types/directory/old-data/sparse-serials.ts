/** Before `SINCE.denseSerials`, every command has 4,096 serial numbers of directories, so they end early. */
import { SINCE } from "../../../../core/versions.ts";
import { firstSerialOf, MAX_COMMAND_NUMBER, SERIALS_PER_COMMAND } from "../serials.ts";

export const MAX_SPARSE_COMMAND_NUMBER = 2 ** 40;

export const maxCommandNumberAt = (clusterVersion: number): number =>
  clusterVersion < SINCE.denseSerials ? MAX_SPARSE_COMMAND_NUMBER : MAX_COMMAND_NUMBER;

export const firstSerialAt = (clusterVersion: number, command: number): number =>
  clusterVersion < SINCE.denseSerials ? command * SERIALS_PER_COMMAND : firstSerialOf(command);
