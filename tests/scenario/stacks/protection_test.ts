/** No deployment opens a protected app, unless somebody removes the protection by name. */
import assert from "node:assert/strict";
import { filterValues } from "@/src/base/records.ts";
import { problems } from "@/src/features/domains/core/problems.ts";
import { isProblem } from "@/src/model/problem.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { servedDomains } from "../../support/protection.ts";
import { World } from "./world.ts";

const ANN = "ann:$6$salt$0123456789abcdef";
const BOB = "bob:$6$salt$fedcba9876543210";
const SET_LOGIN = `service update -d --domain-login ${ANN} shop_web`;
const HOST = "shop.example.com";
const UNPROTECT = `domain unprotect ${HOST}`;
const KEEPS = `${HOST} keeps its login; to end that: fleet ${UNPROTECT}`;

const fileWith = (more: string, domains = `${HOST}:80`, key = "web"): string =>
  `services:\n  ${key}: {image: "app:1", x-domains: [${JSON.stringify(domains)}], ${more}}\n`;
const loginKey = (login: string): string =>
  `deploy: {labels: {fleet.domain.logins: "${login.replaceAll("$", "$$$$")}"}}`;
const FILE = fileWith("");

async function running(file = FILE): Promise<World> {
  const world = new World({ hasDisk: true });
  await up(world, file);
  return world;
}

function up(world: World, file: string, line = "up"): Promise<string> {
  world.write({ "compose.yaml": file });
  return world.fleet(line);
}

const domainsOf = (world: World, key = "web") =>
  servedDomains(world.store, `shop_${key}`).map(({ kept: _, ...domain }) => domain);
const loginsOf = (world: World, key?: string) => domainsOf(world, key)[0]!.Logins;
const allowedOf = (world: World) =>
  Object.fromEntries(
    domainsOf(world).map(({ Host, Path = "", Allow }) => [Host + Path, Allow?.join()]),
  );
const withLabels = (labels: Record<string, string>) => (spec: ServiceSpec) => ({
  ...spec,
  Labels: { ...spec.Labels, ...labels },
});

Deno.test("a login from service update survives every kind of deployment", async () => {
  await using world = await running(fileWith("command: [first]"));
  await up(world, FILE);
  await world.fleet(SET_LOGIN);
  const text = await world.fleet("up");
  assert.equal(text.split(KEEPS).length, 2, text);
  assert.match(await world.fleet("up"), /(?=[^]*Stack shop is unchanged)[^]*keeps its login/);
  assert.doesNotMatch(text, /undoes|0123456789/);
  const deployments = [
    () => world.fleet("compose up -d"),
    () => world.fleet("stack deploy -c compose.yaml shop"),
    () => world.fleet("stack rollback -y --to 1 shop"),
    async () => await world.deploy(await world.editor()),
    () => world.commit({ "compose.yaml": FILE }),
    () => world.fleet("up", { as: "sam" }),
  ];
  for (const deploy of deployments) {
    await deploy();
    assert.deepEqual(loginsOf(world), [ANN], String(deploy));
  }
});

Deno.test("a login survives the removal of its service, until the person removes it", async () => {
  await using world = await running();
  await world.fleet(SET_LOGIN);
  for (const removal of ["down", "service rm shop_web", "stack rm shop"]) {
    await world.fleet(removal);
    await world.fleet("up");
    assert.deepEqual(loginsOf(world), [ANN], removal);
  }
  const text = await world.fleet("service update -d --domain-login= shop_web");
  assert.match(text, /shop\.example\.com no longer asks for a login/);
  await world.fleet("down");
  assert.doesNotMatch(await world.fleet("up"), /keeps/);
  assert.equal(loginsOf(world), undefined);
});

