/**
 * Describes a project that Docker Compose has on a node, with the shell command that lets fleet
 * take it over. Only a manager can take a project over, so a worker is promoted for that time.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { folderOf } from "@/src/core/stack/paths.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { ComposeProject, FoundProject } from "../compose_projects.model.ts";

const LIVE_STATES = ["running", "restarting", "paused"];

export function listedProject(project: FoundProject, node: Node): ComposeProject {
  const { states } = project;
  const preparations = preparationsFor(project, node);
  return {
    Name: project.name,
    Node: nodeName(node),
    NodeID: node.ID,
    Folder: project.folder,
    ConfigFiles: project.files,
    Status: Object.keys(states).sort().map((state) => `${state}(${states[state]})`).join(", "),
    Runs: LIVE_STATES.some((state) => states[state]),
    Command: takeoverCommand(project, node),
    ...(preparations.length > 0 && { Before: `First ${preparations.join("; then ")}.` }),
  };
}

function preparationsFor(project: FoundProject, node: Node): string[] {
  const steps: string[] = [];
  if (node.Role !== "manager") {
    steps.push(`run "fleet node promote ${shellWord(nodeName(node))}" on a manager`);
  }
  if (!project.hasFiles) {
    steps.push(`copy the project's files to a folder on ${nodeName(node)}, and go there`);
  }
  return steps;
}

function takeoverCommand(project: FoundProject, node: Node): string {
  const up = ["fleet", "up", "-p", project.name];
  const commands = project.hasFiles
    ? [["cd", project.folder], [...up, ...fileFlags(project)]]
    : [up];
  if (node.Role !== "manager") commands.push(["fleet", "node", "demote", nodeName(node)]);
  return commands.map((words) => words.map(shellWord).join(" ")).join(" && ");
}

/** Names every file, because the folder may have others that Compose was not given. */
function fileFlags({ folder, files, envFiles }: FoundProject): string[] {
  const relative = (path: string) =>
    path.startsWith(`${folder}/`) ? path.slice(folder.length + 1) : path;
  const flags = files.flatMap((path) => ["-f", relative(path)]);
  if (folderOf(files[0] ?? "") !== folder) flags.push("--project-directory", ".");
  const envPaths = envFiles.map(relative);
  const isDefaultEnvFile = envPaths.join() === ".env";
  if (!isDefaultEnvFile) flags.push(...envPaths.flatMap((path) => ["--env-file", path]));
  return flags;
}
