import { dirname } from "node:path";

/**
 * Creates a folder and its missing parents with mode 0755, whatever the umask. This is for folders
 * that other users must pass through. Existing folders keep their modes.
 */
export async function makeOpenFolders(path: string): Promise<void> {
  if (await Deno.stat(path).then(() => true, () => false)) return;
  if (dirname(path) !== path) await makeOpenFolders(dirname(path));
  await Deno.mkdir(path, { recursive: true });
  // Keep a setgid bit that the folder has inherited.
  await Deno.chmod(path, (await Deno.stat(path)).mode! & 0o7000 | 0o755);
}
