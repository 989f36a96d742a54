/** The routes that give a command all that it must know about its project in one answer. */
import { stackIn } from "@/src/api/routes/lookup.ts";
import { looseBoolean } from "@/src/api/routes/query.ts";
import { readAnswer } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { audienceOf, serviceFor, taskFor } from "@/src/api/sight/values.ts";
import { serviceJson } from "@/src/core/projection/service.ts";
import { taskJson } from "@/src/core/projection/task.ts";
import type { Audience } from "@/src/model/access/shown_values.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { inLongRanges } from "@/src/model/ports/port_ranges.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { withOneOffs } from "../records/core/stack_services.ts";
import { currentVersion } from "../versions/core/history.ts";
import { engineFacts, mayHaveComposeContainers } from "./engine_facts.handlers.ts";
import type { DeployTarget, ProjectState } from "./project_state.model.ts";
import { stackDetails } from "./stack_details.core.ts";

/** The variables are most of a task's size, and its service has them too. */
function withoutVariables(task: Task): Task {
  const { Env: _, ...ContainerSpec } = task.Spec.ContainerSpec ?? {};
  return { ...task, Spec: { ...task.Spec, ContainerSpec } };
}

/** The project's objects as the audience gets them, and its tasks as they are stored. */
function readProject(view: View, stack: string, audience: Audience) {
  const services = withOneOffs(view, stack);
  const tasks = services.flatMap(({ ID }) => [...view.tasksOfService(ID)]);
  const nodes = [...new Set(tasks.map(({ NodeID }) => NodeID))]
    .flatMap((id) => view.get("node", id ?? "") ?? []);
  const state: ProjectState<unknown, unknown> = {
    Services: services.map((service) => serviceJson(serviceFor(audience, service), inLongRanges)),
    Tasks: tasks.map((task) => taskJson(view, taskFor(audience, view, withoutVariables(task)))),
    NodeNames: Object.fromEntries(nodes.map((node) => [node.ID, nodeName(node)])),
  };
  return { state, tasks };
}

function readTarget(
  view: View,
  stack: string,
  nodeId: string,
): Omit<DeployTarget, "MayHaveComposeContainers"> {
  const paths = currentVersion(view, stack)?.Folder?.Paths ?? [];
  const StoredPaths = paths.filter(({ Parts }) => Parts.length > 0).map(({ Source }) => Source);
  return { ...stackDetails(view, stack, nodeId), StoredPaths };
}

export const projectStateRoutes: readonly Route[] = [
  route("GET /fleet/stacks/:stack/state", "Read a stack's services with their tasks", {
    right: "see",
    sight: "view",
    query: { inspect: looseBoolean, target: looseBoolean },
    async serve(c, parts) {
      const { backend, person, query } = parts;
      const { signal } = c.req.raw;
      const stack = stackIn(c);
      const read = (view: View) => ({
        ...readProject(view, stack, audienceOf(c, person)),
        target: query.target && readTarget(view, stack, backend.localState().nodeId),
      });
      const [{ value: { state, tasks, target }, stale }, MayHaveComposeContainers] = await Promise
        .all([
          backend.read(read, signal),
          query.target && mayHaveComposeContainers(parts, stack, signal),
        ]);
      const answer: ProjectState<unknown, unknown> = {
        ...state,
        ...(query.inspect && { Engines: await engineFacts(parts, tasks, signal) }),
        ...(target && { Target: { ...target, MayHaveComposeContainers } }),
      };
      return readAnswer(c, answer, stale);
    },
  }),
  route("GET /fleet/stacks/:stack/target", "Read what a deployment must know of a stack", {
    right: "see",
    sight: "view",
    async serve(c, parts) {
      const { backend } = parts;
      const { signal } = c.req.raw;
      const stack = stackIn(c);
      const [{ value, stale }, MayHaveComposeContainers] = await Promise.all([
        backend.read((view) => readTarget(view, stack, backend.localState().nodeId), signal),
        mayHaveComposeContainers(parts, stack, signal),
      ]);
      const target: DeployTarget = { ...value, MayHaveComposeContainers };
      return readAnswer(c, target, stale);
    },
  }),
];
