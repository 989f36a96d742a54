/** Ends the error about a damaged file of the node. The way back depends on the node's cluster. */
export const AFTER_DAMAGE = "fleet recover lists the ways back, first those that lose least";
