import { FleetError } from "../../../base/errors.ts";
import { obj, str } from "../../../model/json.ts";
import { read } from "../../../api/routes/read.ts";
import { createToken, findUser, shownUser, TokenBody } from "./users.ts";
import type { Person } from "../../../model/person.ts";
import { route } from "../../../api/routes/route.ts";
import type { Route } from "../../../api/routes/route.ts";
import { ownLogin } from "../../../model/person.ts";

const PasswordBody = obj({ Old: str, New: str });

const own = (person: Person | undefined) => {
  if (person) return person;
  throw new FleetError(
    "not-found",
    "you have no account here: access by the socket, a link or a certificate needs none",
  );
};

/** Routes under /fleet/account, for the person's own account. */
export const accountRoutes: readonly Route[] = [
  route("GET /fleet/account", "Show your account", {
    right: "account",
    dashboard: "account",
    serve: (c, { backend, person }) =>
      read(c, backend, (view) => shownUser(findUser(view, own(person).id), own(person).session)),
  }),
  route("POST /fleet/account/password", "Change your password", {
    right: "account",
    dashboard: "account",
    body: [PasswordBody, "password"],
    async serve(c, { backend, person, passwords, body }) {
      const { Old, New } = body;
      const { id, name, session } = ownLogin(own(person), "change the password");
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
    },
  }),
  route("POST /fleet/account/tokens", "Create an API token for yourself", {
    right: "account",
    dashboard: "account",
    body: [TokenBody, "token"],
    serve: (c, { backend, person, body }) =>
      createToken(c, backend, ownLogin(own(person), "create tokens").id, body),
  }),
  route("DELETE /fleet/account/tokens/:token", "Revoke one of your API tokens", {
    right: "account",
    dashboard: "account",
    async serve(c, { backend, person }) {
      const args = { id: own(person).id, token: c.req.param("token") };
      await backend.call("user.remove-token", args, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  // Ends all sessions except the one that sends this request.
  route("DELETE /fleet/account/sessions", "End your other sessions", {
    right: "account",
    dashboard: "account",
    async serve(c, { backend, person }) {
      const { id, session } = own(person);
      const args = { id, ...(session === undefined ? {} : { except: session }) };
      await backend.call("user.end-sessions", args, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("DELETE /fleet/account/sessions/:session", "End one of your sessions", {
    right: "account",
    dashboard: "account",
    async serve(c, { backend, person }) {
      const args = { id: own(person).id, session: c.req.param("session") };
      await backend.call("user.end-sessions", args, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
