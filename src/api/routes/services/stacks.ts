import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import type { ErrorKind } from "../../../base/errors.ts";
import { checkStackName } from "../../../core/stack/naming.ts";
import { bool, int, obj, opt, str } from "../../../model/json.ts";
import type { Backend } from "../../backend.ts";
import type { ComposeReader } from "../../stacks/compose_reader.ts";
import type { Ask } from "../../stacks/deploy.ts";
import { removeStack } from "../../stacks/remove.ts";
import { bodyOf } from "../query.ts";
import { read } from "../read.ts";
import type { Person } from "../../../model/person.ts";

const FileBody = obj({ File: str, Prune: opt(bool), After: opt(int) });
/** Maps the API's HTTP statuses to error kinds. Any other status maps to `invalid`. */
const KINDS: Readonly<Record<number, ErrorKind>> = {
  403: "forbidden",
  404: "not-found",
  409: "conflict",
  500: "internal",
  503: "unavailable",
};

/**
 * Routes under /fleet/stacks/, which plan, deploy and remove stacks, and store their compose files.
 * The code for compose files and YAML loads with the first request that needs it, to save memory.
 */
export function stackRoutes(
  app: Hono,
  backend: Backend,
  { actor: author, person, reader }: {
    readonly actor: string;
    readonly person?: Person | undefined;
    readonly reader?: ComposeReader | undefined;
  },
): void {
  const base = "/fleet/stacks/:stack";
  const stackIn = (c: Context) => {
    const stack = c.req.param("stack") ?? "";
    checkStackName(stack);
    return stack;
  };
  const ask =
    (signal: AbortSignal): Ask => async <T>(method: string, path: string, body?: unknown) => {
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

  app.post(`${base}/plan`, async (c) => {
    const { File, Prune = false } = await bodyOf(c, FileBody, "compose file");
    const { stackPlan } = await import("../../stacks/plan.ts");
    const { lines, notes, missing } = await stackPlan(backend, stackIn(c), File, {
      prune: Prune,
      person,
      reader,
    });
    return c.json({ Lines: lines, Notes: notes, Missing: missing });
  });
  app.post(`${base}/deploy`, async (c) => {
    const { File: text, Prune: prune = false, After: after } = await bodyOf(
      c,
      FileBody,
      "compose file",
    );
    const { signal } = c.req.raw;
    const deployment = { stack: stackIn(c), text, prune, author, person, after, reader };
    const { deployStack } = await import("../../stacks/deploy.ts");
    return c.json(await deployStack(backend, ask(signal), deployment, signal));
  });
  app.delete(base, async (c) => {
    const stack = stackIn(c);
    const removed = await removeStack(backend, ask(c.req.raw.signal), stack);
    if (removed === 0) throw new FleetError("not-found", `nothing found in stack: ${stack}`);
    return c.body(null, 204);
  });
  app.get(`${base}/versions`, async (c) => {
    const { versionsOf } = await import("../../stacks/versions.ts");
    return await read(c, backend, (view) => versionsOf(view, stackIn(c)));
  });
  // Stores a compose file without deploying it, for clients that deploy the stack themselves.
  app.post(`${base}/versions`, async (c) => {
    const { File: text } = await bodyOf(c, FileBody, "compose file");
    const kept = { stack: stackIn(c), text, author, reader };
    const { keepFile } = await import("../../stacks/versions.ts");
    return c.json({ Version: await keepFile(backend, kept, c.req.raw.signal) }, 201);
  });
  app.get(`${base}/versions/:version{latest|[1-9][0-9]{0,8}}`, async (c) => {
    const { fileOf } = await import("../../stacks/versions.ts");
    return await read(c, backend, (view) => {
      const version = c.req.param("version");
      return { File: fileOf(view, stackIn(c), version === "latest" ? undefined : Number(version)) };
    });
  });
}
