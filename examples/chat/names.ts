/** The names of users and channels, which the page and the server both check. Many scripts write vowels as marks. */
export const NAME = /^[\p{L}\p{N}_][\p{L}\p{M}\p{N}_-]{0,19}$/u;
export const NAME_RULE = "A name has 1 to 20 letters, digits, hyphens or underscores, and no spaces.";
