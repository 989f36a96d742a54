/** Decides which of a node's containers has each of Compose's names. */

export interface NamedContainer {
  readonly id: string;
  readonly name: string;
  /** Compose's name. Absent for a container that is no task's own, such as an updater's copy. */
  readonly wanted?: string | undefined;
  /** The name that no other container can have. */
  readonly fallback: string;
  readonly service: string;
  /** Also true just before a start. */
  readonly runs: boolean;
  /** The engine's name server would hide another container behind `wanted`. */
  readonly hides: boolean;
}

export interface Rename {
  readonly id: string;
  readonly to: string;
}

/**
 * A name stays with its service. There it goes to a running container, or else to the newest.
 * @param containers newest first
 * @returns the renames in the order in which they can succeed
 */
export function renames(containers: readonly NamedContainer[]): Rename[] {
  const holders = new Map(containers.map((one) => [one.name, one]));
  const claimOf = (one: NamedContainer): string => `${one.service} ${one.wanted}`;
  const newest = new Map(containers.toReversed().map((one) => [one.service, one]));
  // A service that has changed its `container_name` leaves the earlier one to others.
  const current = new Set(
    [...newest.values(), ...containers.filter(({ runs }) => runs)].map(claimOf),
  );
  return [...Map.groupBy(containers, ({ wanted }) => wanted)].flatMap(([name, all]) => {
    if (name === undefined) return [];
    const holder = holders.get(name);
    if (holder?.runs && holder.wanted !== name) return [];
    const rivals = holder?.wanted === name && current.has(claimOf(holder))
      ? all.filter(({ service }) => service === holder.service)
      : all;
    const running = rivals.filter(({ runs }) => runs);
    const fit = running.filter(({ hides }) => !hides);
    // A stopped container must not stand for a running one: `docker stop` would seem to work.
    const next = running.length === 0 ? rivals[0] : fit.find((one) => one === holder) ?? fit.at(-1);
    return next === holder ? [] : [
      ...holder ? [{ id: holder.id, to: holder.fallback }] : [],
      ...next ? [{ id: next.id, to: name }] : [],
    ];
  });
}
