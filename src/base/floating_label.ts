/**
 * The label of a floating address on its network card. `networkInterfaces` gives it as the name of
 * the address's interface. Such an address is never the node's own.
 */
export const FLOATING_LABEL = "fl-floating";
