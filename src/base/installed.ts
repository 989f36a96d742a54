import { FleetError } from "./errors.ts";
import { type Family, familyOf, missingSentence, type Program, PROGRAMS } from "./programs.ts";

/** Folders of system programs, which a user's PATH may lack. */
const SYSTEM_FOLDERS = [
  ...["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"],
];

const searched = () => [...(Deno.env.get("PATH") ?? "").split(":"), ...SYSTEM_FOLDERS];

/**
 * Returns the programs that are not found in any of the given folders. By default, searches the
 * PATH and the system folders.
 */
export function missingOf(
  programs: readonly Program[],
  folders: readonly string[] = searched(),
): readonly Program[] {
  return programs.filter(({ name }) => !isIn(name, folders));
}

/**
 * Caches the folder where each program was last found. Agents check some programs every 20 s, and
 * with the cache a check usually searches only one folder. Holds at most one entry per name in
 * {@link PROGRAMS}.
 */
const lastFolders = new Map<string, string>();

function isIn(name: string, folders: readonly string[]): boolean {
  const last = lastFolders.get(name);
  if (last !== undefined && folders.includes(last) && isFile(`${last}/${name}`)) return true;
  const folder = folders.find((folder) => isFile(`${folder}/${name}`));
  if (folder !== undefined) lastFolders.set(name, folder);
  return folder !== undefined;
}

/**
 * Checks that a program in {@link PROGRAMS} is installed. The check runs only on Linux, because
 * that table lists Linux packages.
 * @throws FleetError unavailable, naming the package
 */
export function requireProgram(name: string, folders?: readonly string[]): void {
  if (Deno.build.os !== "linux") return;
  if (missingOf(PROGRAMS.filter((program) => program.name === name), folders).length === 0) return;
  throw new MissingProgram(name);
}

export class MissingProgram extends FleetError {
  constructor(readonly program: string) {
    super("unavailable", missingSentence(program, machineFamily()));
  }
}

/** Whether the program is on the PATH, so that this process can start it by its name alone. */
export function isOnPath(name: string): boolean {
  return (Deno.env.get("PATH") ?? "").split(":").some((folder) => isFile(`${folder}/${name}`));
}

export function machineFamily(file = "/etc/os-release"): Family {
  try {
    return familyOf(Deno.readTextFileSync(file));
  } catch {
    return familyOf("");
  }
}

function isFile(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}
