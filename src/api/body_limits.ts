/** How long a request's body may be, at the agent's socket and at the dashboard. */

/**
 * The limit is generous: the largest body that a client needs to send is a config of 1,000 KiB,
 * encoded in base64.
 */
export const MAX_BODY_BYTES = 8 * 1024 * 1024;
/** The values in a body's JSON. Each costs far more to decode than a byte does. */
export const MAX_BODY_VALUES = 250_000;
/** How much of a refused body is read and dropped, so that its sender gets the refusal. */
export const MAX_THROWN_BYTES = 64 * 1024 * 1024;
/** An uploaded backup is one body. A backup of 100,000 tasks is about 20 MB. */
const MAX_BACKUP_BYTES = 512 * 1024 * 1024;
/** A deployment has the content of the project's small folders. */
const MAX_PROJECT_BYTES = 96 * 1024 * 1024;

export function maxBodyBytes(path: string): number {
  if (path.startsWith("/fleet/backup/")) return MAX_BACKUP_BYTES;
  const hasProject = /^\/fleet\/stacks\/[^/]+\/(deploy|plan|import|files)$/.test(path);
  return hasProject ? MAX_PROJECT_BYTES : MAX_BODY_BYTES;
}