Deno.test("Docker's client keeps a login and allow=, until a label removes them by name", async () => {
  await using world = new World();
  const spec: ServiceSpec = {
    Name: "shop_web",
    Labels: { "com.docker.stack.namespace": "shop", "fleet.domain": `${HOST}:80` },
    TaskTemplate: { ContainerSpec: { Image: "app:1" } },
  };
  const update = (next: ServiceSpec, query = "") => {
    const { ID, Version } = world.store.byName("service", "shop_web")!;
    return world.postAsDocker(`/services/${ID}/update?version=${Version.Index}${query}`, next);
  };
  await world.postAsDocker("/services/create", spec);
  await world.fleet(SET_LOGIN);
  assert.match(await update(spec), /shop\.example\.com keeps its login/);
  assert.deepEqual(loginsOf(world), [ANN]);

  await update({ ...spec, Labels: { "com.docker.stack.namespace": "shop" } });
  assert.deepEqual(domainsOf(world), []);
  await update(spec);
  assert.deepEqual(loginsOf(world), [ANN]);
  await world.fleet("service rm shop_web");
  await world.postAsDocker("/services/create", spec);
  assert.deepEqual(loginsOf(world), [ANN]);

  await update(withLabels({ "fleet.domain.logins": "" })(spec));
  assert.equal(loginsOf(world), undefined);
  await world.fleet(SET_LOGIN);
  await world.fleet(`service update -d --domain ${HOST}:80,allow=private shop_web`);
  assert.match(await update(spec, "&registryAuthFrom=spec"), /keeps its login and allow=private/);
  assert.deepEqual([loginsOf(world), allowedOf(world)], [[ANN], { [HOST]: "private" }]);
});

Deno.test("up and doctor name a published port that bypasses a login", async () => {
  await using world = await running(fileWith('ports: ["8080:80"]'));
  const bypassed = () =>
    [...problems(world.store, 0)].filter(isProblem)
      .filter(({ Kind }) => Kind === "domain-login-bypassed").map(({ Sentence }) => Sentence);
  assert.deepEqual(bypassed(), []);
  const sentence = `port 8080 opens shop_web without the login of ${HOST}`;
  assert.ok((await world.fleet(SET_LOGIN)).includes(sentence));
  assert.ok((await world.fleet("up")).includes(sentence));
  assert.deepEqual(bypassed(), [sentence]);
  const changed = await up(world, fileWith('ports: ["8080:80"], command: [other]'));
  assert.equal(changed.split(sentence).length, 2);

  const harmless = fileWith('ports: ["127.0.0.1:8080:80", "2222:22", "8080:80/udp"]');
  assert.doesNotMatch(await up(world, harmless), /without the login/);
  assert.deepEqual(bypassed(), []);
});

Deno.test("a login follows its domain to another service, and waits while the domain is gone", async () => {
  await using world = await running();
  await world.fleet(SET_LOGIN);
  await up(world, 'services: {web: {image: "app:1"}}');
  assert.deepEqual(domainsOf(world), []);
  await up(world, fileWith("", "new.example.com:80"));
  assert.deepEqual(loginsOf(world), [ANN]);
  await up(world, fileWith("", "new.example.com:80", "app"), "up --remove-orphans");
  assert.deepEqual(loginsOf(world, "app"), [ANN]);
  await world.fleet("service update -d --domain-login= shop_app");
  await world.fleet("up");
  assert.equal(loginsOf(world, "app"), undefined);
});

Deno.test("a renamed app keeps the protection of its domain", async () => {
  await using world = await running();
  await world.fleet(`${SET_LOGIN} --domain ${HOST}:80,allow=private`);
  await world.fleet("stack rm --yes shop");
  assert.match(await world.fleet("domain ls"), /nothing \(was shop_web\).* with a login/);
  assert.match(await up(world, `name: store\n${FILE}`), /keeps its login and allow=private/);
  const [domain] = servedDomains(world.store, "store_web");
  assert.deepEqual([domain!.Logins, domain!.Allow], [[ANN], ["private"]]);
  assert.equal(await world.fleet(UNPROTECT), `${HOST} is open to everybody\n`);
  assert.doesNotMatch(await world.fleet("up"), /keeps/);
});

