/** Tests the permissions of user accounts, using the real API routes and control methods. */
import assert from "node:assert/strict";
import { actionOf, ACTIONS } from "@/src/api/access/actions.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { MemoryStore } from "@/src/core/store/memory_store.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { ROLES } from "@/src/model/access/roles.ts";
import { personOf } from "@/src/features/accounts/model/user.ts";
import { makeTask } from "../../support/make_task.ts";
import { type Answer, specOf, withContainer, world } from "./accounts_world.ts";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";
import { FEATURES } from "@/src/wiring/features.ts";

Deno.test("every route is for the roles of the table, and all others are for administrators", async () => {
  const { routes, as } = await world();
  const seen = new Set<string>();
  let checked = 0;
  for (const { method, path } of routes) {
    if (method === "ALL" && path === "/networks/*") continue;
    // If a route has alternatives, such as `:what{about|health}`, test each of them.
    const [, words = "x"] = /:\w+\{([\w|]+)\}/.exec(path) ?? [];
    for (const word of words.split("|")) {
      const target = path.replace(/:\w+\{[\w|]+\}/, word).replace(/:\w+(\{[^/]*\})?/g, "x1");
      const action = actionOf(fleetRoutes(FEATURES), method, target);
      if (action) action.routes.forEach((route) => seen.add(route));
      for (const role of ROLES) {
        if (role === "administrator") continue;
        checked++;
        const { status, text } = await as(role)(
          method,
          target,
          method === "GET" || method === "HEAD" ? undefined : {},
        );
        const isRefused = status === 403 && text.includes(`is a ${role} and may not send`);
        const reach = action?.reach[role] ?? "none";
        assert.equal(
          isRefused,
          reach === "none",
          `${role}: ${method} ${target}: ${status} ${text}`,
        );
      }
    }
  }
  assert.ok(checked > 300, `only ${checked} requests were sent`);
  const served = new Set(routes.map(({ method, path }) => `${method} ${path.split("/")[1]}`));
  for (const route of ACTIONS.flatMap((action) => action.routes)) {
    // fleet has no route for this request, and passes it to the engine.
    if (route === "GET /version") continue;
    assert.ok(served.has(route.split("/").slice(0, 2).join("")), `${route} is no route of the API`);
    assert.ok(seen.has(route), `${route} was not tried`);
  }
});

Deno.test("the table of the docs has the actions of the code", async () => {
  const file = new URL("../../../docs/reference/accounts.md", import.meta.url);
  const page = await Deno.readTextFile(file);
  const cells = { all: "yes", stacks: "their stacks", none: "" } as const;
  const rows = ACTIONS.map(({ what, reach }) =>
    `| ${
      [what, cells[reach.viewer], cells[reach.maintainer], cells[reach.deployer], "yes"].join(" | ")
    } |`.replace(/ {2,}/g, " ")
  );
  const table = page.slice(page.indexOf("| | viewer |")).split("\n\n", 1)[0]!;
  assert.deepEqual(table.split("\n").slice(2, -1), rows);
});

Deno.test("a maintainer restarts, stops, scales and rolls back, and changes nothing else", async () => {
  const { root, update, service } = await world();
  await root("POST", "/services/create", specOf("web", "blog", { Env: ["A=1"] }));
  const ok = async (answer: Promise<Answer>) => {
    const { status, text } = await answer;
    assert.equal(status, 200, text);
  };
  await ok(
    update("maintainer", "web", (spec) => ({ ...spec, Mode: { Replicated: { Replicas: 5 } } })),
  );
  assert.equal(service("web").Spec.Mode?.Replicated?.Replicas, 5);
  const force = (spec: ServiceSpec) => ({
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 1 },
  });
  await ok(update("maintainer", "web", force, "&resolveImage=true"));
  const stop = (spec: ServiceSpec) => ({
    ...spec,
    Labels: { ...spec.Labels, "fleet.stopped.replicas": "5" },
    Mode: { Replicated: { Replicas: 0 } },
  });
  await ok(update("maintainer", "web", stop));
  await ok(update("maintainer", "web", (spec) => spec, "&rollback=previous"));
  for (
    const container of [
      { Image: "evil" },
      { Image: `nginx:1@sha256:${"a".repeat(64)}` },
      { Env: ["A=2"] },
      { Command: ["sh"] },
      { User: "0" },
    ]
  ) {
    const change = (spec: ServiceSpec) => withContainer(spec, container);
    // A maintainer must not change the container spec, even with `resolveImage`. That flag only
    // lets the manager look up the image's digest and add it to the spec. The manager does the same
    // for old clients.
    const { status, text } = await update("maintainer", "web", change, "&resolveImage=true");
    assert.equal(status, 403);
    assert.match(text, /may only restart, scale and roll back web/);
  }
  assert.match(service("web").Spec.TaskTemplate!.ContainerSpec!.Image!, /^nginx/);
  const viewer = await update("viewer", "web", force);
  assert.equal(viewer.status, 403);
});

