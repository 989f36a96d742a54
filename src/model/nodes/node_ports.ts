/** The TCP ports on which a node serves other nodes. */

/** The port of a manager, unless `--listen-addr` names another. */
export const DEFAULT_PORT = 2377;

/**
 * The preferred port for transfers of volume data. Swarm also uses this port between nodes, so a
 * firewall that is set up for Swarm needs no change.
 */
export const VOLUME_PORT = 7946;
