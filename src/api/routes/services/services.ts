import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { isDirty } from "../../../core/orchestrator/dirty.ts";
import { withDefaults } from "../../../model/services/defaults.ts";
import { modeOf, UPDATE_ORDERS } from "../../../model/services/service.ts";
import { withoutStalePlatforms } from "../../../model/images/pinned_image.ts";
import { ServiceSpec } from "../../../model/services/service_spec.ts";
import { slotName, type Task } from "../../../model/tasks/task.ts";
import { TASK_STATES } from "../../../model/tasks/task_state.ts";
import type { View } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import { serviceJson } from "../../../core/projection/service.ts";
import { taskJson } from "../../../core/projection/task.ts";
import type { EngineFetch } from "../../engine_fetch.ts";
import { lookupLogins } from "./lookup_logins.ts";
import { withKnownTargets } from "./network_targets.ts";
import { pinImage } from "./image_digest.ts";
import { lookUp, objectOf } from "../lookup.ts";
import {
  filtersOf,
  isAtLeast,
  labelMatches,
  passes,
  specBodyOf,
  strictBoolean,
  versionOf,
} from "../query.ts";
import { type FileSpec, fileSpecOf } from "../../../model/domains/file_spec.ts";
import { watchAccess } from "../../proxy_feature.ts";
import { read } from "../read.ts";
import { checkNoneHidden, withStoredValues } from "../../../model/access/restored_values.ts";
import { serviceStatus } from "../../../model/services/service_status.ts";
import { keepStopped, STOPPED, stopWarnings } from "../../../model/services/stopped.ts";
import {
  eachPort,
  inLongRanges,
  type PortForm,
  RANGES_HEADER,
} from "../../../model/ports/port_ranges.ts";
import { shownDesiredState } from "../../../model/containers/kept_containers.ts";
import { withAuth } from "../../../model/images/pull_auth.ts";
import type { Person } from "../../../model/access/person.ts";
import type { Audience } from "../../../model/access/shown_values.ts";
import { audienceOf, serviceFor, taskFor } from "../../sight/values.ts";

/** The first API version whose service lists include task counts. */
const STATUS_VERSION = "1.41";

const isDockerClient = (c: Context): boolean =>
  c.req.header("user-agent")?.startsWith("Docker-Client/") ?? false;

export function serviceRoutes(
  app: Hono,
  backend: Backend,
  engine: EngineFetch,
  person: Person | undefined,
): void {
  app.get(
    "/services",
    (c) => read(c, backend, (view) => listServices(c, view, audienceOf(c, person))),
  );
  app.post("/services/create", (c) => createService(c, backend, engine, person));
  app.get("/services/:id", (c) =>
    read(c, backend, (view) => {
      const service = serviceFor(audienceOf(c, person), lookUp(view, "service", c.req.param("id")));
      const shown = strictBoolean(c, "insertDefaults")
        ? { ...service, Spec: withDefaults(service.Spec) }
        : service;
      return serviceJson(shown, portForm(c));
    }));
  app.post("/services/:id/update", (c) => updateService(c, backend, engine, person));
  app.delete("/services/:id", async (c) => {
    const service = await objectOf(c, backend, "service");
    await backend.call("service.remove", { id: service.ID }, c.req.raw.signal);
    return c.body(null, 200);
  });
  app.get("/tasks", (c) => read(c, backend, (view) => listTasks(c, view, audienceOf(c, person))));
  app.get("/tasks/:id", (c) =>
    read(c, backend, (view) => {
      const task = lookUp(view, "task", c.req.param("id"));
      return taskJson(view, taskFor(audienceOf(c, person), view, task));
    }));
}

