export const DATA_PAGE = "#/volumes";

export const volumePath = (name: string): string =>
  `/api/fleet/volumes/${encodeURIComponent(name)}`;

/** The page with the backups of a volume's data on all nodes. */
export const backupsPage = (name: string): string =>
  `${DATA_PAGE}/backups/all/${encodeURIComponent(name)}`;
