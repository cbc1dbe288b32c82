/** The cluster version from which commands have the options and the behaviour of Redis 7.2 to 8. */
export const REDIS_8_VERSION = 5;
