/** The files and sockets in the folder of an HAProxy, which is the proxy or the receiver. */
import { pause } from "@/src/base/abortable.ts";
import { replaceFile } from "@/src/adapters/host/replace_file.ts";
import { PROXY_SOCKETS } from "@/src/model/domains/proxy_folder.ts";
import { KEY_FILES } from "../core/receiver_config.ts";
import { structureIn } from "../core/running.ts";
import type { NodeKeys } from "../core/state.ts";
import { ask } from "./runtime_socket.ts";

const RELOAD_TIMEOUT_MS = 20_000;
const RELOAD_LOOK_MS = 100;

/**
 * Whether the error means that no process listens on the socket, or that the process has just
 * exited.
 */
const isNobody = (error: unknown): boolean =>
  error instanceof Deno.errors.NotFound || error instanceof Deno.errors.ConnectionRefused ||
  error instanceof Deno.errors.ConnectionReset || error instanceof Deno.errors.BrokenPipe;

/**
 * Returns the hash of the configuration that HAProxy is running; undefined if
 * HAProxy is not running.
 * @throws FleetError timeout
 */
export async function runningStructure(folder: string): Promise<string | undefined> {
  try {
    return structureIn(await ask(folder, "show info"));
  } catch (error) {
    // Only a missing or closed socket proves that HAProxy is not running, so rethrow all other
    // errors. A wrong `undefined` would make the caller write the configuration without validating
    // it.
    if (isNobody(error)) return undefined;
    throw error;
  }
}

export async function writeIfNew(path: string, text: string): Promise<void> {
  if (await Deno.readTextFile(path).catch(() => undefined) === text) return;
  await replaceFile(path, text);
}

export async function writeKeys(folder: string, { own, trusted }: NodeKeys): Promise<void> {
  await writeIfNew(`${folder}/${KEY_FILES.own}`, own);
  await writeIfNew(`${folder}/${KEY_FILES.trusted}`, trusted);
}

/** Returns whether HAProxy has come to run the configuration with this hash. */
export async function reload(folder: string, hash: string, signal: AbortSignal): Promise<boolean> {
  await ask(folder, "reload", PROXY_SOCKETS.master);
  for (let left = RELOAD_TIMEOUT_MS; left > 0; left -= RELOAD_LOOK_MS) {
    await pause(RELOAD_LOOK_MS, signal);
    signal.throwIfAborted();
    if (await runningStructure(folder) === hash) return true;
  }
  return false;
}
