import type { Context } from "hono";
import { NS_PER_MS } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import { bool, type Infer, int, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { ROLES } from "@/src/model/access/roles.ts";
import {
  changedUserSpec,
  isCurrent,
  type ShownUser,
  type User,
  UserChange,
} from "../model/user.ts";
import type { View } from "@/src/model/view.ts";
import { base36 } from "@/src/base/ids.ts";
import { hashOfToken, TOKEN_PREFIX } from "@/src/api/access/identify.ts";
import type { Backend } from "@/src/api/backend.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";

const CreateBody = obj({
  Name: str,
  Role: opt(oneOf(ROLES)),
  Stacks: opt(list(str)),
  /** Whether other apps stay hidden even with the pattern `*` or the policy `HostAccess`. */
  HideOthers: opt(bool),
  SignOn: opt(str),
  /**
   * The new password. If omitted, a password is generated and returned in the response. Pass an
   * empty string for a person who only uses single sign-on.
   */
  Password: opt(str),
});
const PasswordBody = obj({ Password: opt(str) });
/** `TTL` is in nanoseconds, like all durations in Docker's API. */
export const TokenBody = obj({ Name: str, TTL: int });

const TOKEN_BYTES = 32;
/** The length of a generated password, not counting hyphens. This gives 124 random bits. */
const PASSWORD_LENGTH = 24;
const PASSWORD_BYTES = 16;

const userOf = async (backend: Backend, c: Context) =>
  (await backend.read((view) => findUser(view, c.req.param("name") ?? ""))).value;

/** Routes under /fleet/users that manage user accounts. Administrators only. */
export const userRoutes: readonly Route[] = [
  route("GET /fleet/users", "List accounts", {
    dashboard: "operator",
    serve: (c, { backend }) =>
      read(
        c,
        backend,
        (view) =>
          [...view.all("user")].sort((a, b) => a.Spec.Name < b.Spec.Name ? -1 : 1)
            .map((user) => shownUser(user)),
      ),
  }),
  route("POST /fleet/users", "Create an account", {
    dashboard: "operator",
    body: [CreateBody, "user"],
    async serve(c, { backend, passwords, body: { Name, Password, ...given } }) {
      const spec = changedUserSpec({ Name, Role: "viewer" }, given);
      const made = Password ?? newPassword();
      const { id } = await backend.call("user.create", {
        spec,
        ...(made === "" ? {} : { password: await passwords.hash(made) }),
      }, c.req.raw.signal);
      return c.json({ ID: id, ...(Password === undefined ? { Password: made } : {}) }, 201);
    },
  }),
  route("POST /fleet/users/:name/update", "Change an account", {
    dashboard: "operator",
    body: [UserChange, "user"],
    async serve(c, { backend, body: change }) {
      const { ID: id } = await userOf(backend, c);
      await backend.call("user.update", { id, change }, c.req.raw.signal);
      return c.body(null, 200);
    },
  }),
  route("DELETE /fleet/users/:name", "Remove an account", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const { ID } = await userOf(backend, c);
      await backend.call("user.remove", { id: ID }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/users/:name/password", "Set an account's password", {
    dashboard: "operator",
    body: [PasswordBody, "password"],
    async serve(c, { backend, passwords, person, body: { Password } }) {
      const { ID } = await userOf(backend, c);
      const made = Password ?? newPassword();
      const password = await passwords.hash(made);
      // The asking session stays, or its page could not show the new password.
      const keep = person?.id === ID ? person.session : undefined;
      const args = { id: ID, password, ...(keep !== undefined && { keep }) };
      await backend.call("user.set-password", args, c.req.raw.signal);
      return c.json(Password === undefined ? { Password: made } : {});
    },
  }),
  route("DELETE /fleet/users/:name/factor", "Remove an account's second factor", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const { ID } = await userOf(backend, c);
      await backend.call("user.remove-factor", { id: ID, isReset: true }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/users/:name/tokens", "Create an API token", {
    dashboard: "operator",
    body: [TokenBody, "token"],
    serve: async (c, { backend, body }) =>
      createToken(c, backend, (await userOf(backend, c)).ID, body),
  }),
  route("DELETE /fleet/users/:name/tokens/:token", "Revoke an API token", {
    dashboard: "operator",
    async serve(c, { backend }) {
      const args = { id: (await userOf(backend, c)).ID, token: c.req.param("token") };
      await backend.call("user.remove-token", args, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("DELETE /fleet/users/:name/sessions", "End an account's sessions", {
    dashboard: "operator",
    async serve(c, { backend }) {
      await backend.call(
        "user.end-sessions",
        { id: (await userOf(backend, c)).ID },
        c.req.raw.signal,
      );
      return c.body(null, 204);
    },
  }),
];

/** Creates a token and responds with its text. This is the only time the text is revealed. */
export async function createToken(
  c: Context,
  backend: Backend,
  id: string,
  { Name, TTL }: Infer<typeof TokenBody>,
) {
  const random = crypto.getRandomValues(new Uint8Array(TOKEN_BYTES));
  const text = TOKEN_PREFIX + random.toBase64({ alphabet: "base64url", omitPadding: true });
  const args = { id, name: Name, hash: await hashOfToken(text), ttlMs: TTL / NS_PER_MS };
  const made = await backend.call("user.create-token", args, c.req.raw.signal);
  return c.json({ ID: made.id, Token: text }, 201);
}

/** @throws FleetError not-found */
export function findUser(view: View, reference: string): User {
  const found = view.get("user", reference) ?? view.byName("user", reference);
  if (found) return found;
  throw new FleetError("not-found", `user ${reference} not found: fleet user ls shows all`);
}

/** The account as the API shows it: without hashes, and without expired sessions. */
export function shownUser(user: User, session?: string): ShownUser {
  const { ID, CreatedAt, Password, Spec: { Disabled = false, ...spec } } = user;
  const now = Date.now();
  return {
    ID,
    ...spec,
    Disabled,
    HasPassword: Password !== undefined,
    ...(user.Factor ? { Factor: { RecoveryCodes: user.Factor.Recovery.length } } : {}),
    CreatedAt,
    Tokens: user.Tokens.map(({ Hash: _, ...token }) => token),
    Sessions: user.Sessions.filter((one) => isCurrent(one, now))
      .map((one) => one.ID === session ? { ...one, Current: true } : one),
  };
}

/**
 * Generates a password that is easy to read aloud: four groups of six letters and digits, such as
 * `k3x9ab-…`.
 */
function newPassword(): string {
  const random = crypto.getRandomValues(new Uint8Array(PASSWORD_BYTES));
  return base36(random, PASSWORD_LENGTH + 1).slice(1).match(/.{6}/g)!.join("-");
}
