export const volumePath = (name: string): string =>
  `/api/fleet/volumes/${encodeURIComponent(name)}`;

/** The page with the backups of a volume's data on all nodes. */
export const backupsPage = (name: string): string =>
  `#/volumes/backups/all/${encodeURIComponent(name)}`;