/** Filters see only the values that the audience gets, because a match would confirm a guess. */
function listServices(c: Context, view: View, audience: Audience) {
  const filters = filtersOf(c, ["id", "name", "label", "mode", "runtime"]);
  const withStatus = strictBoolean(c, "status") && isAtLeast(c, STATUS_VERSION);
  return [...view.all("service")].filter((service) =>
    passes(service, filters, {
      id: (s, value) => s.ID.startsWith(value),
      name: (s, value) => (s.Spec.Name ?? "").startsWith(value),
      label: (s, value) => labelMatches(serviceFor(audience, s).Spec.Labels, value),
      mode: (s, value) => modeOf(s.Spec) === value,
      runtime: (s, value) => (s.Spec.TaskTemplate?.Runtime || "container") === value,
    })
  ).map((service) => ({
    ...serviceJson(serviceFor(audience, service), portForm(c)),
    ...(withStatus ? { ServiceStatus: serviceStatus(view, service) } : {}),
  }));
}

async function createService(
  c: Context,
  backend: Backend,
  engine: EngineFetch,
  person: Person | undefined,
): Promise<Response> {
  const auth = c.req.header("x-registry-auth");
  const sent = await specBodyOf(c, ServiceSpec, "service spec");
  const given = withAuth(await withKnownTargets(sent.body, backend, engine), auth);
  checkNoneHidden(given);
  const { spec, warnings } = await pinImage(
    c,
    engine,
    given,
    lookupLogins(backend, auth, c.req.raw.signal),
  );
  const { notes, ...guarded } = await withKeptGuards(c, backend, spec, person);
  const created = await backend.call("service.create", guarded, c.req.raw.signal);
  warnings.push(...sent.warnings, ...notes, ...created.warnings);
  return c.json({
    ID: created.id,
    ...(warnings.length > 0 ? { Warnings: warnings } : {}),
  }, 201);
}

async function updateService(
  c: Context,
  backend: Backend,
  engine: EngineFetch,
  person: Person | undefined,
): Promise<Response> {
  const version = versionOf(c, "service");
  const auth = c.req.header("x-registry-auth");
  const sent = await specBodyOf(c, ServiceSpec, "service spec");
  const given = withAuth(await withKnownTargets(sent.body, backend, engine), auth);
  const { from, rollback, order } = updateQuery(c);
  const service = await objectOf(c, backend, "service");
  const stored = from === "spec" ? service.Spec : service.PreviousSpec;
  const { spec, warnings } = rollback === "previous"
    ? { spec: given, warnings: [] }
    : await pinImage(
      c,
      engine,
      withoutStalePlatforms(given, service.Spec),
      lookupLogins(backend, auth ?? authOf(stored), c.req.raw.signal),
      service.Spec,
    );
  // `docker stack deploy` drops the label of a stop, and `docker service scale` keeps it. Only the
  // client's name tells that deployment from `fleet start`.
  const isDeployment = isDockerClient(c) && spec.Labels?.[STOPPED] === undefined;
  const next = isDeployment ? keepStopped(spec, service.Spec) : spec;
  if (isDeployment) warnings.push(...stopWarnings(next));
  const whole = withStoredValues(next, service.Spec);
  if (rollback !== "previous") checkNoneHidden(whole);
  const { notes, ...guarded } = await withKeptGuards(c, backend, whole, person);
  const access = await watchAccess(backend, [service.Spec.Name ?? ""], c.req.raw.signal);
  const updated = await backend.call("service.update", {
    id: service.ID,
    version,
    ...guarded,
    registryAuthFrom: from,
    ...(rollback === "previous" ? { rollback } : {}),
    ...(order ? { order } : {}),
  }, c.req.raw.signal);
  warnings.push(...sent.warnings, ...notes, ...updated.warnings);
  // An error would tell Docker's clients that nothing has changed.
  const { failure, warning } = await access.confirmChanged();
  warnings.push(...[failure, warning].filter((text) => text !== undefined));
  // If there are no warnings, an update response has `Warnings: null`, whereas a create response
  // omits the field. Docker does the same.
  return c.json({ Warnings: warnings.length > 0 ? warnings : null });
}

