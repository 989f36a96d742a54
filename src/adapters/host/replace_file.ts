/**
 * Replaces a file by a rename, so that readers never see a partial text. Only the owner can read
 * the new file. Nothing is synced to the disk. Calls for the same path must not overlap.
 */
export async function replaceFile(path: string, text: string): Promise<void> {
  await Deno.writeTextFile(`${path}.new`, text, { mode: 0o600 });
  await Deno.rename(`${path}.new`, path);
}

/** Makes a rename in this directory durable. */
export function syncDirectory(path: string): void {
  using directory = Deno.openSync(path, { read: true });
  directory.syncSync();
}
