import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { STACK_LABEL } from "../../../core/stack/naming.ts";
import { keepsContainers } from "../../../model/containers/kept_containers.ts";
import { isTerminal } from "../../../model/tasks/task_state.ts";
import type { View } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import { readerOf } from "../../streamed.ts";
import { STREAM_HEADER } from "../../front/front.ts";
import { currentTasks } from "../../logs/current.ts";
import { gatherLogs } from "../../logs/gather.ts";
import { findSaved } from "../../logs/saved.ts";
import type { FoundLog, LogQuery, LogSelection } from "../../logs/task_log.ts";
import { lookUp } from "../lookup.ts";
import { isAtLeast, looseBoolean, plainText } from "../query.ts";
import { type Route, route } from "../route.ts";
import { seesStack } from "../../../model/access/person.ts";

/** `/services/{id}/logs` and `/tasks/{id}/logs`: logs from all nodes in one stream. */
export function logRoutes(app: Hono, backend: Backend): void {
  app.get("/services/:id/logs", async (c) => {
    const { value } = await backend.read((view) => {
      const { ID, Spec } = lookUp(view, "service", c.req.param("id"));
      return { id: ID, spec: Spec, tty: Spec.TaskTemplate?.ContainerSpec?.TTY ?? false };
    });
    const { Name = "", Labels } = value.spec;
    const isCurrent = looseBoolean(c, "current");
    // A stack's service is the same after `fleet down` and `fleet up`, although its id is new.
    const isOwn = ({ ServiceID, Service, Stack }: FoundLog) =>
      ServiceID === value.id || (!isCurrent && Service === Name && Stack === Labels?.[STACK_LABEL]);
    const tasks = (view: View) => [...view.tasksOfService(value.id)];
    const goesOn = (view: View) =>
      view.get("service", value.id) !== undefined || tasks(view).length > 0;
    // Other services get a new container for each restart, where Compose's log goes on.
    if (isCurrent && keepsContainers(value.spec)) {
      return logs(c, backend, value.tty, { tasks: (view) => currentTasks(tasks(view)), goesOn });
    }
    return logs(c, backend, value.tty, {
      tasks,
      goesOn,
      saved: async (signal) =>
        (await findSaved(backend, Name, signal)).filter(isOwn)
          .map((log) => ({ ...log, ServiceID: value.id })),
    });
  });
  app.get("/tasks/:id/logs", async (c) => {
    const { value } = await backend.read((view) => lookUp(view, "task", c.req.param("id")));
    const tty = value.Spec.ContainerSpec?.TTY ?? false;
    const task = (view: View) => view.get("task", value.ID);
    return logs(c, backend, tty, {
      tasks: (view) => [task(view) ?? []].flat(),
      goesOn: (view) => !isTerminal(task(view)?.Status.State ?? "remove"),
    });
  });
}

/** Takes the parameters of a service's log. Each line has a service's name in place of its id. */
export const savedLogsRoute: Route = route(
  "GET /fleet/saved/:name/logs",
  "Read the saved logs of a removed service or stack",
  {
    right: "logs",
    sight: "view",
    query: {
      stdout: looseBoolean,
      stderr: looseBoolean,
      timestamps: looseBoolean,
      details: looseBoolean,
      tail: plainText,
      since: plainText,
      until: plainText,
    },
    async serve(c, { backend, person }) {
      const name = c.req.param("name");
      const found = (await findSaved(backend, name, c.req.raw.signal))
        .filter(({ Stack }) => seesStack(person, Stack));
      if (found.length === 0) {
        throw new FleetError("not-found", `no node that answers has a saved log of ${name}`);
      }
      const answer = logs(c, backend, false, {
        tasks: () => [],
        goesOn: () => false,
        saved: () => Promise.resolve(found.map((log) => ({ ...log, ServiceID: log.Service }))),
      });
      // The published client returns only this type as bytes.
      answer.headers.set("content-type", "application/octet-stream");
      return answer;
    },
  },
);

/** Responds with a log stream. For tasks that have a terminal, the stream is not framed. */
function logs(context: Context, backend: Backend, tty: boolean, selection: LogSelection) {
  const query = { ...queryOf(context), framed: !tty };
  const reader = readerOf(context);
  return context.body(reader.body(gatherLogs(backend, selection, query, reader.signal)), 200, {
    // Since API version 1.42, framed logs have their own content type.
    "content-type": tty || !isAtLeast(context, "1.42")
      ? "application/vnd.docker.raw-stream"
      : "application/vnd.docker.multiplexed-stream",
    [STREAM_HEADER]: "1",
  });
}

/** @throws FleetError invalid */
function queryOf(context: Context): Omit<LogQuery, "framed"> {
  const stdout = looseBoolean(context, "stdout");
  const stderr = looseBoolean(context, "stderr");
  if (!stdout && !stderr) {
    throw new FleetError("invalid", "Bad parameters: you must choose at least one stream");
  }
  const tail = context.req.query("tail") ?? "all";
  if (tail !== "all" && tail !== "" && !/^-?\d{1,9}$/.test(tail)) {
    throw new FleetError(
      "invalid",
      `invalid value for tail: "${tail}" is neither all nor a number`,
    );
  }
  for (const name of ["since", "until"]) {
    const time = context.req.query(name) ?? "";
    if (!/^(\d{1,12}(\.\d{1,9})?)?$/.test(time)) {
      throw new FleetError("invalid", `could not parse ${name} timestamp: "${time}"`);
    }
  }
  const count = Number(tail);
  return {
    stdout,
    stderr,
    follow: looseBoolean(context, "follow"),
    timestamps: looseBoolean(context, "timestamps"),
    details: looseBoolean(context, "details"),
    tail: tail === "all" || tail === "" || count < 0 ? undefined : count,
    since: context.req.query("since") ?? "",
    until: context.req.query("until") ?? "",
  };
}