Deno.test("the deployer of another app neither takes, ends nor reads a protection", async () => {
  await using world = await running(fileWith(loginKey(ANN)));
  await world.fleet("stack rm --yes shop");
  const asEve = { at: "shop-eu", as: "eve" };
  for (const name of [HOST, `${HOST}/x`, "*.example.com"]) {
    world.write({ "compose.yaml": fileWith(loginKey(""), `${name}:80`) }, "shop-eu");
    assert.match(
      await world.refused("up", asEve),
      /protection of an app outside the stacks of eve/,
    );
  }
  assert.match(await world.refused(UNPROTECT, asEve), /is no domain with a login/);
  assert.match(await world.refused(UNPROTECT, { as: "vera" }), /is a viewer/);
  const listed = await world.ask("GET", "/fleet/domains?unused=true", undefined, "eve");
  assert.doesNotMatch(JSON.stringify(listed), /ann|salt/);
  await world.fleet(UNPROTECT, { as: "sam" });
  await world.fleet("up", asEve);
});

Deno.test("a path is unprotected by its name", async () => {
  await using world = await running(fileWith("", `${HOST}:80 ${HOST}/a/b:80,allow=private`));
  assert.match(await up(world, FILE), /fleet domain unprotect shop\.example\.com\/a\/b/);
  await world.fleet(`${UNPROTECT}/a/b`);
  assert.deepEqual(allowedOf(world), { [HOST]: undefined });
});

Deno.test("a login is refused for a service that has no domain in fleet's own label", async () => {
  const rule = `traefik.http.routers.web.rule=Host(\`${HOST}\`)`;
  await using world = await running(`services: {web: {image: "app:1", labels: ["${rule}"]}}`);
  for (const line of [SET_LOGIN, `service create -d --domain-login ${ANN} app:1`]) {
    assert.match(await world.refused(line), /--domain-login .* add --domain/);
  }
});

Deno.test("a file replaces a login, and removes one only by name", async () => {
  await using world = await running();
  await world.fleet(SET_LOGIN);
  assert.match(await up(world, fileWith(loginKey(BOB)), "up -y"), /undoes/);
  assert.deepEqual(loginsOf(world), [BOB]);
  assert.ok((await up(world, FILE)).includes(KEEPS));
  assert.deepEqual(loginsOf(world), [BOB]);
  assert.match(await up(world, fileWith(loginKey(""))), /no longer asks for a login/);
  assert.equal(loginsOf(world), undefined);
});

Deno.test("a rollback brings back neither a replaced login nor a removal", async () => {
  for (
    const old of [fileWith(loginKey(ANN)), fileWith(loginKey(""), `${HOST}:80,allow=everybody`)]
  ) {
    await using world = await running(old);
    await up(world, fileWith(loginKey(BOB), `${HOST}:80,allow=private`));
    await world.fleet("stack rollback -y --to 1 shop");
    assert.deepEqual([loginsOf(world), allowedOf(world)], [[BOB], { [HOST]: "private" }]);
  }
});

Deno.test("a plan says that a login stays without its label, and only then", async () => {
  const STAYS = "    Labels.fleet.domain.logins: the label goes, but the login stays\n";
  await using world = await running(fileWith(loginKey(ANN)));
  await up(world, fileWith(loginKey(BOB)));
  assert.doesNotMatch(await up(world, fileWith(loginKey("")), "up --dry-run"), /login stays/);
  for (const line of ["up --dry-run", "up --dry-run --show-values", "stack rollback -y shop"]) {
    const text = await up(world, FILE, line);
    assert.ok(text.includes(STAYS), text);
  }
  assert.deepEqual(loginsOf(world), [BOB]);
});

Deno.test("a file removes its own guard also after deployments that left the service out", async () => {
  const database = '  db: {image: "app:1"}\n';
  const site = (labels: Record<string, string>, more = ""): string =>
    `services:\n  web: {image: "app:1", ${more} labels: ${JSON.stringify(labels)}}\n${database}`;
  const open = { caddy: HOST };
  const between = [
    { file: site(open), line: "up db" },
    { file: site(open, "profiles: [extra],"), line: "up" },
    { file: `services:\n${database}`, line: "up --remove-orphans" },
  ];
  for (const { file, line } of between) {
    await using world = await running(site(GUARDED.Caddy("ann")));
    await up(world, file, line);
    assert.doesNotMatch(await up(world, site(open)), /keeps/, line);
    assert.deepEqual(routingOf(world), open, line);
    // The same guard by hand is not the old file's.
    await world.update("web", withLabels(GUARDED.Caddy("ann")), "ann");
    await world.fleet("up db");
    await world.fleet("up");
    assert.deepEqual(routingOf(world), GUARDED.Caddy("ann"), line);
  }
});

