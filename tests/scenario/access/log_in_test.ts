/**
 * Tests dashboard logins across two managers. Also tests authentication by token and by client
 * certificate.
 */
import assert from "node:assert/strict";
import { admit } from "@/src/api/access/admit.ts";
import { whileStanding } from "@/src/api/access/standing.ts";
import { FleetError } from "@/src/base/errors.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";
import { codeAt } from "@/src/features/accounts/handlers/codes.ts";
import { PASSWORD, SAME, world } from "./log_in_world.ts";

Deno.test("a session continues on another manager, and ends on all of them", async () => {
  const { one, two, root, store, clock } = await world();
  const status = async ({ ask }: typeof one, headers: Record<string, string>) =>
    (await ask("/live/snapshot", { headers })).status;
  for (
    const [what, end] of [
      ["sessions ended", () => root("DELETE", "/fleet/users/ann/sessions")],
      ["role changed", () => root("POST", "/fleet/users/ann/update", { Role: "maintainer" })],
      ["password changed", () => root("POST", "/fleet/users/ann/password", { Password: PASSWORD })],
      ["disabled", () => root("POST", "/fleet/users/ann/update", { Disabled: true })],
      ["removed", () => root("DELETE", "/fleet/users/ann")],
    ] as const
  ) {
    const here = await one.open({ name: "ann", password: PASSWORD });
    assert.equal(here.status, 200, here.text);
    const user = store.byName("user", "ann")!;
    const [session] = user.Sessions;
    // Continue the session on the second manager. In production, the first manager sends these
    // values when the page requests `/live/elsewhere`.
    const continued = { key: "k", untilMs: clock.now() + 3_600_000 };
    const account = { id: user.ID, session: session!.ID };
    const link = two.sessions.createLink("read-only", "ann", continued, account);
    const there = await two.open({ link });
    assert.equal(there.status, 200, there.text);
    assert.equal(store.byName("user", "ann")!.Sessions.length, 1);
    assert.deepEqual([await status(one, here.headers), await status(two, there.headers)], [
      200,
      200,
    ]);
    const late = two.sessions.createLink("read-only", "ann", continued, account);
    await end();
    assert.deepEqual(
      [await status(one, here.headers), await status(two, there.headers)],
      [401, 401],
      what,
    );
    assert.equal((await two.open({ link: late })).status, 401, what);
    if (store.byName("user", "ann")) {
      await root("POST", "/fleet/users/ann/update", { Disabled: false });
    }
  }
  one.close();
  two.close();
});

Deno.test("a manager that lags asks whether a session has ended", async () => {
  const { manager, root, one, two } = await world();
  const late = manager(true);
  const { headers } = await late.open({ name: "ann", password: PASSWORD });
  assert.equal((await late.ask("/live/snapshot", { headers })).status, 200);
  await root("DELETE", "/fleet/users/ann/sessions");
  assert.equal((await late.ask("/live/snapshot", { headers })).status, 401);
  for (const each of [late, one, two]) each.close();
});

Deno.test("a login has the rights and the password that the account has at its end", async () => {
  const { one, two, root, passwords } = await world();
  await root("POST", "/fleet/users/ann/update", { Role: "administrator" });
  const check = passwords.check.bind(passwords);
  // Arranges for the account to change in the middle of the password check. This can happen in
  // production, because a real password check is slow.
  const during = (path: string, body: unknown) => {
    passwords.check = async (...args) => {
      const isRight = await check(...args);
      await root("POST", `/fleet/users/ann/${path}`, body);
      return isRight;
    };
    return one.open({ name: "ann", password: PASSWORD });
  };
  const demoted = await during("update", { Role: "viewer" });
  assert.equal(JSON.parse(demoted.text).person.role, "viewer");
  const old = await during("password", { Password: "another good one" });
  assert.equal(old.status, 401, old.text);
  one.close();
  two.close();
});

Deno.test("sessions go on when a manager that lags gets a whole snapshot", async () => {
  const { one, two, store } = await world();
  const { headers } = await one.open({ name: "ann", password: PASSWORD });
  const { index, tables } = store.capture();
  store.restore(index, tables);
  assert.equal((await one.ask("/live/snapshot", { headers })).status, 200);
  const user = { ...store.byName("user", "ann")!, Version: { Index: index + 1 }, Sessions: [] };
  store.restore(index + 1, { ...tables, user: [user] });
  assert.equal((await one.ask("/live/snapshot", { headers })).status, 401);
  one.close();
  two.close();
});

