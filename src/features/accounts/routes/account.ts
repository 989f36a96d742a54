import { FleetError } from "@/src/base/errors.ts";
import { obj, opt, str } from "@/src/model/json.ts";
import { noteWrongPassword } from "@/src/api/access/refusals.ts";
import { read } from "@/src/api/routes/read.ts";
import { createToken, findUser, shownUser, TokenBody } from "./users.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { ownLogin, type Person } from "@/src/model/access/person.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { BASE32, SECRET_DIGITS } from "../model/totp.ts";
import { checkCode, newRecoveryCodes, recoveryHash, stepOf } from "../handlers/codes.ts";

const PasswordBody = obj({ Old: str, New: str, Code: opt(str) });
const SECRET = new RegExp(`^[${BASE32}]{${SECRET_DIGITS}}$`);

const own = (person: Person | undefined) => {
  if (person) return person;
  throw new FleetError(
    "not-found",
    "you have no account here: access by the socket or by a link needs none",
  );
};

/** Checks the person's password. `ids` name the account, and the session that a change keeps. */
async function withPassword(
  { backend, own: unchecked, person, passwords }: RouteParts,
  typed: string,
  action: string,
  field = "password",
) {
  const { id, name, session } = ownLogin(own(person), action);
  const { value: user } = await backend.read((view) => findUser(view, id));
  const hash = user.Password;
  const isRight = await passwords.check(typed, { name, address: `account ${id}`, hash });
  if (!isRight || hash === undefined) {
    noteWrongPassword(unchecked, id, `in a request to ${action}`);
    throw new FleetError("invalid", `the ${field} is wrong`);
  }
  return { user, hash, ids: { id, ...(session === undefined ? {} : { keep: session }) } };
}

/** Routes under /fleet/account, for the person's own account. */
export const accountRoutes: readonly Route[] = [
  route("GET /fleet/account", "Show your account", {
    right: "account",
    sight: "none",
    dashboard: "account",
    serve: (c, { backend, person }) =>
      read(c, backend, (view) => shownUser(findUser(view, own(person).id), own(person).session)),
  }),
  route("POST /fleet/account/password", "Change your password", {
    right: "account",
    sight: "none",
    dashboard: "account",
    body: [PasswordBody, "password"],
    async serve(c, parts) {
      const { backend, passwords, body: { Old, New, Code } } = parts;
      const { user, hash, ids } = await withPassword(
        parts,
        Old,
        "change the password",
        "old password",
      );
      const password = await passwords.hash(New);
      await checkCode(backend, user, { code: Code, nowMs: Date.now(), kind: "invalid" });
      await backend.call(
        "user.set-password",
        { ...ids, password, replaces: hash },
        c.req.raw.signal,
      );
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/account/factor", "Add a second factor to your password", {
    right: "account",
    sight: "none",
    dashboard: "account",
    body: [obj({ Password: str, Secret: str, Code: str }), "second factor"],
    async serve(c, parts) {
      const { backend, body: { Password, Secret, Code } } = parts;
      const { hash, ids } = await withPassword(parts, Password, "add a second factor");
      if (!SECRET.test(Secret)) {
        throw new FleetError("invalid", `the secret must be ${SECRET_DIGITS} digits of Base32`);
      }
      const Step = await stepOf(Secret, Code, Date.now());
      if (Step === undefined) {
        throw new FleetError(
          "invalid",
          "the code is wrong: check the key in your app, and the clocks of phone and manager",
        );
      }
      const RecoveryCodes = newRecoveryCodes();
      const factor = { Secret, Step, Recovery: await Promise.all(RecoveryCodes.map(recoveryHash)) };
      await backend.call("user.add-factor", { ...ids, factor, password: hash }, c.req.raw.signal);
      return c.json({ RecoveryCodes }, 201);
    },
  }),
  route("POST /fleet/account/factor/remove", "Remove your second factor", {
    right: "account",
    sight: "none",
    dashboard: "account",
    body: [obj({ Password: str, Code: str }), "second factor"],
    async serve(c, parts) {
      const { backend, body: { Password, Code } } = parts;
      const { user, ids } = await withPassword(parts, Password, "remove a second factor");
      if (!user.Factor) throw new FleetError("not-found", "you have no second factor");
      await checkCode(backend, user, { code: Code, nowMs: Date.now(), kind: "invalid" });
      await backend.call("user.remove-factor", ids, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/account/tokens", "Create an API token for yourself", {
    right: "account",
    sight: "none",
    dashboard: "account",
    body: [TokenBody, "token"],
    serve: (c, { backend, person, body }) =>
      createToken(c, backend, ownLogin(own(person), "create tokens").id, body),
  }),
  route("DELETE /fleet/account/tokens/:token", "Revoke one of your API tokens", {
    right: "account",
    sight: "none",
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
    sight: "none",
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
    sight: "none",
    dashboard: "account",
    async serve(c, { backend, person }) {
      const args = { id: own(person).id, session: c.req.param("session") };
      await backend.call("user.end-sessions", args, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
