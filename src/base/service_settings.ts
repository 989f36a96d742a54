/**
 * How the system service runs the agent. `install.sh` must work alone, so a test compares its unit
 * with these values.
 */

/** Files are private unless the code that writes them sets their mode. */
export const SERVICE_UMASK = 0o077;

/** The umask as `umask` and systemd's `UMask=` take it. */
export const SERVICE_UMASK_TEXT: string = SERVICE_UMASK.toString(8).padStart(4, "0");

/**
 * The unit's variables, apart from `FLEET_SUPERVISED`: no supervisor restarts the agent of a lab.
 */
export const SERVICE_ENVIRONMENT: Readonly<Record<string, string>> = { HOME: "/root" };
