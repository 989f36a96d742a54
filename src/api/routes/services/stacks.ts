import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import type { ErrorKind } from "../../../base/errors.ts";
import { checkStackName } from "../../../core/stack/naming.ts";
import { bool, int, list, obj, oneOf, opt, str } from "../../../model/json.ts";
import type { Ask } from "../../stacks/deploy.ts";
import { removeStack } from "../../stacks/remove.ts";
import { read } from "../read.ts";
import { route } from "../route.ts";
import type { Route } from "../route.ts";
import { looseBoolean } from "../query.ts";
import { StackProject } from "../../../model/stack_project.ts";
import { checkStack } from "../../access/changes.ts";

const FileBody = obj({ File: str, Prune: opt(bool), After: opt(int) });
/** `From` is the version whose configs and image digests a rollback restores. */
const DeployBody = obj({ ...FileBody.entries, From: opt(int), Project: opt(StackProject) });
const LOG = { Warnings: opt(list(str)), Output: opt(str) };
const VersionBody = obj({
  ...FileBody.entries,
  ...LOG,
  Services: opt(list(obj({ Name: str, Changed: bool }))),
});
const AbortedBody = obj({ File: str, Reason: str, ...LOG });
const VerdictBody = obj({ Result: oneOf(["converged", "failed"]), Reason: opt(str) });
/** Maps the API's HTTP statuses to error kinds. Any other status maps to `invalid`. */
const KINDS: Readonly<Record<number, ErrorKind>> = {
  403: "forbidden",
  404: "not-found",
  409: "conflict",
  500: "internal",
  503: "unavailable",
};

const stackIn = (c: Context) => {
  const stack = c.req.param("stack") ?? "";
  checkStackName(stack);
  return stack;
};
const versionIn = (c: Context) => {
  const text = c.req.param("version") ?? "";
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new FleetError("invalid", `"${text}" is not a version: see fleet stack history`);
};
const ask =
  (app: Hono, signal: AbortSignal): Ask =>
  async <T>(method: string, path: string, body?: unknown) => {
    const response = await app.fetch(
      new Request(`http://fleet${path}`, {
        method,
        signal,
        ...(body === undefined ? {} : {
          body: JSON.stringify(body),
          headers: { "content-type": "application/json" },
        }),
      }),
    );
    const text = await response.text();
    if (response.ok) return (text === "" ? undefined : JSON.parse(text)) as T;
    const { message } = JSON.parse(text) as { message: string };
    throw new FleetError(KINDS[response.status] ?? "invalid", message);
  };

/**
 * Routes under /fleet/stacks/, which plan, deploy and remove stacks, and store their compose files.
 * The code for compose files and YAML loads with the first request that needs it, to save memory.
 */
