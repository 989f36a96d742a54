import { FleetError } from "../../../base/errors.ts";
import { obj, opt, str } from "../../../model/json.ts";
import { LINK_LIFE_MS } from "../../ui/sessions.ts";
import { type Route, route } from "../route.ts";
import { ownLogin } from "../../../model/access/person.ts";
import { dashboardOf } from "../../../model/cluster/dashboard.ts";
import type { Backend } from "../../backend.ts";

/**
 * `POST /fleet/ui/links` creates links to the dashboard. A client on the Unix socket may choose any
 * role, because access to the socket already grants all rights. A person with an account gets a
 * link that logs in to this account.
 */
export const uiRoutes: readonly Route[] = [
  route("POST /fleet/ui/links", "Create a link to the dashboard", {
    right: "account",
    sight: "none",
    body: [obj({ Role: opt(str) }), "link"],
    async serve(c, { own, actor, person, uiLinks, body }) {
      const { Role = "operator" } = body;
      if (Role !== "operator" && Role !== "read-only") {
        throw new FleetError("invalid", `role "${Role}" is neither operator nor read-only`);
      }
      const made = uiLinks();
      if (!made) {
        throw new FleetError("unavailable", `this agent serves no dashboard: ${await wayOut(own)}`);
      }
      if (person && Role === "read-only") {
        throw new FleetError(
          "invalid",
          "a link to an account has its rights: leave out --read-only",
        );
      }
      const create = () => {
        if (!person) return made.create(Role, actor);
        const { id, name } = ownLogin(person, "log in to the dashboard");
        return made.create("read-only", name, undefined, { id });
      };
      const direct = create();
      const shared = made.domain &&
        `https://${made.domain}/${new URL(direct).hash}-${own.localState().nodeId}`;
      return c.json({
        URL: shared || direct,
        ...(shared ? { DirectURL: direct } : {}),
        ...(made.closedAt ? { ClosedAt: made.closedAt } : {}),
        Role,
        SecondsLeft: LINK_LIFE_MS / 1000,
      }, 201);
    },
  }),
];

/** @throws FleetError on a node that is no manager: the usual refusal, which names the managers */
async function wayOut(backend: Backend): Promise<string> {
  backend.managerState();
  const { value } = await backend.read(dashboardOf);
  return value ? "fleet ui status says why" : "turn it on with fleet ui enable";
}
