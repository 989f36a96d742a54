/** The levels of `volumes` from which the records of data have more fields. */

/** From this level of the feature `volumes` on, a node keeps the last backup before a loss. */
export const LOSS_LEVEL = 4;
