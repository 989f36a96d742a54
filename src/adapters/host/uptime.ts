/** The machine's boot, and the time since. No change of the wall clock affects them. */

/** Includes the time for which the machine was suspended. It advances in whole seconds. */
export const uptimeMs = (): number => Deno.osUptime() * 1000;

/** Differs after each boot. */
export const bootId = (): string => Deno.readTextFileSync("/proc/sys/kernel/random/boot_id").trim();
