/** Finds the folders of a stack's project whose files its backup lacks. */
import { NO_NEEDS } from "@/src/core/stack/load/unread_files.ts";
import { clusterImage, IMAGE_REGISTRY } from "@/src/model/images/cluster_image.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { isFolder } from "@/src/model/data/task_data.ts";
import { isOnNoNode } from "../../records/model/project_folder.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";

/** A folder that a service needs for its build, or once its profile is turned on. */
export interface SourceFolder {
  readonly kind: "build" | "profile";
  readonly service: string;
  readonly path: string;
}

/**
 * The folders with the sources of builds, which no backup has. A version without `Unshown` also
 * lacks the variables and env files of inactive profiles.
 */
export async function sourceFolders(
  run: JobRun,
  stack: string,
  { Version: version }: StackState,
): Promise<SourceFolder[]> {
  const Folder = version?.Folder;
  // A project on a laptop or in Git is on no node, so the loss of a node does not take its files.
  if (!Folder || isOnNoNode(version)) return [];
  // Parsing the project takes a child process. This search of its text saves that for most stacks.
  const text = JSON.stringify([version.File, version.Project?.Files]);
  if (!["build", "profiles", IMAGE_REGISTRY].some((word) => text.includes(word))) return [];
  const { pathIn } = await import("../../records/core/stored_project.ts");
  // `NO_NEEDS` parses the project without requiring any service's files, such as its `env_file`.
  const project = await run.readProject?.(stack, version, NO_NEEDS).catch(() => {});
  const sourceFolder = (kind: SourceFolder["kind"], key: string, path: string): SourceFolder => ({
    kind,
    service: stackService(stack, key),
    path: pathIn({ Folder }, path),
  });
  const builds = Object.entries(project?.file.services ?? {}).flatMap(([key, service]) => {
    const { build, image = "" } = service;
    if (build) return isFolder(build.context) ? [sourceFolder("build", key, build.context)] : [];
    // A merged text has lost the `build` section, and only names the image that was built.
    return clusterImage(image) ? [sourceFolder("build", key, ".")] : [];
  });
  if (Folder.Origin?.OnDisk?.Unshown) return builds;
  // `inactive` names the services whose profile is off. `.` is the project's folder.
  const profiles = project?.inactive?.map((key) => sourceFolder("profile", key, ".")) ?? [];
  return [...builds, ...profiles];
}