export const stackRoutes: readonly Route[] = [
  route("POST /fleet/stacks/:stack/plan", "Plan a deployment", {
    right: "deploy",
    dashboard: "operator",
    body: [DeployBody, "compose file"],
    async serve(c, { backend, person, reader, body }) {
      const { File, Prune = false } = body;
      const { stackPlan } = await import("../../stacks/plan.ts");
      const { lines, notes, missing } = await stackPlan(backend, stackIn(c), File, {
        prune: Prune,
        from: body.From,
        project: body.Project,
        person,
        reader,
      });
      return c.json({ Lines: lines, Notes: notes, Missing: missing });
    },
  }),
  route("POST /fleet/stacks/:stack/deploy", "Deploy a compose file", {
    right: "deploy",
    dashboard: "operator",
    body: [DeployBody, "compose file"],
    async serve(c, { app, backend, actor: author, person, reader, body }) {
      const { File: text, Prune: prune = false, After: after, From: from, Project: project } = body;
      const { signal } = c.req.raw;
      const deployment = {
        stack: stackIn(c),
        text,
        prune,
        author,
        person,
        after,
        reader,
        from,
        project,
      };
      const { deployStack } = await import("../../stacks/deploy.ts");
      return c.json(await deployStack(backend, ask(app, signal), deployment, signal));
    },
  }),
  route("DELETE /fleet/stacks/:stack", "Remove a stack", {
    right: "deploy",
    dashboard: "operator",
    async serve(c, { app, backend }) {
      const stack = stackIn(c);
      const removed = await removeStack(backend, ask(app, c.req.raw.signal), stack);
      if (removed === 0) throw new FleetError("not-found", `nothing found in stack: ${stack}`);
      return c.body(null, 204);
    },
  }),
  route("GET /fleet/stacks/:stack/versions", "List a stack's compose files", {
    right: "see",
    dashboard: "read-only",
    query: { all: looseBoolean },
    async serve(c, { backend, query }) {
      const { versionsOf } = await import("../../stacks/versions.ts");
      return await read(c, backend, (view) => versionsOf(view, stackIn(c), query.all));
    },
  }),
  // Stores a compose file without deploying it, for clients that deploy the stack themselves.
  route("POST /fleet/stacks/:stack/versions", "Store a compose file", {
    right: "deploy",
    body: [VersionBody, "compose file"],
    async serve(c, { backend, actor: author, reader, body }) {
      const { File: text, Services: services } = body;
      const kept = { stack: stackIn(c), text, author, reader, services, log: body };
      const { keepFile } = await import("../../stacks/versions.ts");
      return c.json({ Version: await keepFile(backend, kept, c.req.raw.signal) }, 201);
    },
  }),
  route("POST /fleet/stacks/:stack/aborted", "Record a deployment that was not completed", {
    right: "deploy",
    body: [AbortedBody, "deployment"],
    async serve(c, { backend, actor: author, reader, body }) {
      const kept = { stack: stackIn(c), text: body.File, author, reader, log: body };
      const { keepFile } = await import("../../stacks/versions.ts");
      return c.json({ Version: await keepFile(backend, kept, c.req.raw.signal) }, 201);
    },
  }),
  route("POST /fleet/stacks/:stack/versions/:version/result", "Record a deployment's result", {
    right: "deploy",
    body: [VerdictBody, "result"],
    async serve(c, { own, body: verdict }) {
      const { keepVerdict } = await import("../../stacks/versions.ts");
      // Deployers may change no other label of a version. The guard has checked the stack.
      await keepVerdict(
        own,
        { stack: stackIn(c), version: versionIn(c), verdict },
        c.req.raw.signal,
      );
      return c.body(null, 204);
    },
  }),
  route("GET /fleet/stacks/:stack/versions/:version/record", "Read a deployment's record", {
    right: "files",
    dashboard: "operator",
    async serve(c, { backend }) {
      const { recordOf } = await import("../../stacks/versions.ts");
      const version = c.req.param("version") === "latest" ? undefined : versionIn(c);
      return await read(c, backend, (view) => recordOf(view, stackIn(c), version));
    },
  }),
  route("GET /fleet/stacks/:stack/versions/:version/project", "Read variables and files", {
    right: "deploy",
    dashboard: "operator",
    async serve(c, { backend, person }) {
      if (person) checkStack(person, stackIn(c));
      const { shownProject } = await import("../../stacks/kept_project.ts");
      const version = c.req.param("version") === "latest" ? undefined : versionIn(c);
      return await read(c, backend, (view) => shownProject(view, stackIn(c), version));
    },
  }),
  route(
    "GET /fleet/stacks/:stack/versions/:version{latest|[1-9][0-9]{0,8}}",
    "Read a compose file",
    {
      right: "files",
      dashboard: "operator",
      async serve(c, { backend }) {
        const { fileOf } = await import("../../stacks/versions.ts");
        return await read(c, backend, (view) => {
          const version = c.req.param("version");
          return {
            File: fileOf(view, stackIn(c), version === "latest" ? undefined : Number(version)),
          };
        });
      },
    },
  ),
];
