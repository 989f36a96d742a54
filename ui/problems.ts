import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Problem, ProblemList, Recovery } from "@/src/model/problem.ts";
import type { Loaded } from "./loading.ts";

/** The frame loads the cluster's problems once, for the header and for all pages. */
export const KnownProblems = createContext<Loaded<ProblemList>>({ kind: "loading" });

export function useProblemList(): ProblemList {
  const list = useContext(KnownProblems);
  return list.kind === "there" ? list.value : { Problems: [], Fine: [] };
}

export const useProblems = (): readonly Problem[] => useProblemList().Problems;

export function useRecoveries(): readonly Recovery[] {
  const list = useContext(KnownProblems);
  return list.kind === "there" ? list.value.Recoveries ?? [] : [];
}
