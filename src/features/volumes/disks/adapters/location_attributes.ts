/**
 * The extended attributes that describe where a file lies, and not its data. They are never copied,
 * because another machine or disk refuses them. SELinux also refuses to remove its label.
 */

/** The last is how XFS stores an access list, which is copied under its usual name. */
const PREFIXES = [
  "security.selinux",
  "btrfs.",
  "system.nfs4",
  "user.mergerfs.",
  "trusted.SGI_ACL_",
];

export const isLocationAttribute = (name: string): boolean =>
  PREFIXES.some((prefix) => name.startsWith(prefix));

/** For rsync's `-X`. Any such filter ends rsync's own exclusion of `system.`, so that is repeated. */
export const RSYNC_ATTRIBUTE_FILTERS: readonly string[] = [...PREFIXES, "system."]
  .map((prefix) => `--filter=-x ${prefix}*`);
