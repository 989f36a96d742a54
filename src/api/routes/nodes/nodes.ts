import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { type Infer, obj, opt, str } from "../../../model/json.ts";
import { annotationFields } from "../../../model/meta.ts";
import { AVAILABILITIES, type Node, type NodeSpec, ROLES } from "../../../model/nodes/node.ts";
import type { View } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import type { ManagerState } from "../../../model/cluster/manager_state.ts";
import { nodeJson } from "../../../core/projection/node.ts";
import { lookUp, objectOf } from "../lookup.ts";
import { bodyOf, filtersOf, labelMatches, looseBoolean, passes, versionOf } from "../query.ts";

/**
 * Answers with one or more nodes. If the managers have no quorum, the stored states of other nodes
 * are stale. In that case, ready nodes are shown as unknown, and unreachable managers as down.
 */
async function readNodes(
  context: Context,
  backend: Backend,
  managers: ManagerState,
  look: (view: View) => Node | Node[],
): Promise<Response> {
  const { value, stale } = await backend.read(look, context.req.raw.signal);
  const { nodeId } = backend.localState();
  const shown = (node: Node) =>
    nodeJson(stale && node.ID !== nodeId ? unheard(node, managers) : node, managers, Date.now());
  if (stale) context.header("Fleet-Stale", "true");
  return context.json(Array.isArray(value) ? value.map(shown) : shown(value));
}

function unheard(node: Node, { managers }: ManagerState): Node {
  if (node.Status.State !== "ready") return node;
  const gone = managers.some((member) => member.nodeId === node.ID && !member.reachable);
  return {
    ...node,
    Status: {
      ...node.Status,
      State: gone ? "down" : "unknown",
      Message: gone
        ? "this manager cannot reach it"
        : "not heard of while no majority of the managers answers",
    },
  };
}

const NodeBody = obj({ ...annotationFields, Role: opt(str), Availability: opt(str) });

/**
 * Converts a request body to a node spec. The body may omit `Role` or `Availability` only if the
 * `current` spec has the default value, because a default must not demote a manager or undo a drain.
 */
function wholeSpec(body: Infer<typeof NodeBody>, current: NodeSpec | undefined): NodeSpec {
  const {
    Role = current?.Role === "worker" ? "worker" : "",
    Availability = current?.Availability === "active" ? "active" : "",
    ...rest
  } = body;
  return {
    ...rest,
    Role: word("Role", Role, ROLES),
    Availability: word("Availability", Availability, AVAILABILITIES),
  };
}

function word<T extends string>(field: string, text: string, words: readonly T[]): T {
  const found = words.find((each) => each === text.toLowerCase());
  if (found !== undefined) return found;
  throw new FleetError(
    "invalid",
    `invalid ${field}: "${text}": send the whole spec, with ${words.slice(0, -1).join(", ")} or ${
      words.at(-1)
    } here`,
  );
}

export function nodeRoutes(app: Hono, backend: Backend): void {
  app.get("/nodes", async (c) => {
    const managers = await backend.managersHeard(c.req.raw.signal);
    return await readNodes(c, backend, managers, (view) => {
      const filters = filtersOf(c, ["id", "name", "label", "node.label", "role", "membership"]);
      const words = { role: ["worker", "manager"], membership: ["accepted", "pending"] };
      for (const [key, allowed] of Object.entries(words)) {
        const wrong = filters.get(key)?.find((value) => !allowed.includes(value));
        if (wrong !== undefined) {
          throw new FleetError("internal", `invalid ${key} filter: '${wrong}'`);
        }
      }
      return [...view.all("node")].filter((node) =>
        passes(node, filters, {
          id: (n, value) => n.ID.startsWith(value),
          name: (n, value) =>
            [n.Description?.Hostname, n.Spec.Name].some((name) => name?.startsWith(value)),
          label: (n, value) => labelMatches(n.Description?.Engine?.Labels, value),
          "node.label": (n, value) => labelMatches(n.Spec.Labels, value),
          role: (n, value) => n.Spec.Role === value,
          membership: (_, value) => value === "accepted",
        })
      );
    });
  });

  app.get("/nodes/:id", async (c) => {
    const managers = await backend.managersHeard(c.req.raw.signal);
    const look = (view: View) => lookUp(view, "node", c.req.param("id"));
    return await readNodes(c, backend, managers, look);
  });

  app.post("/nodes/:id/update", async (c) => {
    const version = versionOf(c, "node");
    const body = await bodyOf(c, NodeBody, "node spec");
    const node = await objectOf(c, backend, "node");
    // A newer spec can have another role or availability. The leader refuses an outdated one.
    const spec = wholeSpec(body, version <= node.Version.Index ? node.Spec : undefined);
    await backend.call("node.update", { id: node.ID, version, spec }, c.req.raw.signal);
    return c.body(null, 200);
  });

  app.delete("/nodes/:id", async (c) => {
    const node = await objectOf(c, backend, "node");
    await backend.call(
      "node.remove",
      { id: node.ID, force: looseBoolean(c, "force") },
      c.req.raw.signal,
    );
    return c.body(null, 200);
  });
}