Deno.test("a space that a phone's keyboard adds to a name does not matter", async () => {
  const { one, two } = await world();
  const { status, text } = await one.open({ name: "Ann ", password: PASSWORD });
  assert.equal(status, 200, text);
  for (let i = 0; i < 10; i++) await one.open({ name: `ann${" ".repeat(i)}`, password: "wrong" });
  assert.match((await one.open({ name: "ann", password: "wrong" })).text, /too many wrong/);
  one.close();
  two.close();
});

Deno.test("wrong names and passwords get the same answer, and their number is limited", async () => {
  const { one, two, root, store } = await world();
  const wrong = await one.open({ name: "ann", password: "a wrong password" });
  const unknown = await one.open({ name: "nobody", password: PASSWORD });
  assert.deepEqual([wrong.status, unknown.status], [401, 401]);
  assert.equal(wrong.text, unknown.text);
  for (let i = 0; i < 9; i++) await one.open({ name: "ann", password: "a wrong password" });
  const right = await one.open({ name: "ann", password: PASSWORD });
  assert.match(right.text, /too many wrong passwords for ann/);
  assert.equal(store.byName("user", "ann")!.Sessions.length, 0);
  // A one-time link still works while password logins are blocked after too many failures.
  const link = one.sessions.createLink("operator", "root");
  assert.equal((await one.open({ link })).status, 200);
  await root("POST", "/fleet/users", { Name: "sso", Password: "", SignOn: "x" });
  assert.equal((await one.open({ name: "sso", password: "" })).status, 401);
  one.close();
  two.close();
});

Deno.test("a token opens the API of the dashboard's address without a cookie, with the person's rights", async () => {
  const { one, two, root, store } = await world();
  const { Token } = await root("POST", "/fleet/users/ann/tokens", { Name: "ci", TTL: 3.6e12 });
  const ask = (method: string, path: string, authorization = `Bearer ${Token}`) =>
    one.ask(path, { method, headers: { authorization } });
  assert.equal((await ask("GET", "/api/services")).status, 200);
  assert.equal((await ask("DELETE", "/api/services/x")).status, 403);
  assert.equal((await ask("HEAD", "/api/services")).status, 200);
  assert.equal((await ask("GET", "/live/snapshot")).status, 401);
  assert.equal((await ask("GET", "/api/services", "Bearer fleet_guess")).status, 401);
  assert.equal((await ask("GET", "/api/services", "Basic YTpi")).status, 401);
  const made = await one.ask("/api/fleet/account/tokens", {
    method: "POST",
    headers: { authorization: `Bearer ${Token}` },
    body: JSON.stringify({ Name: "forever", TTL: 3.6e12 }),
  });
  assert.match(made.text, /a token cannot create tokens/);
  await root("POST", "/fleet/users", { Name: "ops", Role: "administrator" });
  const { Token: ops } = await root("POST", "/fleet/users/ops/tokens", { Name: "ci", TTL: 3.6e12 });
  assert.equal((await ask("GET", "/api/fleet/users")).status, 403);
  assert.equal((await ask("GET", "/api/fleet/users", `Bearer ${ops}`)).status, 200);
  const auth = btoa(JSON.stringify({ username: "ci", password: "x" }));
  const created = await one.ask("/api/services/create", {
    method: "POST",
    headers: { authorization: `Bearer ${ops}`, "x-registry-auth": auth },
    body: JSON.stringify({ Name: "web", TaskTemplate: { ContainerSpec: { Image: "nginx:1" } } }),
  });
  assert.equal(created.status, 201, created.text);
  assert.ok(JSON.stringify(store.byName("service", "web")?.Spec).includes(auth));
  one.close();
  two.close();
});