Deno.test("an empty variable does not remove a login", async () => {
  await using world = await running(fileWith(loginKey(ANN)));
  world.write({ "compose.yaml": fileWith('deploy: {labels: ["fleet.domain.logins=${LOGINS}"]}') });
  assert.match(await world.refused("up"), /LOGINS is empty, so everybody could open/);
});

Deno.test("a rollback, and files that lack an edit, keep the login of a newer file", async () => {
  await using world = await running();
  await world.deploy({ ...await world.editor(), File: fileWith(loginKey(ANN)) });
  await world.fleet("up -y");
  assert.deepEqual(loginsOf(world), [ANN]);
  await up(world, fileWith(loginKey(BOB)));
  await world.fleet("stack rollback -y --to 1 shop");
  assert.deepEqual(loginsOf(world), [BOB]);
});

Deno.test("allowed addresses survive, also for a path and under a new name", async () => {
  await using world = await running();
  const domains = `--domain ${HOST}:80,allow=private --domain ${HOST}/admin:80,allow=10.0.0.5`;
  await world.fleet(`service update -d ${domains} shop_web`);
  await world.fleet("down");
  assert.match(await world.fleet("up"), /shop\.example\.com keeps allow=private/);
  assert.deepEqual(allowedOf(world), { [HOST]: "private", [`${HOST}/admin`]: "10.0.0.5" });
  assert.match(await world.fleet("up"), /is unchanged/);
  await up(world, fileWith("", "new.example.com:8000"));
  assert.deepEqual(allowedOf(world), {
    "new.example.com": "private",
    "new.example.com/admin": "10.0.0.5",
  });
  assert.deepEqual(domainsOf(world).map(({ Port }) => Port), [8000, 8000]);
  await up(world, fileWith("", "new.example.com:8000,allow=everybody"));
  assert.equal(allowedOf(world)["new.example.com"], "everybody");
});

Deno.test("a file with allowed addresses can add an open name", async () => {
  await using world = await running(fileWith("", `${HOST}:80,allow=private`));
  await up(world, fileWith("", `${HOST}:80,allow=private open.example.com:80`));
  assert.deepEqual(allowedOf(world), { [HOST]: "private", "open.example.com": undefined });
  assert.match(await up(world, FILE), /shop\.example\.com keeps allow=private/);
  assert.deepEqual(allowedOf(world), { [HOST]: "private" });
});

Deno.test("middlewares for Traefik and logins for Caddy survive, and harmless ones do not", async () => {
  const router = "traefik.http.routers.web";
  const file = `services: {web: {image: "app:1", labels: ["${router}.rule=Host(\`${HOST}\`)"]}}`;
  await using world = await running(file);
  const guards = {
    "traefik.http.middlewares.auth.basicauth.users": ANN,
    "caddy.basic_auth.ann": "hash",
  };
  const harmless = { "traefik.http.middlewares.zip.compress": "true" };
  const list = `${router}.middlewares`;
  await world.update("web", withLabels({ ...guards, ...harmless, [list]: "zip,auth" }), "ann");
  await world.fleet("down");
  await world.fleet("up");
  assert.deepEqual(loginsOf(world), [ANN]);
  assert.partialDeepStrictEqual(world.spec("web").Labels, { ...guards, [list]: "auth" });
  assert.doesNotMatch(Object.keys(world.spec("web").Labels!).join(), /zip/);
  await world.update("web", withLabels({ [list]: "sso@file" }), "ann");
  await up(world, file.replace("routers.web", "routers.site"));
  assert.equal(world.container("web").Labels!["traefik.http.routers.site.middlewares"], "sso@file");
});

const GUARDED = {
  Caddy: (user: string) => ({ "caddy": HOST, [`caddy.basic_auth.${user}`]: "hash" }),
  Traefik: (user: string) => ({
    "traefik.http.routers.web.rule": `Host(\`${HOST}\`)`,
    "traefik.http.routers.web.middlewares": user,
    [`traefik.http.middlewares.${user}.forwardauth.address`]: `http://${user}`,
  }),
};
const labelledFile = (labels: Record<string, string>, key = "web"): string =>
  `services: {${key}: {image: "app:1", labels: ${JSON.stringify(labels)}}}`;
