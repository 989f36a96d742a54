/**
 * Refuses a deployment whose new tasks would write to the same data as a container outside fleet,
 * for example one of Docker Compose.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { holdsOwnDatabase, keepsDatabase } from "@/src/model/data/database_writers.ts";
import { isSecondWriter } from "@/src/model/data/second_writer.ts";
import { nameInFile, type Writer, writerAt } from "@/src/model/data/writer.ts";
import { isListedAsShared } from "@/src/model/data/shared_data.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Stranger, StrangersByNode } from "@/src/model/data/stranger.ts";
import type { NeededMount } from "./needed_data.ts";

/**
 * The data to which the deployment's new tasks would write, unless a label declares it as shared.
 * @param needs one entry for each volume or folder of each task of the services
 */
export function newlyWritten(
  needs: readonly NeededMount[],
  services: readonly ServicePlan[],
): NeededMount[] {
  const starting = services.filter(startsTasks);
  return needs.filter((need) => {
    const service = need.task.ServiceAnnotations;
    return need.writes && !isListedAsShared(service?.Labels, need) &&
      starting.some(({ name }) => name === service?.Name);
  });
}

const startsTasks = ({ current, changes }: ServicePlan): boolean =>
  !current?.tasks || changes.some(({ replaces }) => replaces);

/** A task that the deployment would start, as the writer of one volume or folder. */
export interface NextWriter {
  readonly writer: Writer;
  /** Whether the volume or folder has a database's files on this node. */
  isDatabaseOn(nodeId: string): boolean;
}

/** Describes the task of `need` in the form in which it is compared with other containers. */
export function nextWriter(
  view: View,
  need: NeededMount,
  projectFolder: string | undefined,
): NextWriter {
  const { name, target, task } = need;
  const service = task.ServiceAnnotations;
  const writer = writerAt(task.Spec, { name, target }, service?.Name);
  const isReportedDatabase = (data: string, nodeId: string): boolean =>
    Boolean(placeOn(view.get("volume", data), nodeId)?.Traits?.IsDatabase);
  return {
    writer: { ...writer, service: nameInFile(service), projectFolder },
    isDatabaseOn: (nodeId) =>
      keepsDatabase(task.Spec, writer) ||
      holdsOwnDatabase(name, writer, (data) => isReportedDatabase(data, nodeId)),
  };
}

interface Project {
  readonly stack: string;
  /** The folder with the project's compose files, if it is known. */
  readonly folder: string | undefined;
  /**
   * Set if the deployment takes the project over from Docker Compose: the id of the node with
   * Compose's containers. The client stops them first, so they are no second writers.
   */
  readonly takenOverOn: string | undefined;
}

/**
 * One refusal for each container outside fleet beside which a new task would be a second writer.
 * @param written the result of `newlyWritten`
 * @param containers the containers outside fleet that mount the data, by the ids of their nodes
 */
export function secondWriters(
  view: View,
  written: readonly NeededMount[],
  containers: StrangersByNode,
  { stack, folder, takenOverOn }: Project,
): string[] {
  const refusals: string[] = [];
  for (const need of written) {
    const next = nextWriter(view, need, folder);
    const service = need.task.ServiceAnnotations?.Name ?? "";
    for (const nodeId of need.nodeIds) {
      for (const container of containers.get(nodeId) ?? []) {
        if (container.data !== need.name || !container.writes) continue;
        if (!isSecondWriter(next.writer, container, next.isDatabaseOn(nodeId))) continue;
        const isTakenOver = nodeId === takenOverOn && container.project === stack;
        if (!isTakenOver) refusals.push(refusal(container, nameOfNode(view, nodeId), service));
      }
    }
  }
  return refusals;
}

function refusal(user: Stranger, node: string, service: string): string {
  const { data, container, project, isLasting } = user;
  const clash = `writes to ${dataTitle(data)} on ${node}, and ${service} would be a second writer`;
  if (project === undefined || !isLasting) {
    const stop = `docker stop ${shellWord(container)}`;
    return `the container ${container} ${clash}: wait for it to end, or run "${stop}" on ${node}`;
  }
  const name = shellWord(project);
  return `the project ${project} of Docker Compose ${clash}: on ${node}, take it over under its name with "fleet up -p ${name}", or stop it with "docker compose -p ${name} down"`;
}