Deno.test("a deployer can change the stacks of the pattern, and cannot move a service out of them", async () => {
  const { root, as, update, service } = await world();
  const deployer = as("deployer");
  const refused = async (answer: Promise<Answer>, why: RegExp) => {
    const { status, text } = await answer;
    assert.equal(status, 403, text);
    assert.match(text, why);
  };
  assert.equal(
    (await deployer("POST", "/services/create", specOf("shop-eu_a", "shop-eu"))).status,
    201,
  );
  await refused(
    deployer("POST", "/services/create", specOf("b", "blog")),
    /only change the stacks shop\*/,
  );
  await refused(deployer("POST", "/services/create", specOf("b", "")), /which is in no stack/);
  await root("POST", "/services/create", specOf("blog_web", "blog"));
  // A deployer can neither take over a service of another stack, nor put its own service into
  // another stack.
  const into = (stack: string) => (spec: object) => ({ ...spec, Labels: { [STACK_LABEL]: stack } });
  await refused(update("deployer", "blog_web", into("shop")), /in the stack blog/);
  await refused(update("deployer", "shop-eu_a", into("blog")), /in the stack blog/);
  await refused(deployer("DELETE", "/services/blog_web"), /in the stack blog/);
  // A rollback restores the previous spec, which can belong to another stack.
  await root("POST", "/services/create", specOf("moved", "blog"));
  const { Spec: moved, Version } = service("moved");
  await root("POST", `/services/moved/update?version=${Version.Index}`, into("shop")(moved));
  await refused(
    update("deployer", "moved", (spec) => spec, "&rollback=previous"),
    /in the stack blog/,
  );
  assert.equal((await deployer("DELETE", "/services/shop-eu_a")).status, 200);
  assert.ok(service("blog_web"));
  const file = "services: {web: {image: 'nginx:1'}}";
  assert.equal((await deployer("POST", "/fleet/stacks/shop/deploy", { File: file })).status, 200);
  await refused(
    deployer("POST", "/fleet/stacks/blog/deploy", { File: file }),
    /not the stack blog/,
  );
  await refused(deployer("POST", "/fleet/stacks/blog/plan", { File: file }), /not the stack blog/);
  await refused(deployer("DELETE", "/fleet/stacks/blog"), /not the stack blog/);
  assert.equal((await deployer("DELETE", "/fleet/stacks/shop")).status, 204);
});