const routingOf = (world: World, key = "web"): Record<string, string> =>
  filterValues(
    { ...world.container(key).Labels, ...world.spec(key).Labels },
    (_, name) => /^(caddy|traefik)/.test(name),
  );

Deno.test("guards that came from a file go with it, also after a rollback and stack rm", async () => {
  const rollback = "stack rollback -y --to 1 shop";
  for (const guarded of Object.values(GUARDED)) {
    for (const lines of [[rollback], [rollback, "stack rm shop"], [rollback, "down"]]) {
      await using world = await running(labelledFile(guarded("ann")));
      await up(world, labelledFile(guarded("bob")));
      for (const line of lines) await world.fleet(line);
      await world.fleet("up -y");
      assert.deepEqual(routingOf(world), guarded("bob"), lines.join());
    }
    await using world = await running(labelledFile(guarded("ann")));
    await world.fleet("stack rm shop");
    await up(world, labelledFile(guarded("bob")));
    assert.deepEqual(routingOf(world), guarded("bob"));
  }
});

Deno.test("a rollback to a file with logins for Caddy replaces those of the newer file", async () => {
  await using world = await running(labelledFile(GUARDED.Caddy("ann")));
  await up(world, labelledFile(GUARDED.Caddy("bob")));
  await world.update("web", withLabels({ "caddy.basic_auth.eve": "hash" }), "ann");
  await world.fleet("stack rollback -y --to 1 shop");
  assert.deepEqual(routingOf(world), { ...GUARDED.Caddy("ann"), ...GUARDED.Caddy("eve") });
});

Deno.test("files that lack an edit keep its login, also after a rollback to the edit", async () => {
  await using world = await running();
  await world.deploy({ ...await world.editor(), File: fileWith(loginKey(ANN)) });
  await world.fleet("up -y");
  await world.fleet("stack rollback -y --to 2 shop");
  await world.fleet("up -y");
  assert.deepEqual(loginsOf(world), [ANN]);
});

const RENAMED = fileWith("", "new.example.com:80", "app");
const OPENS = /would open new\.example\.com without the protection of shop_web/;

Deno.test("a renamed service gets no open domain in place of a login, unless the person agrees", async () => {
  for (const isDown of [false, true]) {
    await using world = await running();
    await world.fleet(SET_LOGIN);
    if (isDown) await world.fleet("down");
    world.write({ "compose.yaml": RENAMED });
    for (const line of ["up --remove-orphans", "up -y", "stack deploy -c compose.yaml shop"]) {
      const text = await world.refused(line);
      assert.match(text, OPENS);
      assert.match(text, /fleet\.domain\.logins.*allow=everybody/);
    }
    await assert.rejects(world.deploy({ File: RENAMED, Prune: true }), OPENS);
    assert.match(await world.refused("up --remove-orphans", { types: "n\n" }), OPENS);
    await world.fleet("up --remove-orphans", { types: "y\n" });
    assert.equal(loginsOf(world, "app"), undefined);
    await world.fleet("down");
    await up(world, fileWith("", "third.example.com:80", "app"));
  }
});

Deno.test("a file can protect or open the new domain of a renamed service", async () => {
  const Host = "new.example.com";
  const site = { Host, Port: 80 };
  const forCaddy = { ...GUARDED.Caddy("bob"), caddy: Host };
  const cases = [
    { file: fileWith(loginKey(BOB), `${Host}:80`, "app"), domains: [{ ...site, Logins: [BOB] }] },
    { file: fileWith(loginKey(""), `${Host}:80`, "app"), domains: [site] },
    {
      file: fileWith("", `${Host}:80,allow=everybody`, "app"),
      domains: [{ ...site, Allow: ["everybody"] }],
    },
    { file: labelledFile(forCaddy, "app"), domains: [], routing: forCaddy },
  ];
  for (const { file, domains, routing = {} } of cases) {
    await using world = await running();
    await world.fleet(SET_LOGIN);
    await up(world, file, "up --remove-orphans");
    assert.deepEqual(domainsOf(world, "app"), domains, file);
    assert.deepEqual(routingOf(world, "app"), routing, file);
  }
});

