import type { Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { obj, opt, str } from "../../../model/json.ts";
import { LINK_LIFE_MS } from "../../ui/sessions.ts";
import type { Continued, LinkedAccount, UiRole } from "../../ui/sessions.ts";
import { ownLogin } from "../../../features/accounts/routes/account.ts";
import { bodyOf } from "../query.ts";
import type { Person } from "../../../model/person.ts";

/** Creates links that log in to the dashboard. */
export interface UiLinks {
  /** The dashboard's URL for browsers, without any login credentials. */
  readonly url: string;
  create(role: UiRole, user: string, continued?: Continued, account?: LinkedAccount): string;
}

/**
 * `POST /fleet/ui/links` creates links to the dashboard. A client on the Unix socket may choose any
 * role, because access to the socket already grants all rights. A person with an account gets a
 * link that logs in to this account.
 */
export function uiRoutes(
  app: Hono,
  links: () => UiLinks | undefined,
  actor: string,
  person: Person | undefined,
): void {
  app.post("/fleet/ui/links", async (c) => {
    const { Role = "operator" } = await bodyOf(c, obj({ Role: opt(str) }), "link");
    if (Role !== "operator" && Role !== "read-only") {
      throw new FleetError("invalid", `role "${Role}" is neither operator nor read-only`);
    }
    const made = links();
    if (!made) {
      throw new FleetError(
        "unavailable",
        "this agent serves no dashboard: start it with --ui-addr 127.0.0.1:2380",
      );
    }
    if (person && Role === "read-only") {
      throw new FleetError("invalid", "a link to an account has its rights: leave out --read-only");
    }
    const create = () => {
      if (!person) return made.create(Role, `${Role} of ${actor}`);
      const { id, name } = ownLogin(person, "log in to the dashboard");
      return made.create("read-only", name, undefined, { id });
    };
    return c.json({
      URL: create(),
      Role,
      SecondsLeft: LINK_LIFE_MS / 1000,
    }, 201);
  });
}