Deno.test("services that reach into their hosts are for administrators, unless the policy says otherwise", async () => {
  const { root, as, update } = await world();
  await root("POST", "/fleet/policy", { Privileged: true, Devices: true });
  const volume = (options: object) => ({
    Mounts: [{ Type: "volume", Source: "shop_x", Target: "/x", VolumeOptions: options }],
  });
  const cases: [string, Record<string, unknown>, Record<string, unknown>?][] = [
    ["the host's /", { Mounts: [{ Type: "bind", Source: "/", Target: "/host" }] }],
    ["the host's /run/docker.sock", {
      Mounts: [{ Type: "bind", Source: "/run/docker.sock", Target: "/s" }],
    }],
    [
      "options of the volume driver local",
      volume({
        DriverConfig: { Name: "local", Options: { type: "none", o: "bind", device: "/" } },
      }),
    ],
    ["the volume driver sshfs", volume({ DriverConfig: { Name: "sshfs" } })],
    ["privileges", { Labels: { "fleet.privileged": "true" } }],
    ["the device /dev/sda", { Labels: { "fleet.devices": "/dev/sda" } }],
    ["the capability CAP_SYS_ADMIN", { CapabilityAdd: ["CAP_SYS_ADMIN"] }],
    ["its own seccomp profile", { Privileges: { Seccomp: { Mode: "unconfined" } } }],
    ["no AppArmor profile", { Privileges: { AppArmor: { Mode: "disabled" } } }],
    ["the network of its hosts", {}, { Networks: [{ Target: "host" }] }],
    ["files of its hosts", {}, {
      LogDriver: { Name: "syslog", Options: { "syslog-address": "unix:///run/x" } },
    }],
  ];
  const deployer = as("deployer");
  await deployer("POST", "/services/create", specOf("shop_web", "shop"));
  const specs = cases.map(([what, container, task], i) => {
    const spec = specOf(`shop_${i}`, "shop", container);
    return [what, { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...task } }] as const;
  });
  for (const [what, spec] of specs) {
    const { status, text } = await deployer("POST", "/services/create", spec);
    assert.equal(status, 403, `${what}: ${text}`);
    assert.ok(text.includes(`has ${what}`), text);
    // Changing a harmless service to this spec is refused, too.
    const { status: later } = await update(
      "deployer",
      "shop_web",
      () => ({ ...spec, Name: "shop_web" }),
    );
    assert.equal(later, 403, what);
  }
  // If a service has host access, a deployer may scale it but not change what it runs, because the
  // new program would inherit that access.
  await root("POST", "/services/create", { ...specs[0]![1], Name: "shop_admin" });
  const image = (spec: ServiceSpec) => withContainer(spec, { Image: "evil" });
  assert.equal((await update("deployer", "shop_admin", image)).status, 403);
  const scaled = await update("deployer", "shop_admin", (spec) => ({
    ...spec,
    Mode: { Replicated: { Replicas: 1 } },
  }));
  assert.equal(scaled.status, 200, scaled.text);
  await root("POST", "/fleet/policy", { HostAccess: "deployers" });
  for (const [what, spec] of specs) {
    const { status, text } = await deployer("POST", "/services/create", spec);
    assert.equal(status, 201, `${what}: ${text}`);
  }
});

Deno.test("a deployer's services get no secrets, networks and volumes of other stacks", async () => {
  const { root, as, update } = await world();
  const secret = async (Name: string, Labels: object) =>
    (await root("POST", "/secrets/create", { Name, Labels, Data: btoa("x") })).ID as string;
  const ids = {
    blog: await secret("blog_key", { [STACK_LABEL]: "blog" }),
    free: await secret("key", {}),
    shared: await secret("shared_key", { "fleet.stacks": "api, shop-*" }),
    own: await secret("shop_key", { [STACK_LABEL]: "shop-eu" }),
  };
  const deployer = as("deployer");
  const using = (id: string) =>
    specOf(`shop-eu_${id}`, "shop-eu", {
      Secrets: [{
        SecretID: id,
        SecretName: "s",
        File: { Name: "s", UID: "0", GID: "0", Mode: 256 },
      }],
    });
  const status = async (spec: unknown) => (await deployer("POST", "/services/create", spec)).status;
  assert.deepEqual(
    await Promise.all([ids.blog, ids.free, ids.shared, ids.own].map((id) => status(using(id)))),
    [403, 403, 201, 201],
  );
  // An administrator gives a service a secret that deployers may not use. A deployer can still
  // update the service, and the service keeps the secret.
  await root("POST", "/services/create", { ...using(ids.free), Name: "given" });
  const env = (spec: ServiceSpec) => withContainer(spec, { Env: ["B=1"] });
  assert.equal((await update("deployer", "given", env)).status, 200);
  const mounting = (name: string, source: string) =>
    specOf(`shop-eu_${name}`, "shop-eu", {
      Mounts: [{ Type: "volume", Source: source, Target: "/data" }],
    });
  assert.equal(await status(mounting("v1", "blog_data")), 403);
  assert.equal(await status(mounting("v2", "shop-eu_data")), 201);
  assert.equal(await status(mounting("v3", "shop-eu_{{.Service.Name}}")), 403);
  await root("POST", "/services/create", {
    ...specOf("blog", "blog", { Mounts: [{ Type: "volume", Source: "shop-eu_b", Target: "/x" }] }),
  });
  assert.equal(await status(mounting("v4", "shop-eu_b")), 403);
  for (const [stack, expected] of [["blog", 403], ["", 201]] as const) {
    const Name = `net${stack}`;
    const Labels = stack === "" ? {} : { [STACK_LABEL]: stack };
    await root("POST", "/networks/create", { Name, Labels, Driver: "overlay" });
    const spec = specOf(`shop-eu_${Name}`, "shop-eu");
    const TaskTemplate = { ...spec.TaskTemplate, Networks: [{ Target: Name }] };
    assert.equal(await status({ ...spec, TaskTemplate }), expected, Name);
  }
  const compare = (name: string) =>
    deployer("POST", `/fleet/secrets/${name}/compare`, { Data: btoa("x") });
  assert.equal((await compare("blog_key")).status, 403);
  assert.equal((await compare("shop_key")).status, 200);
  assert.equal((await deployer("DELETE", "/secrets/blog_key")).status, 403);
});

