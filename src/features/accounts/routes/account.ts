import type { Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { obj, str } from "../../../model/json.ts";
import type { Passwords } from "./passwords.ts";
import type { Backend } from "../../../api/backend.ts";
import { bodyOf } from "../../../api/routes/query.ts";
import { read } from "../../../api/routes/read.ts";
import { createToken, findUser, shownUser } from "./users.ts";
import type { Person } from "../../../model/person.ts";

const PasswordBody = obj({ Old: str, New: str });

/** Routes under /fleet/account, for the person's own account. */
export function accountRoutes(
  app: Hono,
  backend: Backend,
  passwords: Passwords,
  person: Person | undefined,
): void {
  const own = () => {
    if (person) return person;
    throw new FleetError(
      "not-found",
      "you have no account here: access by the socket, a link or a certificate needs none",
    );
  };

  app.get(
    "/fleet/account",
    (c) => read(c, backend, (view) => shownUser(findUser(view, own().id), own().session)),
  );
  app.post("/fleet/account/password", async (c) => {
    const { Old, New } = await bodyOf(c, PasswordBody, "password");
    const { id, name, session } = ownLogin(own(), "change the password");
    const { value: hash } = await backend.read((view) => findUser(view, id).Password);
    const isRight = await passwords.check(Old, { name, address: `account ${id}`, hash });
    if (!isRight || hash === undefined) {
      throw new FleetError("invalid", "the old password is wrong");
    }
    const password = await passwords.hash(New);
    const args = {
      id,
      password,
      replaces: hash,
      ...(session === undefined ? {} : { keep: session }),
    };
    await backend.call("user.set-password", args, c.req.raw.signal);
    return c.body(null, 204);
  });
  app.post(
    "/fleet/account/tokens",
    (c) => createToken(c, backend, ownLogin(own(), "create tokens").id),
  );
  app.delete("/fleet/account/tokens/:token", async (c) => {
    const args = { id: own().id, token: c.req.param("token") };
    await backend.call("user.remove-token", args, c.req.raw.signal);
    return c.body(null, 204);
  });
  // Ends all sessions except the one that sends this request.
  app.delete("/fleet/account/sessions", async (c) => {
    const { id, session } = own();
    const args = { id, ...(session === undefined ? {} : { except: session }) };
    await backend.call("user.end-sessions", args, c.req.raw.signal);
    return c.body(null, 204);
  });
  app.delete("/fleet/account/sessions/:session", async (c) => {
    const args = { id: own().id, session: c.req.param("session") };
    await backend.call("user.end-sessions", args, c.req.raw.signal);
    return c.body(null, 204);
  });
}

/**
 * Returns `person`, or throws if the request was authenticated with a token. A token must not be
 * able to create a login that outlives the token.
 * @throws FleetError forbidden
 */
export function ownLogin(person: Person, what: string): Person {
  if (!person.byToken) return person;
  throw new FleetError("forbidden", `a token cannot ${what}: log in as ${person.name}`);
}
