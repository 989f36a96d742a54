import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { ServiceRow } from "@/src/api/ui/rows.ts";
import type {
  ListedStack,
  StackVersion,
} from "@/src/features/stacks/overview/listed_stack.model.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { useStore } from "./hooks.ts";
import type { Store } from "./store.ts";

export interface StackRow {
  readonly name: string;
  readonly services: readonly ServiceRow[];
  /** Absent if the stack was deployed by a client that stores no files, such as Docker's. */
  readonly kept?: ListedStack | undefined;
}

/** The frame loads the stacks that have versions once, for all pages. */
export const KeptStacks = createContext<readonly ListedStack[]>([]);

/** A text that changes whenever the kept stacks must be loaded again. */
export const stacksKey = (store: Store): string =>
  [
    ...store.list("deployment"),
    ...store.list("edit"),
  ].map(({ id, v }) => `${id} ${v}`).join();

/** The newest version whose deployment was not aborted. */
export const currentFile = (stack: Pick<StackRow, "kept"> | undefined): StackVersion | undefined =>
  stack?.kept?.Versions.find(({ Result }) => Result !== "aborted");

/** All stacks, sorted by name. */
export function useStacks(): readonly StackRow[] {
  const services = Map.groupBy(useStore().list("service"), ({ stack }) => stack);
  const kept = new Map(useContext(KeptStacks).map((one) => [one.Name, one]));
  return [...new Set([...services.keys(), ...kept.keys()])].filter(Boolean).sort()
    .map((name) => ({ name, services: services.get(name) ?? [], kept: kept.get(name) }));
}

export const runsUnderCompose = ({ services }: StackRow): boolean =>
  services.some(({ labels }) => followsCompose(labels));
