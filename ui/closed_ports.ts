/** The public addresses at which apps do not answer, so that no page links there. */
import { createContext } from "preact";
import type { ClosedPorts } from "@/src/model/ports/public_ports.ts";
import { getJson } from "./api.ts";
import { useLoaded } from "./hooks.ts";

const LOAD_EVERY_MS = 15_000;

export const KnownClosedPorts = createContext<readonly ClosedPorts[]>([]);

/** @param key changes with the services; undefined if there is nothing to load */
export function useLoadedClosedPorts(key: string | undefined): readonly ClosedPorts[] {
  const load = async (signal: AbortSignal) =>
    key === undefined ? [] : await getJson<ClosedPorts[]>("/api/fleet/closed-ports", signal);
  const loaded = useLoaded(key, load, LOAD_EVERY_MS);
  return loaded.kind === "there" ? loaded.value : [];
}