Deno.test("people see and change only their own account; hashes are never shown", async () => {
  const { as, root, store } = await world();
  const viewer = as("viewer");
  await root("POST", "/fleet/users/viewer/password", { Password: "the old password" });
  const made = JSON.parse(
    (await viewer("POST", "/fleet/account/tokens", { Name: "ci", TTL: 6e10 })).text,
  );
  assert.match(made.Token, /^fleet_[\w-]{43}$/);
  const { text } = await viewer("GET", "/fleet/account");
  assert.match(text, /"Name":"ci"/);
  assert.equal((await viewer("GET", "/fleet/users")).status, 403);
  assert.equal(
    (await viewer("POST", "/fleet/users/viewer/update", { Role: "administrator" })).status,
    403,
  );
  const change = (Old: string) =>
    viewer("POST", "/fleet/account/password", { Old, New: "the new password" });
  assert.match((await change("a wrong password")).text, /the old password is wrong/);
  assert.equal((await change("the old password")).status, 204);
  const user = store.byName("user", "viewer")!;
  assert.equal(user.Password, "fake:the new password");
  const all = `${text} ${JSON.stringify(await root("GET", "/fleet/users"))} ${
    JSON.stringify(await root("GET", "/fleet/audit"))
  }`;
  for (const hidden of [user.Password, user.Tokens[0]!.Hash, made.Token]) {
    assert.ok(!all.includes(hidden), hidden);
  }
});

Deno.test("people cannot change the engine of the node that gets their request", async () => {
  const { as, asked } = await world();
  const deployer = as("deployer");
  const Labels = { [STACK_LABEL]: "shop" };
  for (
    const [method, path, body] of [
      ["POST", "/networks/create", { Name: "shop_x", Driver: "bridge", Labels }],
      ["DELETE", "/networks/bridge", undefined],
    ] as const
  ) {
    const before = asked.length;
    const { status, text } = await deployer(method, path, body);
    assert.equal(status, 403, text);
    assert.match(text, /deployer is a deployer and may not .* engine/);
    assert.ok(asked.slice(before).every((target) => !target.endsWith("/networks/create")));
  }
  await as("administrator")("POST", "/networks/create", { Name: "x", Driver: "bridge" });
  assert.match(asked.at(-1)!, /\/networks\/create$/);
  assert.equal((await deployer("GET", "/networks")).status, 200);
});

Deno.test("a change that is based on an object's previous owner is refused", async () => {
  const { backend, store, appOf } = await world();
  const person = personOf(store.byName("user", "deployer")!);
  const read = backend.read;
  backend.read = async (look) => ({ ...await read(look), stale: true });
  const response = await appOf("deployer", person)(
    new Request("http://fleet/services/create", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(specOf("shop_web", "shop")),
    }),
  );
  assert.equal(response.status, 503);
  assert.match(await response.text(), /majority/);
});

