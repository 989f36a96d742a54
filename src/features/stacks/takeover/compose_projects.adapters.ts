/** Finds the projects of Docker Compose on this node, from the labels of their containers. */
import { type EngineApi, engineGet, filtersQuery } from "@/src/adapters/docker/engine.ts";
import type { ListedContainer } from "@/src/adapters/docker/inspection.ts";
import { composeServiceOf, PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { type FoundProject, MAX_PROJECTS } from "./compose_projects.model.ts";

/** The projects of Docker Compose that have containers on this node's engine. */
export async function findProjects(
  engine: EngineApi,
  signal: AbortSignal,
): Promise<FoundProject[]> {
  const path = `/containers/json?all=true&${filtersQuery({ label: [PROJECT_LABEL] })}`;
  const containers = (await engineGet<ListedContainer[]>(engine, path, signal))
    .filter(({ Labels }) => composeServiceOf(Labels) !== undefined)
    .filter(({ Labels }) => Labels!["com.docker.compose.oneoff"] !== "True")
    .sort((a, b) => b.Created - a.Created);
  const byProject = Map.groupBy(containers, ({ Labels }) => Labels![PROJECT_LABEL] ?? "");
  const projects = [...byProject].slice(0, MAX_PROJECTS);
  return await Promise.all(projects.map(([name, members]) => describeProject(name, members)));
}

/** @param containers newest first, because the newest has the files of the last `compose up` */
async function describeProject(
  name: string,
  containers: readonly ListedContainer[],
): Promise<FoundProject> {
  const label = (key: string) => containers[0]!.Labels![`${PROJECT_LABEL}.${key}`] ?? "";
  const folder = label("working_dir");
  const files = absolutePaths(label("config_files"), folder);
  const envFiles = absolutePaths(label("environment_file"), folder);
  const byState = Map.groupBy(containers, ({ State = "" }) => State);
  const states = Object.fromEntries([...byState].map(([state, group]) => [state, group.length]));
  const hasFiles = files.length > 0 && (await Promise.all(files.map(exists))).every(Boolean);
  return { name, folder, files, envFiles, states, hasFiles };
}

/**
 * Splits a label at its commas. Compose 1 wrote paths that are relative to the project's folder.
 */
function absolutePaths(label: string, folder: string): string[] {
  return label.split(",")
    .filter(Boolean)
    .map((path) => path.startsWith("/") ? path : `${folder}/${path.replace(/^\.\//, "")}`);
}

const exists = (path: string): Promise<boolean> => Deno.stat(path).then(() => true, () => false);