Deno.test("a renamed service gets no open site of Caddy in place of a login", async () => {
  await using world = await running(labelledFile({ caddy: HOST }));
  await world.update("web", withLabels(GUARDED.Caddy("ann")), "ann");
  world.write({ "compose.yaml": labelledFile({ caddy: "new.example.com" }, "app") });
  assert.match(await world.refused("up --remove-orphans"), OPENS);
});

Deno.test("the question comes for a file's own login, and not for a domain that was open before", async () => {
  await using own = await running(fileWith(loginKey(ANN)));
  own.write({ "compose.yaml": RENAMED });
  assert.match(await own.refused("up --remove-orphans"), OPENS);
  const blog = '  blog: {image: "app:1", x-domains: ["blog.example.com:80"]}\n';
  for (const isDown of [false, true]) {
    await using world = await running(FILE + blog);
    await world.fleet(SET_LOGIN);
    if (isDown) await world.fleet("down");
    await up(world, `services:\n${blog}`, "up --remove-orphans");
  }
});

Deno.test("a script does not let in a person or an address that a command has shut out", async () => {
  const cases = [
    { file: fileWith(loginKey(`${ANN} ${BOB}`)), command: SET_LOGIN },
    { file: fileWith(loginKey("")), command: SET_LOGIN },
    {
      file: fileWith("", `${HOST}:80,allow=private,allow=203.0.113.7`),
      command: `service update -d --domain ${HOST}:80,allow=private shop_web`,
    },
  ];
  for (const { file, command } of cases) {
    await using world = await running(file);
    const asInFile = domainsOf(world);
    await world.fleet(command);
    const byHand = domainsOf(world);
    assert.match(await world.refused("up"), /has restricted shop\.example\.com[^]*--yes/);
    assert.deepEqual(domainsOf(world), byHand);
    await world.fleet("up --yes");
    assert.deepEqual(domainsOf(world), asInFile);
  }
});

const isRule = (name: string): boolean => name === "caddy" || name.endsWith(".rule");
const unguarded = (labels: Record<string, string>): Record<string, string> =>
  filterValues(labels, (_, name) => isRule(name));
const routingIn = (world: World, name: string): Record<string, string> =>
  filterValues(
    world.store.byName("service", name)!.Spec.Labels!,
    (_, label) => /^(caddy|traefik)/.test(label),
  );

/** Sends a service as `docker stack deploy` does, and returns the warnings. */
function deployAsDocker(
  world: World,
  Name: string,
  labels: Record<string, string>,
  Image = "app:1",
): Promise<string> {
  const Labels = { "com.docker.stack.namespace": Name.split("_")[0]!, ...labels };
  const old = world.store.byName("service", Name);
  const path = old ? `/services/${old.ID}/update?version=${old.Version.Index}` : "/services/create";
  return world.postAsDocker(path, { Name, Labels, TaskTemplate: { ContainerSpec: { Image } } });
}

/** Changes the labels of shop_web as `docker service update` does. */
async function editAsDocker(world: World, labels: Record<string, string>): Promise<void> {
  const { ID, Version, Spec } = await world.ask("GET", "/services/shop_web");
  const Labels = { "com.docker.stack.namespace": "shop", ...labels };
  await world.postAsDocker(`/services/${ID}/update?version=${Version.Index}`, { ...Spec, Labels });
}

Deno.test("docker stack deploy keeps a guard that was given by hand, and removes its file's own", async () => {
  for (const guarded of Object.values(GUARDED)) {
    await using world = new World();
    const open = unguarded(guarded("ann"));
    for (const labels of [guarded("bob"), guarded("ann"), open]) {
      await deployAsDocker(world, "shop_web", labels);
      assert.deepEqual(routingIn(world, "shop_web"), labels);
      await world.fleet("stack rm --yes shop");
      await deployAsDocker(world, "shop_web", labels);
    }
    await editAsDocker(world, guarded("ann"));
    assert.match(await deployAsDocker(world, "shop_web", open), /service shop_web keeps/);
    await world.fleet("stack rm --yes shop");
    await deployAsDocker(world, "shop_web", open);
    assert.deepEqual(routingIn(world, "shop_web"), guarded("ann"));
    await editAsDocker(world, open);
    await deployAsDocker(world, "shop_web", open);
    assert.deepEqual(routingIn(world, "shop_web"), open);
  }
});

