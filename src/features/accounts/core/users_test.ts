import { deepEqual, equal, match, ok, throws } from "node:assert/strict";
import { CONTROL_NOW, controlContext } from "@/tests/support/control_context.ts";
import type { UserSpec } from "../model/user.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { hasAccounts } from "./barred_names.ts";
import {
  createUser,
  createUserToken,
  endUserSessions,
  findPerson,
  openUserSession,
  recordTokenUse,
  removeUser,
  removeUserToken,
  setPassword,
  updateUser,
} from "./users.ts";

const HOUR = 3_600_000;
const VIEWER: UserSpec = { Name: "ann", Role: "viewer" };

function world(spec: UserSpec = VIEWER) {
  const context = controlContext();
  const { id } = createUser(context, { spec, password: "hash" });
  const user = () => context.tx.get("user", id)!;
  const later = (ms: number): ControlContext => ({ ...context, nowMs: CONTROL_NOW + ms });
  return { context, id, user, later };
}

Deno.test("users: the certificate of a removed limited account gets no rights", () => {
  const { context, id } = world({ ...VIEWER, Stacks: ["shop"], HideOthers: true });
  context.tx.create("cluster", { ID: "c" } as never);
  const certificate = () => findPerson(context.tx, { name: "Ann" }, 0);
  removeUser(context, { id });
  equal(certificate()?.disabled, true);
  ok(hasAccounts(context.tx));
  equal(findPerson(context.tx, { name: "bob" }, 0), undefined);
  const again = createUser(context, { spec: VIEWER });
  equal(certificate()?.disabled, false);
  removeUser(context, again);
  equal(certificate(), undefined);
});

Deno.test("users: names are unique whatever their case, and roles need fitting stacks", () => {
  const { context } = world();
  const create = (spec: UserSpec) => createUser(context, { spec });
  throws(() => create({ Name: "ANN", Role: "viewer" }), /already exists/);
  for (const Name of ["", " ann", "a/b", "a\nb", "-a", "x".repeat(65)]) {
    throws(() => create({ Name, Role: "viewer" }), /invalid user name/, Name);
  }
  // Certificates can contain names like these. They must be valid account names too, because the
  // only way to limit a certificate's rights is to create an account with the same name.
  for (const Name of ["Ann Lee", "Lee, Ann", "Sinéad O'Connor", "Ann B. Lee Jr."]) {
    create({ Name, Role: "viewer" });
    deepEqual(findPerson(context.tx, { name: Name }, 0)?.person.role, "viewer");
  }
  // Other encodings of the name must find the same account. `openssl req` without -utf8 encodes
  // each byte as a separate character, and some keyboards produce combining accents.
  for (const name of ["Sin\u00c3\u00a9ad O'Connor", "Sine\u0301ad O'Connor"]) {
    deepEqual(findPerson(context.tx, { name }, 0)?.person.name, "Sinéad O'Connor", name);
  }
  equal(findPerson(context.tx, { name: "Sin\u00e9" }, 0), undefined);
  throws(() => create({ Name: "bob", Role: "deployer" }), /a deployer needs stacks/);
  throws(
    () => create({ Name: "bob", Role: "viewer", Stacks: ["a"] }),
    /a viewer changes no stacks/,
  );
  throws(() => create({ Name: "bob", Role: "deployer", Stacks: ["a b"] }), /is not a stack name/);
  create({ Name: "eve@example.com", Role: "maintainer", SignOn: "eve@example.com" });
  throws(() => create({ Name: "bob", Role: "viewer", SignOn: "eve@example.com" }), /logs in as/);
});

Deno.test("users: a change of the account or the password ends its sessions", () => {
  const { context, id, user } = world();
  const open = () => openUserSession(context, { id, lifeMs: HOUR }).session;
  const own = open();
  open();
  setPassword(context, { id, password: "new", keep: own });
  deepEqual(user().Sessions.map(({ ID }) => ID), [own]);
  updateUser(context, { id, spec: { Name: "other", Role: "administrator" } });
  deepEqual([user().Spec.Name, user().Spec.Role, user().Sessions.length], [
    "ann",
    "administrator",
    0,
  ]);
  const [first, second] = [open(), open()];
  endUserSessions(context, { id, session: first });
  throws(() => endUserSessions(context, { id, session: first }), /has no session/);
  endUserSessions(context, { id, except: second });
  equal(user().Sessions.length, 1);
  endUserSessions(context, { id });
  equal(user().Sessions.length, 0);
  updateUser(context, { id, spec: { ...VIEWER, Disabled: true } });
  throws(open, /is disabled/);
});

Deno.test("users: a person has 32 sessions at most, and expired sessions are removed", () => {
  const { context, id, user, later } = world();
  const sessions = Array.from(
    { length: 40 },
    () => openUserSession(context, { id, lifeMs: HOUR }).session,
  );
  deepEqual(user().Sessions.map(({ ID }) => ID), sessions.slice(-32));
  openUserSession(later(HOUR), { id, lifeMs: HOUR });
  equal(user().Sessions.length, 1);
});

Deno.test("users: a token finds its person until it expires, is removed, or the person is", () => {
  const { context, id, user, later } = world();
  const create = (name: string, ttlMs = HOUR) =>
    createUserToken(context, { id, name, hash: `hash of ${name}`, ttlMs });
  create("ci");
  throws(() => create("ci"), /has a token ci already/);
  throws(() => create("x", 0), /a token expires/);
  const find = (ms = 0) => findPerson(context.tx, { token: "hash of ci" }, CONTROL_NOW + ms);
  deepEqual(find()?.person, { id, name: "ann", role: "viewer" });
  equal(find(HOUR), undefined);
  const token = find()!.unrecorded!;
  recordTokenUse(context, { id, token });
  match(user().Tokens[0]!.UsedOn!, /^2026-01-01$/);
  equal(find()!.unrecorded, undefined);
  ok(find(24 * HOUR) === undefined);
  removeUserToken(context, { id, token: "ci" });
  equal(find(), undefined);
  throws(() => removeUserToken(context, { id, token: "ci" }), /has no token ci/);
  create("old");
  createUserToken(later(HOUR), { id, name: "new", hash: "h", ttlMs: HOUR });
  deepEqual(user().Tokens.map(({ Name }) => Name), ["new"]);
  deepEqual(findPerson(context.tx, { name: "Ann" }, 0)?.person.name, "ann");
  removeUser(context, { id });
  equal(findPerson(context.tx, { name: "ann" }, 0), undefined);
});