Deno.test("on TCP, a certificate has its account's rights; without one, none", async () => {
  const { backend, appOf, root } = await world();
  const used: string[] = [];
  const send = async (
    name: string | undefined,
    method: string,
    target: string,
    token = "",
    more: [string, string][] = [],
  ) => {
    const headers: [string, string][] = token
      ? [["authorization", `Bearer ${token}`], ...more]
      : more;
    const options = {
      backend,
      name,
      routes: fleetRoutes(FEATURES),
      proven: () => void used.push(name ?? "token"),
      api: appOf,
    };
    const head = { method, target, headers, version: "1.1", length: 0, chunked: false } as const;
    return await admit(options, head).then(() => "served", (error: Error) => error.message);
  };
  for (const name of ["ops", "", "ann\u00c3"]) {
    assert.match(
      await send(name, "GET", "/info"),
      /has no (account, and so no rights|common name)/,
    );
  }
  await root("POST", "/fleet/users", { Name: "ops", Role: "administrator" });
  // Requests bound for the engine are allowed or refused by method, path and headers alone.
  assert.equal(await send("ops", "POST", "/v1.41/containers/create"), "served");
  assert.match(await send("ann", "POST", "/v1.41/containers/create"), /ann is a viewer/);
  assert.match(await send("ANN", "GET", "/containers/x/archive?path=/"), /ann is a viewer/);
  assert.match(await send("ann", "POST", "/v2/shop/web/blobs/uploads/"), /ann is a viewer/);
  assert.equal(await send("ann", "GET", "/v1.41/services?status=1"), "served");
  // A viewer may not upgrade the connection, because fleet does not check later requests on an
  // upgraded connection.
  const upgrade: [string, string][] = [["connection", "upgrade"], ["upgrade", "h2c"]];
  assert.match(await send("ann", "GET", "/version", "", upgrade), /ann is a viewer.*upgrade/);
  assert.equal(await send("ops", "GET", "/version", "", upgrade), "served");
  // A route of the cluster, such as that of `compose run`, never hands its connection to an engine.
  await root("POST", "/fleet/users", { Name: "rita", Role: "deployer", Stacks: ["shop"] });
  const run = "/fleet/stacks/shop/runs/x";
  assert.equal(await send("rita", "POST", run, "", upgrade), "served");
  assert.match(await send("ann", "POST", run, "", upgrade), /ann is a viewer/);
  assert.match(await send("rita", "GET", "/networks", "", upgrade), /rita is a deployer.*upgrade/);
  assert.match(await send(undefined, "GET", "/info"), /a client certificate is necessary/);
  assert.match(await send("ops", "GET", "/info", "fleet_guess"), /unknown or has expired/);
  const { Token } = await root("POST", "/fleet/users/ann/tokens", {
    Name: "ci",
    TTL: 3.6e18 / 1e3,
  });
  used.length = 0;
  assert.match(await send("ops", "POST", "/services/create", Token), /ann is a viewer/);
  assert.equal(await send(undefined, "GET", "/info", Token), "served");
  assert.deepEqual(used, ["ops", "token"]);
  await root("POST", "/fleet/users/ann/update", { Disabled: true });
  assert.match(await send("ann", "GET", "/info"), /ann is disabled/);
  assert.match(await send(undefined, "GET", "/info", Token), /ann is disabled/);
  await root("DELETE", "/fleet/users/ann");
  assert.match(await send("ann", "POST", "/configs/create"), /"ann" has no account/);
  // If no manager can look up the client's account, the node only describes itself, and unlocks.
  backend.findPerson = () => Promise.reject(new FleetError("unavailable", "no manager answers"));
  assert.equal(await send("ann", "GET", "/info"), "served");
  assert.equal(await send("ops", "POST", "/swarm/unlock"), "served");
  assert.match(await send("ops", "POST", "/containers/create"), /nobody can tell what ops may do/);
});

Deno.test("a terminal ends soon after its administrator's session", async () => {
  const { root, one: other, two, manager, backend, sockets, clock } = await world();
  const { call } = backend;
  backend.call = (method, args) =>
    method === "terminal.open" ? Promise.resolve(null as never) : call(method, args);
  const one = manager();
  await root("POST", "/fleet/users/ann/update", { Role: "administrator" });
  const { headers } = await one.open({ name: "ann", password: PASSWORD });
  const protocol = `fleet.${headers["x-fleet-csrf"]}`;
  const open = await one.ask("/live/terminal/task1", {
    headers: { ...SAME, ...headers, "sec-websocket-protocol": protocol },
  });
  assert.equal(open.status, 200, open.text);
  await clock.advance(20_000);
  assert.equal(sockets[0]!.readyState, WebSocket.OPEN);
  await root("DELETE", "/fleet/users/ann/sessions");
  await clock.advance(5_000);
  assert.equal(sockets[0]!.readyState, WebSocket.CLOSED);
  assert.match(String(sockets[0]!.sent), /your session has ended/);
  for (const each of [one, other, two]) each.close();
});

