/** Removes the values from the API's answers that a person may not see. */
import {
  HIDDEN,
  holdsLogins,
  withoutLogins,
  withoutSecretVariables,
  withoutValue,
} from "../../model/access/hidden_values.ts";
import type { Role } from "../../model/access/roles.ts";
import { clusterOf } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { changedJson } from "../long_lists.ts";

/** Marks requests of read-only sessions, which have no account. It can only hide more. */
export const VIEWER_HEADER = "fleet-viewer";

const WITH_VALUES = /^\/(services|tasks|fleet\/repos|fleet\/updates)(\/[^/]+)?$/;
/** The engine's events have a container's labels as their attributes. */
const LABEL_FIELDS = ["Labels", "Attributes"];
/** The commands of hooks, health checks and `docker exec` can have passwords. */
const WITH_COMMAND = /"Action":"exec_(create|start)/;
/** A repository lists changes as the lines of a plan. */
const PLAN_FIELDS = ["Waiting", "Changed"];

/**
 * Hides hooks and the hashes of logins from viewers and maintainers, and the values of variables
 * from viewers if the policy says so. Deployers can read both in compose files anyway. Only
 * administrators see secret variables.
 */
export async function withinSight(
  response: Response,
  { backend, role, path }: {
    readonly backend: Backend;
    readonly role: Role;
    readonly path: string;
  },
): Promise<Response> {
  if (role === "administrator" || response.status !== 200) return response;
  const headers = new Headers([...response.headers]);
  headers.delete("content-length");
  const logins = role !== "deployer";
  if (path === "/events") {
    return new Response(response.body?.pipeThrough(events(logins)), { headers });
  }
  if (!WITH_VALUES.test(path)) return response;
  const env = role === "viewer" &&
    (await backend.read((view) => clusterOf(view)?.Policy?.ViewerEnv)).value === "names";
  return new Response(await changedJson(response, (json) => hidden(json, { logins, env })), {
    headers,
  });
}

/**
 * Each chunk of the stream of events is one line. The events with a command are left out as a whole,
 * because a filter on their action would tell the command letter by letter.
 */
function events(logins: boolean): TransformStream<Uint8Array, Uint8Array> {
  const [decoder, encoder] = [new TextDecoder(), new TextEncoder()];
  return new TransformStream({
    transform(bytes, out) {
      const line = decoder.decode(bytes);
      if (WITH_COMMAND.test(line)) return;
      out.enqueue(logins ? encoder.encode(hidden(line, { logins, env: false })) : bytes);
    },
  });
}

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown };

function hidden(json: string, hides: { logins: boolean; env: boolean }): string {
  if (json.trim() === "") return json;
  const shown = JSON.parse(json, (field, value, read?: { source: string }) => {
    // Times in nanoseconds have more digits than a number keeps.
    if (typeof value === "number" && !Number.isSafeInteger(value)) return rawJSON(read!.source);
    if (typeof value !== "object" || value === null) return value;
    if (field === "ContainerSpec" && Array.isArray(value.Env)) return withoutSecretVariables(value);
    if (!hides.logins) return value;
    if (field === "HookOutput" || field === "NewFiles") return undefined;
    if (LABEL_FIELDS.includes(field)) return withoutLogins(value);
    if (PLAN_FIELDS.includes(field) && Array.isArray(value)) {
      return value.map((line) => planLine(line, hides.env));
    }
    return hides.env && field === "Env" && Array.isArray(value) ? value.map(withoutValue) : value;
  });
  return `${JSON.stringify(shown)}\n`;
}

/** A plan shortens its values and may cut their names off, so the field decides for the line. */
function planLine(line: string, hidesEnv: boolean): string {
  const [start, field = ""] = /^ +(\S+): /.exec(line) ?? [];
  const [labels, label] = /^(?:ContainerSpec\.)?Labels(?:\.(.+))?$/.exec(field) ?? [];
  const hides = labels ? label === undefined || holdsLogins(label) : hidesEnv && field === "Env";
  return hides ? start + HIDDEN : line;
}
