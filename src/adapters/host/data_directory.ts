import { FleetError, messageOf, withCause } from "../../base/errors.ts";
import { formatDataKey, newDataKey, parseDataKey } from "../crypto/data_key.ts";
import { RecordKeys } from "../crypto/record_keys.ts";
import { syncDirectory } from "./replace_file.ts";
import { isNoSpace, withReserve } from "./disk_reserve.ts";
import { AFTER_DAMAGE } from "../../base/after_damage.ts";

/** Permission bits for the group and for others. */
const OTHERS = 0o077;

/**
 * Creates a folder that only this user can access. If the folder exists, checks that no other user
 * can access it. `allowLooseModes` accepts wider permissions.
 * @throws FleetError forbidden if the folder cannot be created, or if another user owns it or can
 * use it (the message then includes a command to fix that); invalid if the path is not a folder
 */
export function ensurePrivateDirectory(
  path: string,
  options: { allowLooseModes?: boolean } = {},
): void {
  try {
    Deno.mkdirSync(path, { recursive: true, mode: 0o700 });
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) {
      throw new FleetError("forbidden", `cannot create ${path}: ${messageOf(error)}`);
    }
  }
  const info = Deno.statSync(path);
  if (!info.isDirectory) throw new FleetError("invalid", `${path} is not a directory`);
  if (info.uid !== null && info.uid !== Deno.uid()) {
    throw new FleetError(
      "forbidden",
      `${path} belongs to user ${info.uid}, but fleet runs as user ${Deno.uid()}: chown ${Deno.uid()} ${path}, or choose another --data-dir`,
    );
  }
  if (((info.mode ?? 0) & OTHERS) !== 0 && !options.allowLooseModes) {
    throw new FleetError(
      "forbidden",
      `${path} is open to others (mode ${
        octal(info.mode)
      }): chmod 700 ${path}, or start with --allow-loose-modes`,
    );
  }
}

const octal = (mode: number | null) => ((mode ?? 0) & 0o777).toString(8);

/**
 * Locks the directory for this process. The kernel releases the lock when the process ends, even
 * after a crash, so no stale lock can remain. The pid in the file is only for the error message.
 * @throws FleetError conflict with the pid of the process that holds the lock
 */
export function lockDirectory(path: string): { release(): void } {
  const file = Deno.openSync(`${path}/lock`, {
    read: true,
    write: true,
    create: true,
    mode: 0o600,
  });
  if (!file.tryLockSync(true)) {
    const pid = Deno.readTextFileSync(`${path}/lock`).trim();
    file.close();
    throw new FleetError(
      "conflict",
      `${path} is in use by another fleet agent (pid ${
        pid || "unknown"
      }); stop it, or choose another --data-dir`,
    );
  }
  try {
    file.truncateSync(0);
    file.writeSync(new TextEncoder().encode(`${Deno.pid}\n`));
  } catch {
    // Writing the pid fails on a full disk. Ignore the error, because the lock works without it.
  }
  return {
    release: () => {
      file.unlockSync();
      file.close();
    },
  };
}

/** Small files of the data directory. */
export interface StateFiles {
  /** @throws FleetError forbidden for a key file that other users can read */
  read(name: string): string | undefined;
  /**
   * Replaces the file atomically.
   * @throws FleetError unavailable if the file cannot be written, for example on a full disk
   */
  write(name: string, text: string): void;
  remove(name: string): void;
}

/**
 * Stores files with mode 0600. To survive a power cut, a write syncs the new version, renames it
 * over the old one, and syncs the folder.
 */
export function stateFiles(
  folder: string,
  options: { allowLooseModes?: boolean } = {},
): StateFiles {
  return {
    read(name) {
      const path = `${folder}/${name}`;
      try {
        if (name.endsWith(".key") && !options.allowLooseModes) refuseOpenKey(path);
        return Deno.readTextFileSync(path);
      } catch (error) {
        if (error instanceof Deno.errors.NotFound) return undefined;
        throw error;
      }
    },
    write(name, text) {
      const path = `${folder}/${name}`;
      try {
        withReserve(folder, () => {
          writeDurably(`${path}.new`, text);
          Deno.renameSync(`${path}.new`, path);
        });
        syncDirectory(folder);
      } catch (error) {
        const detail = messageOf(error);
        throw isNoSpace(error)
          ? new FleetError(
            "unavailable",
            `no space left for ${path}: free some space; the file was not changed`,
            { cause: error },
          )
          : new FleetError("unavailable", withCause(`cannot write ${path}`, detail), {
            cause: error,
          });
      }
    },
    remove(name) {
      try {
        Deno.removeSync(`${folder}/${name}`);
        syncDirectory(folder);
      } catch (error) {
        if (!(error instanceof Deno.errors.NotFound)) throw error;
      }
    },
  };
}

function refuseOpenKey(path: string): void {
  const { mode } = Deno.statSync(path);
  if (((mode ?? 0) & OTHERS) === 0) return;
  throw new FleetError(
    "forbidden",
    `${path} is open to others (mode ${octal(mode)}): chmod 600 ${path}`,
  );
}

/** Writes a private file and syncs it to the disk. */
export function writeDurably(path: string, text: string): void {
  using file = Deno.openSync(path, { write: true, create: true, truncate: true, mode: 0o600 });
  const bytes = new TextEncoder().encode(text);
  for (let done = 0; done < bytes.length;) done += file.writeSync(bytes.subarray(done));
  file.syncSync();
}

/** The file with the key that encrypts the databases. */
export const DATA_KEY = "data.key";

/**
 * Reads the key that encrypts this node's databases, plus the previous key during a key rotation. A
 * missing key is created only if `mayCreate` is true. Callers set this option if nothing has been
 * encrypted yet.
 * @throws FleetError corrupt if the key is damaged, or missing without `mayCreate`; others as
 * `parseDataKey`
 */
export function dataKeys(
  files: StateFiles,
  options: { mayCreate: boolean; unlockKey?: Uint8Array },
): RecordKeys {
  const text = files.read(DATA_KEY);
  if (text !== undefined) {
    const [current = "", ...previous] = text.trim().split("\n");
    const key = (line: string) => parseDataKey(line, options.unlockKey);
    return new RecordKeys(key(current), previous[0] === undefined ? undefined : key(previous[0]));
  }
  if (!options.mayCreate) {
    throw new FleetError(
      "corrupt",
      `${DATA_KEY} is missing in the data directory, and its databases cannot be read without it; ${AFTER_DAMAGE}`,
    );
  }
  const key = newDataKey();
  files.write(DATA_KEY, formatDataKey(key, options.unlockKey));
  return new RecordKeys(key);
}

/**
 * Stores the current key, plus the previous key during a key rotation.
 * @throws FleetError unavailable
 */
export function saveDataKeys(
  files: StateFiles,
  current: Uint8Array,
  previous?: Uint8Array,
): void {
  files.write(DATA_KEY, formatDataKey(current) + (previous ? formatDataKey(previous) : ""));
}
