/** Names a volume or a mounted path in messages. The dashboard loads this, so it has no imports. */

/**
 * `volume db_data`, or a path alone, such as `/srv/db`. The cluster does not record whether a
 * mounted path is a file or a folder.
 */
export const dataTitle = (name: string): string => name.startsWith("/") ? name : `volume ${name}`;