Deno.test("a long answer ends when its certificate loses its rights", async () => {
  const { root, one, two, backend, appOf, clock } = await world();
  let closed = 0;
  const stops: (() => void)[] = [];
  await root("POST", "/fleet/users", { Name: "ops", Role: "administrator" });
  for (const name of ["ann", "ops"]) {
    const head = {
      method: "GET",
      target: "/events",
      headers: [],
      version: "1.1",
      length: 0,
    } as const;
    const admitted = (isStanding: () => Promise<boolean>) =>
      void stops.push(whileStanding(clock, isStanding, () => closed++));
    await admit({
      backend,
      name,
      api: appOf,
      routes: fleetRoutes(FEATURES),
      proven: () => {},
      admitted,
    }, head);
  }
  await clock.advance(20_000);
  assert.equal(closed, 0);
  await root("POST", "/fleet/users/ann/update", { Disabled: true });
  await clock.advance(5_000);
  assert.equal(closed, 1);
  await root("DELETE", "/fleet/users/ops");
  await clock.advance(5_000);
  assert.equal(closed, 2);
  assert.equal(clock.timers, 0);
  one.close();
  two.close();
});

/** A cluster in which ann has just added a second factor. */
async function withFactor() {
  const made = await world(new ManualClock(Date.now()));
  const { one, clock } = made;
  const Secret = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ";
  const code = () => codeAt(Secret, clock.now());
  const logIn = (code?: string, { open } = one) => open({ name: "ann", password: PASSWORD, code });
  const [here, other] = [await logIn(), await logIn()];
  const headers = { ...SAME, ...here.headers, "content-type": "application/json" };
  const post = (path: string, body: object) =>
    one.ask(`/api/fleet/account/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  const factor = { Password: PASSWORD, Secret, Code: await code() };
  for (const wrong of [{ Password: "wrong" }, { Code: "1" }, { Secret: "A" }]) {
    assert.equal((await post("factor", { ...factor, ...wrong })).status, 400);
  }
  const recovery: string[] = JSON.parse((await post("factor", factor)).text).RecoveryCodes;
  assert.equal((await post("factor", factor)).status, 409);
  assert.equal((await one.ask("/session", { headers: other.headers })).status, 401);
  assert.deepEqual((await made.root("GET", "/fleet/users"))[0].Factor, { RecoveryCodes: 10 });
  return { ...made, code, logIn, post, recovery };
}

Deno.test("a password with a second factor needs a code, which works once in the cluster", async () => {
  const { one, two, clock, code, logIn, recovery } = await withFactor();
  assert.match((await logIn()).text, /has a second factor/);
  assert.match((await logIn(await code())).text, /used before/);
  clock.work(30_000);
  for (const right of [await code(), recovery[0]!.toUpperCase()]) {
    assert.match(
      (await one.open({ name: "ann", password: "x", code: right })).text,
      /password is wrong/,
    );
    const both = await Promise.all([logIn(right, one), logIn(right, two)]);
    assert.deepEqual(both.map(({ status }) => status).sort(), [200, 401]);
  }
});

Deno.test("after five wrong codes every manager waits, but takes a recovery code", async () => {
  const { manager, clock, code, logIn, recovery } = await withFactor();
  clock.work(30_000);
  const answers = await Promise.all(Array.from({ length: 8 }, () => logIn("1", manager())));
  assert.equal(answers.filter(({ status }) => status === 401).length, 5);
  assert.match((await logIn(await code())).text, /too many wrong codes for ann: .* 30 seconds/);
  clock.work(30_000);
  assert.equal((await logIn("1")).status, 401);
  clock.work(59_000);
  assert.match((await logIn(await code())).text, /too many/);
  assert.equal((await logIn(recovery[0])).status, 200);
  assert.equal((await logIn(await code())).status, 200);
});

Deno.test("a wrong code is in the audit log", async () => {
  const { logIn, root } = await withFactor();
  await logIn("1");
  const entries = JSON.stringify(await root("GET", "/fleet/audit"));
  assert.match(
    entries,
    /"ann","Via":"","Action":"user\.log-in".{0,200}the code of the second factor was wrong/,
  );
});

Deno.test("changing the password or removing the factor needs a code", async () => {
  const { logIn, post, recovery } = await withFactor();
  const change = { Old: PASSWORD, New: PASSWORD };
  assert.equal((await post("password", change)).status, 400);
  assert.equal((await post("password", { ...change, Code: recovery[0] })).status, 204);
  assert.equal(
    (await post("factor/remove", { Password: PASSWORD, Code: recovery[0] })).status,
    400,
  );
  assert.equal(
    (await post("factor/remove", { Password: PASSWORD, Code: recovery[1] })).status,
    204,
  );
  assert.equal((await logIn()).status, 200);
});

Deno.test("a new password keeps the second factor, and an administrator's reset removes it", async () => {
  const { logIn, root } = await withFactor();
  await root("POST", "/fleet/users/ann/password", { Password: PASSWORD });
  assert.equal((await logIn()).status, 401);
  await root("DELETE", "/fleet/users/ann/factor");
  assert.equal((await logIn()).status, 200);
});
