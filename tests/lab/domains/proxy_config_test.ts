/** Gives real HAProxy the configuration for random labels. `FLEET_FUZZ_SEED` changes them. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { FleetError } from "@/src/base/errors.ts";
import { proxyFiles, STRUCTURE } from "@/src/features/domains/core/haproxy_config.ts";
import { domainName } from "@/src/model/domains/domain.ts";
import { domainsIn } from "@/src/model/domains/service_domains.ts";
import type { WebSite } from "@/src/model/calls/session.ts";
import { realProxy } from "../support/real_proxy.ts";

const SEED = Number(Deno.env.get("FLEET_FUZZ_SEED") ?? 1);
/** Each run checks one configuration with the accepted ones of 150 services. */
const RUNS = Number(Deno.env.get("FLEET_FUZZ_RUNS") ?? 8);

const text = (units: Iterable<string>, minLength: number, maxLength: number) =>
  fc.string({ unit: fc.constantFrom(...units), minLength, maxLength, size: "max" });
const joined = (...parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map((all) => all.join(""));
const mostly = <T>(arbitrary: fc.Arbitrary<T>, ...others: fc.Arbitrary<T>[]) =>
  fc.oneof({ arbitrary, weight: 2 * others.length }, ...others);
const one = (...texts: string[]) => fc.constantFrom(...texts);

const WORDS = "nothing http https global defaults if unless or code user password groups".split(
  " ",
);
const ODD = [..."\0\x01\x7f\x85\ud800'\"\\#${}%ü😀 \n-", STRUCTURE];
const host = joined(
  one("", "", "*."),
  mostly(joined(text("ab1-", 1, 5), one(".lan", "")), one(...WORDS), one("a.".repeat(125) + "a")),
);
const path = mostly(
  one(""),
  joined(one("/"), text([..."aA1_.~!$&'()*+;=@%/-", STRUCTURE], 1, 8)),
  fc.tuple(one(..."a'(%"), fc.constantFrom(100, 1_023, 9_000, 70_000))
    .map(([letter, count]) => `/${letter.repeat(count)}`),
);
const hash = mostly(
  joined(one("$2a$04$", "$2b$04$", "$2y$04$"), text("aZ9./", 53, 53)),
  joined(one("$1$", "$5$", "$6$"), one("", "rounds=1000$", "rounds=0999$"), text("aZ./_$", 8, 200)),
  joined(one("$2y$04$", "$2y$04$rounds=1000$"), text("aZ./_$", 8, 60)),
);
const login = joined(mostly(one("ann", ...WORDS), text(ODD, 1, 3)), one(":"), hash);
const labels = fc.record({
  host,
  path,
  port: mostly(one("1", "80", "65535"), one("0", "80.5", "1e3", "0x50", "65536")),
  options: fc.subarray([
    "strip",
    "h2c",
    "https",
    "http-only",
    "sticky",
    "allow=private",
    "allow=::/0",
  ]),
  to: mostly(one(""), joined(one(",to="), host)),
  logins: mostly(fc.constant<string[]>([]), fc.array(login, { minLength: 1, maxLength: 2 })),
  isTraefik: fc.boolean(),
}).map(({ host, path, port, options, to, logins, isTraefik }): Record<string, string> =>
  isTraefik
    ? {
      "traefik.http.routers.r.rule": `Host(\`${host}\`) && PathPrefix(\`${path}\`)`,
      "traefik.http.routers.r.entrypoints": options.includes("http-only") ? "web" : "websecure",
      "traefik.http.routers.r.middlewares": logins.length > 0 ? "strip,who" : "strip",
      "traefik.http.middlewares.strip.stripprefix.prefixes": path,
      "traefik.http.middlewares.who.basicauth.users": logins.join(),
      "traefik.http.services.s.loadbalancer.server.port": port,
    }
    : {
      "fleet.domain": [`${host}${path}:${port}`, ...options].join() + to,
      "fleet.domain.logins": logins.join(" "),
    }
);

/** The sites that the managers would accept. Each name leads to one service. */
function accepted(services: readonly Record<string, string>[]): WebSite[] {
  const sites = new Map<string, WebSite>();
  for (const [i, Labels] of services.entries()) {
    try {
      for (const domain of domainsIn({ Labels }, { traefik: true }).domains) {
        sites.set(domainName(domain), { ...domain, serviceId: `s${i}`, service: "app" });
      }
    } catch (error) {
      if (!(error instanceof FleetError)) throw error;
    }
  }
  return [...sites.values()];
}

async function check(folder: string, sites: readonly WebSite[]): Promise<void> {
  const task = { name: "t".repeat(25), address: "10.0.0.4", drains: false };
  const files = proxyFiles({
    web: { proxy: "p", sites, thumbprint: "thumb" },
    certificates: [],
    servers: new Map(sites.map(({ serviceId }) => [serviceId, [task]])),
    folder,
    hasIPv6: false,
  });
  await Deno.writeTextFile(`${folder}/hosts.map`, files.hosts);
  await Deno.writeTextFile(`${folder}/wildcards.map`, files.wildcards);
  await Deno.writeTextFile(`${folder}/haproxy.cfg`, files.config.replaceAll(STRUCTURE, "."));
  const { code, stderr } = await capture(["haproxy", "-c", "-f", `${folder}/haproxy.cfg`]);
  const alerts = stderr.split("\n").filter((line) => line.includes("[ALERT]"));
  assert.equal(code, 0, `seed ${SEED}: ${alerts.map((line) => line.slice(0, 300)).join("\n")}`);
}

Deno.test("HAProxy accepts whatever the validator of domains accepts", async () => {
  const folder = await Deno.makeTempDir();
  try {
    await check(folder, accepted(WORDS.map((word) => ({ "fleet.domain": word }))));
    for (let run = 0; run < RUNS; run++) {
      const sites = accepted(fc.sample(labels, { seed: SEED * 100_000 + run, numRuns: 150 }));
      assert(sites.length >= 10, `only ${sites.length} sites were accepted`);
      await check(folder, sites);
    }
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("a site that only HAProxy refuses is left out, also after a restart", async () => {
  const hosts = ["a.lan", "b.lan", "c.lan"];
  const good = accepted(hosts.map((host) => ({ "fleet.domain": host })));
  // No known label gets past the validator, but a node does not validate the names of services.
  const mixed = good.with(1, { ...good[1]!, service: "two\nlines" });
  await using proxy = await realProxy();
  const statuses = async () => (await Promise.all(hosts.map(proxy.status))).map(Number);
  await proxy.start("t1", good.slice(0, 1));
  await assert.rejects(proxy.apply("t1", mixed), /cannot serve b\.lan of service two\nlines:/);
  assert.deepEqual(await statuses(), [308, 404, 308]);
  await proxy.start("t2", mixed);
  assert.deepEqual(await statuses(), [308, 404, 308]);
  await proxy.apply("t2", good);
  assert.deepEqual(await statuses(), [308, 308, 308]);
});

/** An addition that plays the tasks: it answers with its address, the client and the scheme. */
const config = `frontend tasks
  bind :8000
  http-request return status 200 content-type text/plain lf-string "%[dst] %[req.fhdr(x-forwarded-for)] %[req.fhdr(x-forwarded-proto)]"
`;
const tasksAt = (...numbers: number[]) =>
  numbers.map((n) => ({ name: `${n}`.repeat(25), address: `127.0.1.${n}`, drains: false }));

Deno.test("visitors can tell a closed port from a service without tasks", async () => {
  const sites = accepted([{ "fleet.domain": "a.lan:81,http-only" }]);
  await using proxy = await realProxy();
  await proxy.start("t1", sites);
  await proxy.status("ready");
  assert.equal(await proxy.curl("a.lan"), "No task of service app is ready.");
  await proxy.apply("t1", sites, { tasks: tasksAt(1) });
  assert.equal(await proxy.curl("a.lan"), "Nothing answers on port 81 of service app.");
});

Deno.test("a request that arrives during a reload reaches its task", async () => {
  const sites = accepted([{ "fleet.domain": "a.lan:8000,http-only b.lan:8000,http-only" }]);
  const more = { config, tasks: tasksAt(1) };
  await using proxy = await realProxy();
  await proxy.start("t1", sites.slice(0, 1), more);
  assert.equal(await proxy.status("a.lan"), "200");
  const finish = await proxy.begin("a.lan");
  await proxy.apply("t1", sites, more);
  assert.equal(await proxy.status("b.lan"), "200");
  assert.match(await finish(), /^HTTP\S+ 200/);
});

Deno.test("a task that is replaced during a slow check gets no request, then or after the reload", async () => {
  const sites = accepted([{ "fleet.domain": "a.lan:8000,http-only b.lan:8000,http-only" }]);
  const more = { config, tasks: tasksAt(1) };
  await using proxy = await realProxy();
  await proxy.start("t1", sites.slice(0, 1), more);
  assert.equal(await proxy.status("a.lan"), "200");
  await proxy.apply("t1", sites.slice(0, 1), more);
  const reached: string[] = [];
  const visit = async (...hosts: string[]) => {
    for (const host of hosts) reached.push((await proxy.curl(host)).split(" ")[0]!);
  };
  proxy.duringCheck(async () => {
    await proxy.adapter.updateServers(new Map([[sites[0]!.serviceId, tasksAt(2)]]));
    await visit("a.lan", "a.lan");
  });
  await proxy.apply("t1", sites, more);
  await visit("a.lan", "a.lan");
  assert.deepEqual(reached, Array(4).fill("127.0.1.2"));
});

Deno.test("only trusted proxies can name the client and its scheme", async () => {
  const sites = accepted([{ "fleet.domain": "a.lan:8000 b.lan:8000,http-only" }]);
  await using proxy = await realProxy();
  const trusted = ["127.0.0.2", "10.8.0.0/24", "fd00::/8"];
  await proxy.start("t1", sites, { config, trusted, tasks: tasksAt(1) });
  assert.equal(await proxy.status("a.lan"), "308");
  const via = (source: string, host: string, chain: string, scheme = "https") =>
    proxy.curl(
      host,
      ...["--interface", source, "-w", " %{http_code}"],
      ...["-H", `X-Forwarded-For: ${chain}`, "-H", `X-Forwarded-Proto: ${scheme}`],
    );
  const clients = {
    "192.0.2.7": "192.0.2.7",
    "192.0.2.1, 192.0.2.7, fd00::1, 10.8.0.3": "192.0.2.7",
    "2001:db8::7": "2001:db8::7",
    "192.0.2.1, unknown": "127.0.0.2",
    "": "127.0.0.2",
  };
  for (const [chain, client] of Object.entries(clients)) {
    assert.equal(await via("127.0.0.2", "a.lan", chain), `127.0.1.1 ${client} https 200`);
  }
  assert.match(await via("127.0.0.2", "a.lan", "192.0.2.7", "http"), /308$/);
  assert.equal(await via("127.0.0.3", "b.lan", "10.8.0.3"), "127.0.1.1 127.0.0.3 http 200");
  assert.match(await via("127.0.0.3", "a.lan", "10.8.0.3"), /--trusted-proxies 127.0.0.3 403$/);
});

Deno.test("a domain with allowed addresses goes by the true client, and by no disguised path", async () => {
  const domains = [
    ...["lan.lan,allow=private", "one.lan,allow=127.0.0.4,allow=2001:db8::/32"],
    ...["app.lan", "app.lan/admin,allow=127.0.0.4", "app.lan/admin-help"],
    ...["shut.lan,allow=127.0.0.4", "shut.lan/share"],
  ].map((text) => text.replace(/,|$/, ":8000,http-only$&"));
  const sites = accepted([{ "fleet.domain": domains.join(" ") }]);
  await using proxy = await realProxy();
  const check = async (expected: Record<string, number>) => {
    await proxy.status("ready");
    for (const [visit, status] of Object.entries(expected)) {
      const [source = "", url = "", header = "Accept: */*"] = visit.split(" | ");
      const [, host = "", path] = /^([^/]+)(.*)/.exec(url)!;
      const flags = ["--interface", source, "--request-target", path || "/", "-H", header];
      const answer = await proxy.curl(host, ...flags, "-w", " %{http_code}");
      assert.equal(Number(answer.slice(-3)), status, `${visit}: ${answer}`);
    }
  };
  const disguised = ["", "/x", ".php", ";x"].map((end) => `app.lan/admin${end}`).concat(
    ["//admin", "/ADMIN", "/%61dmin", "/./admin", "/x/../admin", "/x/%2e%2e/admin", "/%5cadmin"]
      .concat("/;x/admin", "/%zz/../admin", "/admin-help/..;/admin").map((path) =>
        `app.lan${path}`
      ),
    ["shut.lan", "shut.lan/share/../x", "shut.lan/share/..%2fx", "shut.lan/share/..%5cx"],
  );
  const direct = {
    "127.0.0.3 | lan.lan": 200,
    "127.0.0.9 | lan.lan": 403,
    "127.0.0.4 | one.lan": 200,
    "127.0.0.3 | one.lan": 403,
    "127.0.0.3 | one.lan | X-Forwarded-For: 127.0.0.4": 403,
    "127.0.0.3 | lan.lan | X-Forwarded-For: 127.0.0.3": 403,
    "127.0.0.3 | lan.lan | Forwarded: for=192.0.2.7": 403,
    "127.0.0.3 | app.lan/x": 200,
    "127.0.0.3 | app.lan/admin-help/x": 200,
    "127.0.0.3 | shut.lan/share/a.b": 200,
    "127.0.0.4 | app.lan/admin": 200,
    "127.0.0.4 | app.lan//admin": 200,
    ...Object.fromEntries(disguised.map((url) => [`127.0.0.3 | ${url}`, 403])),
  };
  const more = { config, mesh: ["127.0.0.8/30", "10.0.0.0/20"], tasks: tasksAt(1) };
  await proxy.start("t1", sites, more);
  await check(direct);
  await proxy.apply("t1", sites, { ...more, trusted: ["127.0.0.2"] });
  const chains = {
    "192.168.1.5": 200,
    "fd00::5": 200,
    "192.0.2.7, 127.0.0.2": 403,
    "192.168.1.5, 192.0.2.7": 403,
    "2001:db8::7": 403,
    // A proxy that is not trusted, one behind the mesh, and one that does not know the client.
    "192.0.2.7, 192.168.1.5": 403,
    "10.0.0.2": 403,
    "unknown": 403,
  };
  await check({
    ...direct,
    "127.0.0.2 | one.lan | X-Forwarded-For: 192.168.1.5, 2001:db8::7": 200,
    ...Object.fromEntries(
      Object.entries(chains)
        .map(([chain, status]) => [`127.0.0.2 | lan.lan | X-Forwarded-For: ${chain}`, status]),
    ),
  });
});

Deno.test("a local name refuses hidden visitors, and no outsider can hide behind a trusted proxy", async () => {
  const hosts = ["local.lan", "private.lan"];
  const [local, strict] = accepted(
    hosts.map((host) => ({ "fleet.domain": `${host}:8000,http-only,allow=private` })),
  );
  const sites: WebSite[] = [{ ...local!, admitsLocal: true }, strict!];
  await using proxy = await realProxy();
  const web = {
    trusted: ["127.0.0.2"],
    mesh: ["198.18.0.0/20", "127.0.0.8/30"],
    prefixes: ["2001:db8:1::/64"],
  };
  await proxy.start("t1", sites, { ...web, config, tasks: tasksAt(1) });
  await proxy.status("ready");
  const expected = {
    "192.168.1.5": "200 200",
    "100.100.0.7": "200 403",
    "2001:db8:1::7": "200 403",
    "2001:db8:2::7": "403 403",
    "::ffff:192.0.2.7": "403 403",
    "192.0.2.7:4711": "403 403",
    "192.168.1.5, 192.0.2.7": "403 403",
    '", 192.0.2.7': "403 403",
    '192.168.1.5", 192.0.2.7': "403 403",
    '192.168.1.5:1", 192.0.2.7': "403 403",
    "\\, 192.0.2.7": "403 403",
    // Hidden by a proxy that is not trusted, by the mesh, and by a proxy that does not know them.
    "192.0.2.7, 192.168.1.5": "403 403",
    "192.0.2.7, 100.100.0.7": "403 403",
    "198.18.0.2": "403 403",
    "unknown": "403 403",
  };
  const found: Record<string, string> = {};
  for (const chain of Object.keys(expected)) {
    const flags = [
      "--interface",
      "127.0.0.2",
      "-H",
      `X-Forwarded-For: ${chain}`,
      "-w",
      "%{http_code}",
    ];
    const answers = await Promise.all(hosts.map((host) => proxy.curl(host, ...flags)));
    found[chain] = answers.map((answer) => answer.slice(-3)).join(" ");
  }
  assert.deepEqual(found, expected);
  // A task can connect from the mesh's subnet. It is local, unless it forwards a visitor.
  const fromTask = async (...flags: string[]): Promise<string> =>
    (await proxy.curl("local.lan", "--interface", "127.0.0.9", "-w", "%{http_code}", ...flags))
      .slice(-3);
  assert.equal(await fromTask(), "200");
  assert.equal(await fromTask("-H", "X-Forwarded-For: 192.0.2.7"), "403");
});

Deno.test("a sticky browser keeps its task, at every proxy, until the task stops", async () => {
  const sites = accepted([{ "fleet.domain": "a.lan:8000,http-only,sticky" }]);
  await using proxy = await realProxy();
  await proxy.start("t1", sites, { config });
  await proxy.status("ready");
  await proxy.apply("t1", sites, { config, tasks: tasksAt(2) });
  const [, cookie] = /set-cookie: (fleet-\w+=\w+)/i.exec(await proxy.curl("a.lan", "-i")) ?? [];
  assert(cookie, "a task that is added at run time has a cookie");
  const reaches = async (task: RegExp) => {
    for (let i = 0; i < 4; i++) assert.match(await proxy.curl("a.lan", "-b", cookie), task);
  };
  await proxy.apply("t1", sites, { config, tasks: tasksAt(1, 2, 3) });
  await reaches(/^127.0.1.2 /);
  await proxy.start("t2", sites, { config, tasks: tasksAt(1, 2, 3) });
  await proxy.status("ready");
  await reaches(/^127.0.1.2 /);
  await proxy.apply("t2", sites, { config, tasks: tasksAt(1, 3) });
  await reaches(/^127.0.1.[13] /);
});
