import { deepEqual, equal, match, ok, throws } from "node:assert/strict";
import { CONTROL_NOW, controlContext } from "@/tests/support/control_context.ts";
import type { UserSpec } from "../model/user.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findPerson, removedAccountsMigration } from "./find_person.ts";
import {
  createUser,
  createUserToken,
  endUserSessions,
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

/** A cluster without accounts. `isRefused` is about a certificate that names none. */
function emptyCluster(fields = {}) {
  const context = controlContext();
  context.tx.create("cluster", { ID: "c", ...fields } as never);
  const isRefused = (name = "ops") => findPerson(context.tx, { name }, 0)?.disabled ?? false;
  const cluster = () => context.tx.get("cluster", "c")!;
  return { context, isRefused, cluster };
}

Deno.test("users: from the first account on, a certificate without one has no rights", () => {
  const { context, isRefused } = emptyCluster();
  deepEqual([isRefused("ann"), isRefused("")], [false, false]);
  const ann = createUser(context, { spec: VIEWER });
  deepEqual([isRefused("Ann"), isRefused("ops"), isRefused("")], [false, true, true]);
  removeUser(context, ann);
  deepEqual([isRefused("ann"), isRefused("ops"), isRefused("")], [true, true, true]);
  createUser(context, { spec: VIEWER });
  equal(isRefused("ann"), false);
});

Deno.test("users: the migration finds accounts that an older version has removed", () => {
  const removal = { ID: "a", Action: "user.remove" };
  for (
    const [fields, entry, expected] of [
      [{ BarredNames: ["tom"] }, undefined, true],
      [{}, removal, true],
      [{}, { ...removal, Refusal: "user tom not found" }, false],
      [{}, undefined, false],
    ] as const
  ) {
    const { context, isRefused, cluster } = emptyCluster(fields);
    if (entry) context.tx.create("audit", entry as never);
    removedAccountsMigration.convert(context.tx, cluster() as never);
    deepEqual([isRefused(), cluster().BarredNames], [expected, undefined]);
  }
});

Deno.test("users: names are unique whatever their case, and roles need fitting stacks", () => {
  const { context } = world();
  const create = (spec: UserSpec) => createUser(context, { spec });
  throws(() => create({ Name: "ANN", Role: "viewer" }), /already exists/);
  for (const Name of ["", " ann", "a/b", "a\nb", "-a", "x".repeat(65)]) {
    throws(() => create({ Name, Role: "viewer" }), /invalid user name/, Name);
  }
  // Certificates can contain names like these, and each needs an account of its name.
  for (const Name of ["Ann Lee", "Lee, Ann", "Sinéad O'Connor", "Ann B. Lee Jr."]) {
    create({ Name, Role: "viewer" });
    deepEqual(findPerson(context.tx, { name: Name }, 0)?.person.role, "viewer");
  }
  throws(() => create({ Name: "bob", Role: "deployer" }), /a deployer needs stacks/);
  throws(() => create({ Name: "bob", Role: "administrator", Stacks: ["a"] }), /has all stacks/);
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
  updateUser(context, { id, change: { Role: "administrator" } });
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
  updateUser(context, { id, change: { Disabled: true } });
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
  equal(find(), undefined);
});
