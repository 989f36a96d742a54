/** The engine's settings that its API does not show. */
import { flagOf } from "../../core/network/engine_rules.ts";
import { textOrEmpty } from "../host/maybe_file.ts";

export const ENGINE_PID_FILE = "/run/docker.pid";
const USUAL_FILE = "/etc/docker/daemon.json";

interface EngineSettings {
  /** The command line of dockerd. */
  readonly argv: readonly string[];
  /** Its `daemon.json`. */
  readonly settings: Readonly<Record<string, unknown>>;
}

/** Undefined if the engine's process is not found, or its `daemon.json` is damaged. */
export function engineSettings(): EngineSettings | undefined {
  try {
    const folder = `/proc/${Number(textOrEmpty(ENGINE_PID_FILE))}`;
    const argv = textOrEmpty(`${folder}/cmdline`).split("\0");
    const isHere = Deno.readLinkSync(`${folder}/ns/net`) === Deno.readLinkSync("/proc/self/ns/net");
    if (!isHere || !argv.some((arg) => arg.endsWith("dockerd"))) return undefined;
    const file = flagOf(argv, "--config-file") ?? USUAL_FILE;
    return { argv, settings: settingsIn(`${folder}/root/${file}`) };
  } catch {
    return undefined;
  }
}

/** The settings of an engine that was started without flags. */
export function usualSettings(): EngineSettings {
  try {
    return { argv: [], settings: settingsIn(USUAL_FILE) };
  } catch {
    return { argv: [], settings: {} };
  }
}

function settingsIn(path: string): EngineSettings["settings"] {
  return JSON.parse(textOrEmpty(path).trim() || "{}") ?? {};
}