/**
 * Gives a service from `docker stack deploy` the protection that its file lacks. Other commands
 * send back a spec that they have read, and every such spec has a `Runtime`.
 */
async function withKeptGuards(
  c: Context,
  backend: Backend,
  spec: ServiceSpec,
  person: Person | undefined,
): Promise<FileSpec> {
  if (!isDockerClient(c) || spec.TaskTemplate?.Runtime) return { spec, notes: [] };
  return (await backend.read((view) => fileSpecOf(view, spec, person), c.req.raw.signal)).value;
}

/** @throws FleetError if a parameter of an update has an unknown value */
function updateQuery(c: Context) {
  const from = c.req.query("registryAuthFrom") || "spec";
  if (from !== "spec" && from !== "previous-spec") {
    throw new FleetError(
      "invalid",
      `unsupported registryAuthFrom value "${from}"; use spec or previous-spec`,
    );
  }
  const rollback = c.req.query("rollback") || "none";
  if (rollback !== "previous" && rollback !== "none") {
    throw new FleetError("internal", `unrecognized rollback option ${rollback}`);
  }
  const order = UPDATE_ORDERS.find((word) => word === c.req.query("order"));
  if (c.req.query("order") && order === undefined) {
    throw new FleetError(
      "invalid",
      `unknown order "${c.req.query("order")}"; use ${UPDATE_ORDERS.join(" or ")}`,
    );
  }
  return { from, rollback, order } as const;
}

function listTasks(c: Context, view: View, audience: Audience) {
  const filters = filtersOf(c, [
    "id",
    "name",
    "label",
    "service",
    "node",
    "desired-state",
    "_up-to-date",
    "runtime",
  ]);
  const ids = (table: "service" | "node", values: readonly string[]) =>
    new Set(values.map((value) => lookUp(view, table, value).ID));
  for (const state of filters.get("desired-state") ?? []) {
    if ((TASK_STATES as readonly string[]).includes(state)) continue;
    throw new FleetError("internal", `invalid desired-state filter: '${state}'`);
  }
  const services = ids("service", filters.get("service") ?? []);
  const nodes = ids("node", filters.get("node") ?? []);
  // By default, omit attachment tasks, as Docker does. They only reserve the addresses of
  // standalone containers.
  const runtimes = filters.get("runtime") ?? ["container"];
  return candidates(view, services, filters.has("service")).filter((task) =>
    runtimes.includes(task.Spec.Runtime || "container") && passes(task, filters, {
      id: (t, value) => t.ID.startsWith(value),
      name: (t, value) => slotName(t).startsWith(value),
      label: (t, value) =>
        labelMatches(taskFor(audience, view, t).ServiceAnnotations?.Labels, value),
      service: (t) => services.has(t.ServiceID ?? ""),
      node: (t) => nodes.has(t.NodeID ?? ""),
      "desired-state": (t, value) => shownDesiredState(view, t) === value,
      "_up-to-date": (t, value) => isUpToDate(view, t) === (value !== "false"),
    })
  ).map((task) => taskJson(view, taskFor(audience, view, task)));
}

/**
 * The tasks to test against the filters: all tasks, or only those of `services` if the request
 * filters by service.
 */
function candidates(view: View, services: ReadonlySet<string>, filtered: boolean): Task[] {
  if (!filtered) return [...view.all("task")];
  return [...services].flatMap((id) => [...view.tasksOfService(id)]);
}

function isUpToDate(view: View, task: Task): boolean {
  const service = view.get("service", task.ServiceID ?? "");
  return service !== undefined && !isDirty(service, task, view.get("node", task.NodeID ?? ""));
}

function authOf(spec: ServiceSpec | undefined): string | undefined {
  return spec?.TaskTemplate?.ContainerSpec?.PullOptions?.RegistryAuth;
}

const portForm = (c: Context): PortForm => c.req.header(RANGES_HEADER) ? inLongRanges : eachPort;
