/**
 * The HTTP routes under `/fleet/stacks`. `backend` has only the person's rights, `own` has the
 * manager's, and `unaudited` is like `own` without the audit log. The code for compose files and
 * YAML loads with the first request that needs it, to save memory.
 */
import { stackIn } from "@/src/api/routes/lookup.ts";
import type { Context } from "hono";
import { refusal } from "@/src/core/access/changes.ts";
import type { Person } from "@/src/model/access/person.ts";
import { shownValues } from "@/src/model/access/shown_values.ts";
import { CreateRequest } from "@/src/model/networks/create_request.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { looseBoolean } from "@/src/api/routes/query.ts";
import { read, readAnswer } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError } from "@/src/base/errors.ts";
import { defined } from "@/src/base/records.ts";
import { ConfigSpec } from "@/src/model/files/config.ts";
import { bool, type Infer, list, obj, opt, str } from "@/src/model/json.ts";
import { SecretSpec } from "@/src/model/files/secret.ts";
import { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { currentVersion, findVersion, stacksWithVersions } from "./versions/core/history.ts";
import { listedStack, recordOf, stackDetails, versionsOf } from "./overview/stack_details.core.ts";
import { bounded } from "./versions/core/keep_version.ts";
import { EjectRequest } from "./takeover/eject.model.ts";
import { shownProject } from "./versions/model/version_files.ts";
import { DeployRequest, logFields } from "./request/request.model.ts";
import { RequestWithDigests } from "./request/digests.model.ts";
import type { StackDetails } from "./overview/listed_stack.model.ts";
import { DownRequest } from "./down/down_request.model.ts";
import type { KeptData } from "./data/kept_data.model.ts";
import { PullRequest } from "./images/model/pull_request.ts";
import type { Planned } from "./plan/handlers/planner.ts";
import { recordId } from "./records/model/stack.ts";
import { composeProjects } from "./takeover/compose_projects.handlers.ts";
import { nextMark, nextRecord } from "./deploy/handlers/follow.ts";
import { upgraded } from "@/src/api/front/upgrade.ts";
import { clientOf } from "./one_offs/life_cycle.core.ts";
import { STREAM_HEADER } from "@/src/api/front/front.ts";

const AbortedBody = obj({ File: str, Reason: str, ...logFields });
const ImportBody = obj({
  Networks: list(CreateRequest),
  Secrets: list(SecretSpec),
  Configs: list(ConfigSpec),
  Services: list(ServiceSpec),
  DryRun: opt(bool),
});

/** The version's number in the request's path. @throws FleetError invalid */
const numberIn = (c: Context) => {
  const text = c.req.param("version") ?? "";
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new FleetError("invalid", `"${text}" is not a version: see fleet stack history`);
};
/** Like `numberIn`, but also accepts `latest`, for which it returns undefined. */
const versionIn = (c: Context) => c.req.param("version") === "latest" ? undefined : numberIn(c);
/** Reads a query parameter that is a whole number. */
const queryNumber = (c: Context, name: string): number | undefined =>
  /^\d{1,15}$/.test(c.req.query(name) ?? "") ? Number(c.req.query(name)) : undefined;

/** The stack of a request for its files. @throws FleetError forbidden */
function stackWithValues(c: Context, person: Person | undefined): string {
  const stack = stackIn(c);
  if (!person || shownValues({ person }, stack) !== "none") return stack;
  throw refusal(person, `read the files of the stack ${stack}: ask one of its deployers`);
}

/** People are told how to delete the data of a removed stack, so all its users must be known. */
async function withDownStacks(
  parts: RouteParts,
  details: StackDetails,
  signal: AbortSignal,
): Promise<StackDetails> {
  const { Name, Versions, Services, UsedData = [] } = details;
  const isRemoved = Versions.length + Services.length === 0;
  if (!isRemoved || UsedData.length === 0) return details;
  const { dataOfDownStacks } = await import("./data/file_data.handlers.ts");
  const downStacks = await dataOfDownStacks(parts, Name, signal);
  const withApp = (data: KeptData) => ({
    ...defined({ OtherApp: downStacks.get(data.Name) }),
    ...data,
  });
  return { ...details, UsedData: UsedData.map(withApp) };
}

/** The parts of a plan that a person sees before a deployment. */
function planAnswer(plan: Omit<Planned, "args">) {
  // The person can agree to start without lost data, so `Lost` reports that refusal instead.
  const refusals = plan.refusals.filter((error) => error !== plan.unconsented);
  return {
    Lines: plan.answer.Plan.Lines,
    Notes: plan.answer.Warnings,
    // All reasons against the deployment, whether or not they are about something missing.
    Missing: [...new Set(refusals.map(({ message }) => message))],
    Lost: plan.lost,
    NewImages: plan.answer.NewImages,
    IsSafe: plan.answer.IsSafe,
    // The images that are older in the files than in the cluster.
    Behind: plan.behind.length > 0 ? plan.behind.map((image) => image.behind!) : undefined,
    // A sentence if new domains would lack the protection that the old ones have.
    Opening: plan.draft.opening,
  };
}

/** Stores the file of an aborted deployment as a new version, and returns its number. */
async function storeAborted(
  c: Context,
  parts: RouteParts,
  { File, Reason, Warnings = [], Output = "" }: Infer<typeof AbortedBody>,
): Promise<number> {
  const name = stackIn(c);
  const reader = parts.reader ?? (await import("./request/compose_reader.handlers.ts")).IN_PROCESS;
  const version = bounded({
    File: await reader.withoutSecretValues(name, File),
    Warnings,
    Output,
    Aborted: Reason,
  });
  const args = { name, author: parts.actor, version, services: [] };
  return (await parts.own.call("stack.deploy", args, c.req.raw.signal)).number;
}

export const stackRoutes: readonly Route[] = [
  route("GET /fleet/stacks", "List the stacks that have versions", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    serve: (c, { backend }) =>
      read(c, backend, (view) => stacksWithVersions(view).map((name) => listedStack(view, name))),
  }),
  route("GET /fleet/compose-projects", "List the projects that Docker Compose has on the nodes", {
    dashboard: "operator",
    serve: async (c, { backend }) => c.json(await composeProjects(backend, c.req.raw.signal)),
  }),
  route("GET /fleet/stacks/:stack", "Read a stack with its list of data", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    async serve(c, parts) {
      const { backend } = parts;
      const { signal } = c.req.raw;
      const { value: details, stale } = await backend.read(
        (view) => stackDetails(view, stackIn(c), backend.localState().nodeId),
        signal,
      );
      return readAnswer(c, await withDownStacks(parts, details, signal), stale);
    },
  }),
  route("POST /fleet/stacks/:stack/plan", "Plan a deployment, without asking registries", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    body: [DeployRequest, "compose file"],
    async serve(c, parts) {
      const { quickPlan } = await import("./plan/handlers/planner.ts");
      const plan = await quickPlan(parts, stackIn(c), parts.body, c.req.raw.signal);
      return c.json(planAnswer(plan));
    },
  }),
  route("POST /fleet/stacks/:stack/deploy", "Deploy a compose file", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    body: [RequestWithDigests, "compose file"],
    async serve(c, parts) {
      const { deployStack } = await import("./deploy/handlers/deploy.ts");
      return c.json(await deployStack(parts, stackIn(c), parts.body, c.req.raw.signal));
    },
  }),
  route("POST /fleet/stacks/:stack/files", "Store a project's edited files for a restart", {
    right: "deploy",
    sight: "stack",
    body: [DeployRequest, "compose file"],
    async serve(c, parts) {
      const { storeEditedFiles } = await import("./restart_files/edited_files.handlers.ts");
      return c.json(await storeEditedFiles(parts, stackIn(c), parts.body, c.req.raw.signal));
    },
  }),
  route("POST /fleet/stacks/:stack/runs/:id", "Start a one-off container, and attach to it", {
    right: "deploy",
    sight: "stack",
    query: { detachKeys: (c: Context, name: string) => c.req.query(name) },
    async serve(c, { unaudited, person, actor, query }) {
      const args = { name: stackIn(c), id: c.req.param("id"), client: clientOf({ person, actor }) };
      const service = await unaudited.call("stack.attach", args, c.req.raw.signal);
      const { serveOneOff } = await import("./one_offs/attach.handlers.ts");
      const stream = upgraded((client) =>
        serveOneOff(unaudited, service, client, query.detachKeys)
      );
      return c.body(stream, 200, { [STREAM_HEADER]: "1" });
    },
  }),
  route("POST /fleet/stacks/:stack/import", "Deploy a stack from the specs of its objects", {
    right: "deploy",
    sight: "stack",
    body: [ImportBody, "stack"],
    async serve(c, parts) {
      const { importStack } = await import("./deploy/handlers/import_swarm.ts");
      return c.json({
        Version: await importStack(parts, stackIn(c), parts.body, c.req.raw.signal),
      });
    },
  }),
  route("POST /fleet/stacks/:stack/down", "Remove a stack's services, and keep its history", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    body: [DownRequest, "services"],
    async serve(c, parts) {
      const { takeDown } = await import("./down/handlers/take_down.ts");
      return c.json(await takeDown(parts, stackIn(c), parts.body, c.req.raw.signal));
    },
  }),
  route("POST /fleet/stacks/:stack/eject-plan", "Plan a stack's way back to Docker Compose", {
    body: [EjectRequest, "project"],
    async serve(c, parts) {
      const { checkedEject } = await import("./takeover/eject.handlers.ts");
      return c.json(await checkedEject(parts, stackIn(c), parts.body, c.req.raw.signal));
    },
  }),
  route("POST /fleet/stacks/:stack/eject", "Prepare the data of a stack that is down for Compose", {
    body: [EjectRequest, "project"],
    async serve(c, parts) {
      const { finishEject } = await import("./takeover/eject.handlers.ts");
      await finishEject(parts, stackIn(c), parts.body, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/stacks/:stack/pull", "Pull an image for the stack's next deployment", {
    right: "deploy",
    sight: "stack",
    body: [PullRequest, "image"],
    async serve(c, parts) {
      const { pullImage } = await import("./images/handlers/pull.ts");
      return c.json(await pullImage(parts, stackIn(c), parts.body, c.req.raw.signal));
    },
  }),
  route("POST /fleet/stacks/:stack/cancel", "Cancel the deployment that is under way", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    async serve(c, { own }) {
      const kinds = ["update", "rollback", "deployment", "removal"] as const;
      await own.call("job.cancel", { name: stackIn(c), of: "stack", kinds }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route(
    "GET /fleet/stacks/:stack/deployments/:version",
    "Follow a version's deployment, or `down`",
    {
      right: "see",
      sight: "view",
      dashboard: "read-only",
      query: { after: queryNumber },
      async serve(c, { backend, query }) {
        const id = recordId(stackIn(c), c.req.param("version") === "down" ? "down" : numberIn(c));
        return c.json(await nextRecord(backend, id, query.after, c.req.raw.signal));
      },
    },
  ),
  route("GET /fleet/stacks/:stack/changes", "Wait for a change of a stack's services or tasks", {
    right: "see",
    sight: "view",
    query: { after: queryNumber },
    serve: async (c, { backend, query }) =>
      // The mark is a hash of the services and tasks. The answer waits until it differs from
      // `after`.
      c.json({ Mark: await nextMark(backend, stackIn(c), query.after, c.req.raw.signal) }),
  }),
  route("DELETE /fleet/stacks/:stack", "Remove a stack", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    async serve(c, parts) {
      const { removeStack } = await import("./down/handlers/take_down.ts");
      await removeStack(parts, stackIn(c), c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("GET /fleet/stacks/:stack/versions", "List a stack's compose files", {
    right: "see",
    sight: "view",
    dashboard: "read-only",
    query: { all: looseBoolean },
    serve: (c, { backend, query }) =>
      read(c, backend, (view) => versionsOf(view, stackIn(c), query.all)),
  }),
  route("POST /fleet/stacks/:stack/aborted", "Record a deployment that was not completed", {
    right: "deploy",
    sight: "stack",
    body: [AbortedBody, "deployment"],
    serve: async (c, parts) => c.json({ Version: await storeAborted(c, parts, parts.body) }, 201),
  }),
  route("GET /fleet/stacks/:stack/versions/:version/record", "Read a deployment's record", {
    right: "files",
    sight: "view",
    dashboard: "operator",
    serve(c, { backend, person }) {
      const stack = stackWithValues(c, person);
      return read(c, backend, (view) => recordOf(view, stack, versionIn(c)));
    },
  }),
  route("GET /fleet/stacks/:stack/versions/:version/project", "Read variables and files", {
    right: "deploy",
    sight: "view",
    dashboard: "operator",
    serve(c, { backend, person }) {
      const stack = stackWithValues(c, person);
      const wanted = versionIn(c);
      return read(c, backend, (view) => {
        const current = currentVersion(view, stack);
        const version = wanted === undefined ? current : findVersion(view, stack, wanted).version;
        return shownProject(version, current);
      });
    },
  }),
  route(
    "GET /fleet/stacks/:stack/versions/:version{latest|[1-9][0-9]{0,8}}",
    "Read a compose file",
    {
      right: "files",
      sight: "view",
      dashboard: "operator",
      async serve(c, { backend, person }) {
        const stack = stackWithValues(c, person);
        const { fileOf } = await import("./versions/core/written_file.ts");
        return await read(c, backend, (view) => ({ File: fileOf(view, stack, versionIn(c)) }));
      },
    },
  ),
];
