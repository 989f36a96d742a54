import { listProblems } from "@/src/core/problems/list.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import type { TableName } from "@/src/model/objects.ts";
import type { Managers } from "@/src/model/cluster/tolerance.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { makeTask } from "./make_task.ts";

export const NOW = Date.UTC(2026, 10, 20);
export const ago = (seconds: number): string => new Date(NOW - seconds * 1000).toISOString();

type State = Partial<Record<TableName, readonly object[]>>;

/** Adds objects that have only the fields a test cares about. Earlier objects are newer. */
export function storeWith(state: State, store = new MemoryStore(FEATURES)): MemoryStore {
  const changes = Object.entries(state).flatMap(([table, objects]) =>
    objects.map((object, i) => ({
      op: "create",
      table,
      object: { Version: { Index: 1 }, ...object, CreatedAt: ago(60 + i), UpdatedAt: ago(60) },
    }))
  );
  store.apply(store.index + 1, changes as never);
  return store;
}

/** The problems and the fine things of a state, without those of the whole cluster. */
export function checked(state: State, managers: Partial<Managers> = {}) {
  const list = listProblems(storeWith(state), NOW, { selfId: "", managers: [], ...managers });
  const problems = list.Problems.filter(({ Subject }) => Subject !== "cluster");
  return {
    problems,
    said: problems.map(({ Severity, Kind, Sentence }) => `${Severity} ${Kind}: ${Sentence}`),
    ways: problems.map(({ WayOut }) => WayOut),
    fine: list.Fine.map(({ Sentence }) => Sentence),
  };
}

export const node = (ID: string, State = "ready", more: object = {}): object => (
  { ID, Role: "worker", Spec: {}, Description: { Hostname: `h${ID}` }, Status: { State }, ...more }
);

export const service = (ID: string, spec: object = {}, more: object = {}): object => (
  { ID, Spec: { Name: ID, Mode: { Replicated: { Replicas: 1 } }, ...spec }, ...more }
);

let tasks = 0;
export const task = (State: string, status: object = {}, more: object = {}): object => ({
  ...makeTask(`t${++tasks}`, { ServiceID: "web", NodeID: "1" }),
  DesiredState: State === "failed" ? "shutdown" : "running",
  Status: { State, Timestamp: ago(60), ...status },
  ...more,
});
