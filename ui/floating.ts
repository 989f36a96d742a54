/** The cluster's floating addresses, which the frame loads once for the links of all pages. */
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { ListedFloating } from "@/src/features/floating/model/floating.ts";
import { getJson } from "./api.ts";
import { useLoaded } from "./hooks.ts";

const LOAD_EVERY_MS = 15_000;

export const KnownFloating = createContext<readonly ListedFloating[]>([]);

/** @param isOver whether the session has expired, so that nothing can be loaded */
export function useLoadedFloating(isOver: boolean): readonly ListedFloating[] {
  const load = async (signal: AbortSignal) =>
    isOver ? [] : await getJson<ListedFloating[]>("/api/fleet/floating", signal);
  const loaded = useLoaded(isOver, load, LOAD_EVERY_MS);
  return loaded.kind === "there" ? loaded.value : [];
}

export const useFloating = (): readonly ListedFloating[] => useContext(KnownFloating);