Deno.test("a renamed app keeps the guards of its sites, and another's deployer gets none", async () => {
  for (const guarded of Object.values(GUARDED)) {
    const open = unguarded(guarded("ann"));
    const file = labelledFile(open).replace(/labels: (.*)}}$/, "deploy: {labels: $1}}}");
    await using world = await running(file);
    await world.update("web", withLabels(guarded("ann")), "ann");
    await world.fleet("stack rm --yes shop");
    world.write({ "compose.yaml": file }, "shop-eu");
    await world.fleet("up", { at: "shop-eu", as: "eve" });
    assert.deepEqual(routingIn(world, "shop-eu_web"), open);
    await world.fleet("stack rm --yes shop-eu");

    assert.match(await world.fleet("up -p store"), /service store_web keeps/);
    assert.deepEqual(routingIn(world, "store_web"), guarded("ann"));
    await world.fleet("stack rm --yes store");
    await deployAsDocker(world, "mall_web", open);
    assert.deepEqual(routingIn(world, "mall_web"), guarded("ann"));
  }
});

Deno.test("docker stack deploy gives a renamed service no open domain in place of a login", async () => {
  const renamed = { "fleet.domain": "new.example.com:80" };
  for (const isPruned of [false, true]) {
    await using world = new World();
    await deployAsDocker(world, "shop_web", { "fleet.domain": `${HOST}:80` });
    await world.fleet(SET_LOGIN);
    await deployAsDocker(world, "shop_blog", { "fleet.domain": "blog.example.com:80" }, "blog:1");
    if (isPruned) await world.fleet("service rm shop_web");
    await assert.rejects(deployAsDocker(world, "shop_app", renamed, "app:2"), OPENS);
    await deployAsDocker(world, "shop_app", { ...renamed, "fleet.domain.logins": "" });
  }
  await using world = new World();
  await deployAsDocker(world, "shop_web", { caddy: HOST });
  await editAsDocker(world, GUARDED.Caddy("ann"));
  await assert.rejects(deployAsDocker(world, "shop_app", { caddy: "new.example.com" }), OPENS);
  await deployAsDocker(world, "shop_app", {
    "caddy": "new.example.com",
    "fleet.domain.logins": "",
  });
});

Deno.test("docker stack deploy takes a file with a protected and an open service of one image", async () => {
  await using world = new World();
  await deployAsDocker(world, "shop_admin", {
    "fleet.domain": `${HOST}:80`,
    "fleet.domain.logins": ANN,
  });
  await deployAsDocker(world, "shop_web", { "fleet.domain": "open.example.com:80" });
  assert.equal(loginsOf(world), undefined);
});

Deno.test("after stack rm, docker stack deploy takes the same sites of an own Traefik in any order", async () => {
  const open = { "traefik.http.routers.blog.rule": "Host(`blog.example.com`)" };
  const guarded = {
    ...unguarded(GUARDED.Traefik("ann")),
    "traefik.http.routers.web.middlewares": "ann",
    "traefik.http.middlewares.ann.basicauth.users": ANN,
  };
  for (const isByHand of [false, true]) {
    await using world = new World();
    // Until Traefik is there, fleet's proxy serves its labels.
    if (!isByHand) await deployAsDocker(world, "shop_web", guarded);
    await deployAsDocker(world, "shop_traefik", {}, "traefik:3");
    if (isByHand) {
      await deployAsDocker(world, "shop_web", unguarded(guarded));
      await editAsDocker(world, guarded);
    }
    await deployAsDocker(world, "shop_blog", open, "blog:1");
    await world.fleet("stack rm --yes shop");
    await deployAsDocker(world, "shop_blog", open, "blog:1");
    await deployAsDocker(world, "shop_web", isByHand ? unguarded(guarded) : guarded);
    assert.deepEqual([routingIn(world, "shop_blog"), routingIn(world, "shop_web")], [
      open,
      guarded,
    ]);
  }
});