Deno.test("a deployer cannot take a name that a deployment of another stack would find", async () => {
  const { as } = await world();
  const deployer = as("deployer");
  const Labels = { [STACK_LABEL]: "shop" };
  const create = async (kind: string, Name: string, more: object = {}) =>
    (await deployer("POST", `/${kind}s/create`, { Name, Labels, ...more })).status;
  for (const name of ["bank_pw", "bank.pw", "pw", "shop-eu_pw"]) {
    assert.equal(await create("secret", name, { Data: btoa("x") }), 403, name);
    assert.equal(await create("config", name, { Data: btoa("x") }), 403, name);
    assert.equal(await create("network", name, { Driver: "overlay" }), 403, name);
  }
  assert.equal(await create("secret", "shop_pw", { Data: btoa("x") }), 201);
  assert.equal(await create("config", "shop.pw", { Data: btoa("x") }), 201);
  assert.equal(await create("network", "shop_default", { Driver: "overlay" }), 201);
});

Deno.test("a deployer cannot change the files of services with access to their hosts", async () => {
  const { root, as, store } = await world();
  const Labels = { [STACK_LABEL]: "shop" };
  await root("POST", "/configs/create", { Name: "shop_run", Labels, Data: btoa("0") });
  const rotate = async (Data: string) => {
    const { Index } = store.byName("config", "shop_run")!.Version;
    const path = `/fleet/configs/shop_run/rotate?version=${Index}`;
    return await as("deployer")("POST", path, { Data: btoa(Data) });
  };
  assert.equal((await rotate("a")).status, 200);
  const File = { Name: "/run.sh", UID: "0", GID: "0", Mode: 365 };
  const { ID: now } = store.byName("config", "shop_run")!;
  await root(
    "POST",
    "/services/create",
    specOf("shop_backup", "shop", {
      Mounts: [{ Type: "bind", Source: "/", Target: "/host" }],
      Configs: [{ ConfigID: now, ConfigName: "shop_run", File }],
    }),
  );
  const { status, text } = await rotate("b");
  assert.equal(status, 403, text);
  assert.match(text, /shop_backup uses this config and has the host's \//);
  await root("POST", "/fleet/policy", { HostAccess: "deployers" });
  assert.equal((await rotate("b")).status, 200);
});

Deno.test("a deployer cannot use a volume of services with access to their hosts", async () => {
  const { root, as } = await world();
  const data = { Type: "volume", Source: "shop_config", Target: "/config" };
  const host = { Type: "bind", Source: "/run/docker.sock", Target: "/run/docker.sock" };
  await root("POST", "/services/create", specOf("shop_runner", "shop", { Mounts: [data, host] }));
  const own = specOf("shop_other", "shop", { Mounts: [data] });
  const { status, text } = await as("deployer")("POST", "/services/create", own);
  assert.equal(status, 403, text);
  assert.match(text, /shop_runner uses the volume shop_config and has/);
});

Deno.test("a deployer cannot take a part of another stack's domain", async () => {
  const { root, as, update } = await world();
  const at = (name: string, stack: string, domain: string) => ({
    ...specOf(name, stack),
    Labels: { [STACK_LABEL]: stack, "fleet.domain": domain },
  });
  await root(
    "POST",
    "/services/create",
    at("bank_web", "bank", "bank.example.com *.b.example.com"),
  );
  const deployer = as("deployer");
  let count = 0;
  const create = async (domain: string) =>
    (await deployer("POST", "/services/create", at(`shop_${++count}`, "shop", domain))).status;
  for (
    const taken of [
      "bank.example.com/login:80",
      "*.example.com",
      "login.b.example.com",
      "*.b.example.com/x",
    ]
  ) assert.equal(await create(taken), 403, taken);
  for (const free of ["shop.example.com", "shop.example.com/a", "x.login.b.example.com"]) {
    assert.equal(await create(free), 201, free);
  }
  // An administrator gives a service a domain that belongs to another stack. A deployer can still
  // update the service, and the service keeps the domain.
  await root("POST", "/services/create", at("shop_x", "shop", "bank.example.com/shop"));
  const env = (spec: ServiceSpec) => withContainer(spec, { Env: ["B=1"] });
  assert.equal((await update("deployer", "shop_x", env)).status, 200);
});

Deno.test("a removed stack's volumes are not free for a stack with a shorter name", async () => {
  const { root, as, store } = await world();
  await root("POST", "/fleet/users/deployer/update", { Role: "deployer", Stacks: ["shop"] });
  const status = async (name: string, source: string) =>
    (await as("deployer")(
      "POST",
      "/services/create",
      specOf(name, "shop", { Mounts: [{ Type: "volume", Source: source, Target: "/data" }] }),
    )).status;
  const used = (ID: string, Slot: string, Stack?: string) => {
    const at = "2026-01-01T00:00:00Z";
    const Places = [{ NodeID: "node1", UsedAt: at, Users: [{ Slot, At: at, Stack }] }];
    const change = { table: "volume", op: "create", object: { ID, Places } };
    store.apply(store.index + 1, [change] as never);
  };
  used("shop_db_data", "shop_db_web.1");
  used("shop_db_files", "shop_db.1", "shop");
  used("shop_files", "shop_files.1");
  assert.equal(await status("shop_a", "shop_db_data"), 403);
  assert.equal(await status("shop_b", "shop_db_files"), 201);
  assert.equal(await status("shop_c", "shop_files"), 403);
  assert.equal(await status("shop_d", "shop_new"), 201);
});

Deno.test("a removed service's volumes stay with its stack, whatever the names fit", async () => {
  const { root, as, store, backend } = await world();
  await root("POST", "/fleet/users/deployer/update", { Role: "deployer", Stacks: ["shop_db"] });
  const mounting = (name: string, stack: string, Source: string) =>
    specOf(name, stack, { Mounts: [{ Type: "volume", Source, Target: "/data" }] });
  /** Runs a service that mounts the volume, then removes the service, leaving the volume behind. */
  const leave = async (name: string, stack: string, volume: string) => {
    const spec = mounting(name, stack, volume);
    const { ID } = await root("POST", "/services/create", spec);
    const task = makeTask(`task-of-${name}`, {
      ServiceID: ID,
      ServiceAnnotations: { Name: name, Labels: spec.Labels },
      Status: { State: "running" },
      Spec: spec.TaskTemplate,
    });
    store.apply(store.index + 1, [{ table: "task", op: "create", object: task }] as never);
    const volumes = [...store.all("volume")].map(({ ID }) => ID);
    await backend.call("volume.report", { nodeId: "node1", volumes: [...volumes, volume] });
    await root("DELETE", `/services/${name}`);
  };
  await leave("shop_db_web", "shop", "shop_db_data");
  await leave("shop_db_api", "shop_db", "shop_db_files");
  const status = async (volume: string) =>
    (await as("deployer")(
      "POST",
      "/services/create",
      mounting(`${volume}_user`, "shop_db", volume),
    ))
      .status;
  assert.equal(await status("shop_db_data"), 403);
  assert.equal(await status("shop_db_files"), 201);
});

Deno.test("a deployer cannot keep a compose file in another person's name", async () => {
  const { root, as } = await world();
  const deployer = as("deployer");
  const keep = async (author: string, version = 7) =>
    (await deployer("POST", "/configs/create", {
      Name: `shop.compose.${version}`,
      Labels: {
        [STACK_LABEL]: "shop",
        "io.fleet.stack-version": String(version),
        "io.fleet.stack-author": author,
      },
      Data: btoa("services: {}"),
    })).status;
  assert.equal(await keep("root (uid 0)"), 403);
  assert.equal(await keep("deployer2 (dashboard)"), 403);
  const File = "services: {web: {image: 'nginx:1'}}";
  await root("POST", "/fleet/stacks/shop/deploy", { File });
  const rotated = await deployer("POST", "/fleet/configs/shop.history/rotate?version=1", {
    Data: btoa("services: {}"),
  });
  assert.equal(rotated.status, 403, rotated.text);
  const kept = await deployer("POST", "/fleet/stacks/shop/deploy", { File: `${File}\n` });
  assert.equal(kept.status, 200, kept.text);
});

Deno.test("a refused deployment changes nothing, and its plan shows the reason", async () => {
  const { root, as, store, service } = await world();
  const deployer = as("deployer");
  await deployer("POST", "/services/create", specOf("shop_old", "shop"));
  const File = "services: {a: {image: 'nginx:1'}, b: {image: 'nginx:1', volumes: ['/etc:/x']}}";
  const why = /shop_b has the host's \/etc, which amounts to root/;
  const plan = await deployer("POST", "/fleet/stacks/shop/plan", { File });
  assert.match(JSON.parse(plan.text).Missing.join(), why);
  const { status, text } = await deployer("POST", "/fleet/stacks/shop/deploy", {
    File,
    Prune: true,
  });
  assert.equal(status, 403, text);
  assert.match(text, why);
  assert.ok(service("shop_old"));
  assert.equal(store.byName("service", "shop_a"), undefined);
  assert.equal(store.byName("network", "shop_default"), undefined);
  await root("POST", "/fleet/stacks/shop/deploy", { File, Prune: true });
});

Deno.test("a plan does not reveal whether a guess of another stack's secret is right", async () => {
  const { root, as } = await world();
  const Labels = { [STACK_LABEL]: "bank" };
  await root("POST", "/secrets/create", { Name: "bank_pw", Labels, Data: btoa("right") });
  const plan = async (guess: string) =>
    (await as("deployer")("POST", "/fleet/stacks/shop/plan", {
      File:
        `{services: {a: {image: x, configs: [c]}}, configs: {c: {name: bank_pw, content: ${guess}}}}`,
    })).text;
  await root("POST", "/configs/create", { Name: "bank_pw", Labels, Data: btoa("right") });
  assert.equal(await plan("right"), await plan("wrong"));
  assert.match(await plan("right"), /the config bank_pw, which is in the stack bank/);
});

/**
 * Returns the deployer's account with a fresh id. fleet records only a limited number of refused
 * requests per account id, and other tests' refusals already count against the real id.
 */
const uncounted = (store: MemoryStore) => ({
  ...personOf(store.byName("user", "deployer")!),
  id: crypto.randomUUID(),
});

Deno.test("a refused change is recorded with the person who asked for it", async () => {
  const { as, backend, store } = await world();
  const seen: unknown[] = [];
  const { call } = backend;
  backend.call = (method, args, signal, actor) => {
    if (method === "access.refuse") seen.push([actor, args]);
    return call(method, args, signal, actor);
  };
  await as("deployer", uncounted(store))("POST", "/services/create", specOf("bank_web", "bank"));
  assert.deepEqual(seen, [["deployer", {
    method: "service.create",
    about: { spec: { Name: "bank_web" } },
    refusal:
      "deployer may only change the stacks shop*, and not the service bank_web, which is in the stack bank",
  }]]);
});

Deno.test("refused deployments and requests are recorded, but not without limit", async () => {
  const { as, backend, store } = await world();
  const seen: unknown[] = [];
  const { call } = backend;
  backend.call = (method, args, signal, actor) => {
    if (method === "access.refuse") seen.push({ actor, ...args });
    return call(method, args, signal, actor);
  };
  const deployer = as("deployer", uncounted(store));
  const File = "{services: {a: {image: x}}}";
  const privileged = "{services: {a: {image: x, volumes: ['/:/host']}}}";
  assert.equal((await deployer("POST", "/fleet/stacks/bank/deploy", { File })).status, 403);
  assert.equal(
    (await deployer("POST", "/fleet/stacks/shop/deploy", { File: privileged })).status,
    403,
  );
  assert.equal((await deployer("POST", "/fleet/policy", {})).status, 403);
  assert.equal((await deployer("GET", "/fleet/users")).status, 403);
  const actions = seen.map((each) => {
    const { actor, method, about } = each as Record<string, { spec: { Name: string } }>;
    return [actor, method, about!.spec.Name];
  });
  assert.deepEqual(actions, [
    ["deployer", "stack.deploy", "bank"],
    ["deployer", "stack.deploy", "shop"],
    ["deployer", "request.send", "POST /fleet/policy"],
  ]);
  for (let i = 0; i < 100; i++) await deployer("POST", "/fleet/policy", {});
  assert.ok(seen.length > 10 && seen.length <= 60, `${seen.length} entries`);
});
