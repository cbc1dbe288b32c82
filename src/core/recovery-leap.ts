/** How far `kvorum recover` raises the command numbers of all shards above the highest that survived. A restore has to pass them. */
export const RECOVERY_LEAP = 1e10;
