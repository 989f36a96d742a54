const SETGID = 0o2000;

/** Why fleet cannot keep all modes of files, and the way out. */
export const SET_ID_FORBIDDEN =
  "the agent may not set the setuid and setgid bits of files: remove RestrictSUIDSGID from its service (systemctl cat fleet), and restart it";

/**
 * Whether a filter of system calls keeps this process and its children from setting setuid and
 * setgid bits, as systemd's `RestrictSUIDSGID=` does. rsync then fails, and restic silently restores
 * wrong modes.
 */
export function isSetIdForbidden(): boolean {
  try {
    // The filter refuses the call before the kernel looks for the file, which cannot exist.
    Deno.chmodSync("/proc/self/no-such-file", SETGID);
    return false;
  } catch (error) {
    return error instanceof Deno.errors.PermissionDenied;
  }
}
