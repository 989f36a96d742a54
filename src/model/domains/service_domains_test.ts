import assert from "node:assert/strict";
import { domainsIn } from "./service_domains.ts";

const read = (Labels: Record<string, string>) => domainsIn({ Labels }, { traefik: true });
const domains = (text: string) => read({ "fleet.domain": text }).domains;
const HASH = "$2y$05$ixIVoBtEsTqwVjw2d6jfauwm1jOnXSOTPbd5HK3vNf9lzpGfCW9xe";

Deno.test("a domain is a host with a path, the container's port and options", () => {
  assert.deepEqual(domains("Photos.Example.com:8000"), [{
    Host: "photos.example.com",
    Port: 8000,
  }]);
  assert.deepEqual(domains("a.example.com/x/:81,strip,h2c b.example.com:82/y,http-only"), [
    { Host: "a.example.com", Path: "/x", Port: 81, Strip: true, Scheme: "h2c" },
    { Host: "b.example.com", Path: "/y", Port: 82, Plain: true },
  ]);
  assert.deepEqual(domains("www.example.com,to=example.com *.example.com bücher.example"), [
    { Host: "www.example.com", Port: 80, To: "example.com" },
    { Host: "*.example.com", Port: 80 },
    { Host: "xn--bcher-kva.example", Port: 80 },
  ]);
});

Deno.test("a domain that cannot work is refused with the fix", () => {
  const refused: Record<string, RegExp> = {
    "a.example.com:0": /0 is not a port/,
    "a.example.com:80:81": /write it as photos\.example\.com:8000/,
    "https://a.example.com": /write it as photos\.example\.com:8000/,
    "10.0.0.1": /not a name that browsers can open/,
    "a_b.example.com": /not a name that browsers can open/,
    "a.example.com,h3": /"h3" is not one of h2c/,
    "a.example.com,strip": /only a domain with a path/,
    "a.example.com A.example.com.:9": /has a\.example\.com twice/,
    "a.example.com/x'y z'": /not a name|not a path/,
  };
  for (const [text, reason] of Object.entries(refused)) assert.throws(() => domains(text), reason);
});

Deno.test("logins need a hash that the proxy can check", () => {
  const of = (logins: string) => read({ "fleet.domain": "a.lan", "fleet.domain.logins": logins });
  assert.deepEqual(of(`ann:${HASH}`).domains[0]!.Logins, [`ann:${HASH}`]);
  assert.throws(() => of("ann:$apr1$x$y"), /htpasswd -nB ann/);
  assert.throws(() => of("ann:$6$rounds=999999999$salt$0123456789"), /write it as NAME:HASH/);
  const costing = (cost: number) => of(`ann:${HASH.replace("$05$", `$${cost}$`)}`);
  // Cost 12 must be accepted, because it is the default of Python's bcrypt.
  assert.equal(costing(12).domains.length, 1);
  // With a bcrypt cost of 31, the proxy would need hours to check a password.
  assert.throws(() => costing(31), /cost 31, .* 4 to 12: .* htpasswd -nB ann/);
  assert.throws(() => of("ann:secret"), (error: Error) => !error.message.includes("secret"));
  assert.throws(() => read({ "fleet.domain.logins": `ann:${HASH}` }), /needs fleet\.domain/);
});

Deno.test("common labels of Traefik have the same effect", () => {
  const labels = (more: Record<string, string>) =>
    Object.fromEntries(
      Object.entries(more).map(([key, value]) => [`traefik.${key}`, value]),
    );
  const { domains, remarks } = read(labels({
    enable: "true",
    "docker.network": "web",
    "http.routers.app.rule":
      "Host(`app.example.com`) || (Host(`x.example.com`) && PathPrefix(`/app/`))",
    "http.routers.app.entrypoints": "websecure",
    "http.routers.app.tls.certresolver": "le",
    "http.routers.app.middlewares": "strip@docker, login, gzip",
    "http.routers.plain.rule": "Host(`app.example.com`)",
    "http.routers.plain.entrypoints": "web",
    "http.middlewares.strip.stripprefix.prefixes": "/app",
    "http.middlewares.login.basicauth.users": `ann:${HASH}`,
    "http.middlewares.gzip.compress": "true",
    "http.services.app.loadbalancer.server.port": "8096",
  }));
  const Logins = [`ann:${HASH}`];
  assert.deepEqual(domains, [
    { Host: "app.example.com", Port: 8096, Logins },
    { Host: "x.example.com", Path: "/app", Port: 8096, Strip: true, Logins },
  ]);
  assert.deepEqual(remarks, ["Traefik's middleware gzip (compress) is ignored"]);
  assert.deepEqual(
    read(labels({ "frontend.rule": "Host:a.example.com,b.example.com", port: "90" })).domains,
    [{ Host: "a.example.com", Port: 90 }, { Host: "b.example.com", Port: 90 }],
  );
});

Deno.test("if one router is refused, the others are not served either, because they often lead to the same pages", () => {
  const { domains, remarks } = read({
    "traefik.http.routers.app.rule": "Host(`app.lan`)",
    "traefik.http.routers.app-secure.rule": "Host(`app.lan`)",
    "traefik.http.routers.app-secure.middlewares": "authelia@docker",
  });
  assert.deepEqual([domains, remarks.length], [[], 2]);
});

Deno.test("a router with a restriction that fleet does not understand is not served", () => {
  const of = (more: Record<string, string>) =>
    read({ "traefik.http.routers.a.rule": "Host(`a.lan`)", ...more });
  const own = "traefik.http.routers.a.middlewares";
  for (
    const labels of [
      { [own]: "auth", "traefik.http.middlewares.auth.forwardauth.address": "http://auth" },
      { [own]: "auth@file" },
      { [own]: "lan", "traefik.http.middlewares.lan.ipallowlist.ipstrategy.depth": "1" },
      { [own]: "old", "traefik.http.middlewares.old.basicauth.users": "ann:$apr1$a$b" },
      { "traefik.http.routers.a.rule": "Host(`a.lan`) && Headers(`X-Key`, `1`)" },
      { "traefik.http.routers.a.rule": "HostRegexp(`.*`)" },
      { "traefik.http.routers.a.rule": "!Host(`a.lan`)" },
      { "traefik.http.routers.a.rule": "PathPrefix(`/x`)" },
      { "traefik.http.routers.a.rule": "Host(`a.lan`) && PathPrefix(`/x\n  http-request deny`)" },
      { "traefik.http.routers.a.tls.options": "mtls@file" },
      { "traefik.http.routers.a.entrypoints": "internal" },
      { [own]: "f", "traefik.http.middlewares.f.basicauth.usersfile": "/users" },
    ] as Record<string, string>[]
  ) {
    const { domains, remarks } = of(labels);
    assert.deepEqual([domains, remarks.length], [[], 1], JSON.stringify(labels));
    assert.match(remarks[0]!, /^Traefik's router a is not served[:;] /);
  }
  for (const no of ["false", "0", "F"]) {
    assert.deepEqual(of({ "traefik.enable": no }), { domains: [], remarks: [] });
  }
  // In Traefik, requiring a login for the prefix /wp-login also protects /wp-login.php. Fleet's
  // proxy would serve that page without a login, so fleet serves neither of the service's two
  // Traefik routers.
  const { domains, remarks } = of({
    "traefik.http.routers.b.rule": "Host(`a.lan`) && PathPrefix(`/wp-login`)",
    "traefik.http.routers.b.middlewares": "who",
    "traefik.http.middlewares.who.basicauth.users": `ann:${HASH}`,
  });
  assert.deepEqual([domains, remarks.length], [[], 1]);
});

Deno.test("a prefix for Traefik to strip that is not the path of the rule causes a warning", () => {
  const remarks = (rule: string, prefixes: string) =>
    read({
      "traefik.http.routers.a.rule": rule,
      "traefik.http.routers.a.middlewares": "strip",
      "traefik.http.middlewares.strip.stripprefix.prefixes": prefixes,
    }).remarks;
  const ignored = [
    "Traefik's stripprefix /api is ignored: only the whole path of a rule can be stripped",
  ];
  assert.deepEqual(remarks("Host(`a.lan`) && PathPrefix(`/api/v1`)", "/api"), ignored);
  assert.deepEqual(remarks("Host(`a.lan`)", "/api"), ignored);
  assert.deepEqual(remarks("Host(`a.lan`) && PathPrefix(`/api`)", "/api/,/other"), []);
});

Deno.test("fleet's and Traefik's labels have the same limits", () => {
  const many = (count: number, of: (i: number) => string) =>
    Array.from({ length: count }, (_, i) => of(i));
  const refused = (
    reason: RegExp,
    { hosts = ["a.lan"], path = "/", port = "80", logins = [`ann:${HASH}`] },
  ) => {
    const own = hosts.map((host) => `${host}${path}:${port}`).join(" ");
    assert.throws(
      () => read({ "fleet.domain": own, "fleet.domain.logins": logins.join(" ") }),
      reason,
    );
    const { domains, remarks } = read({
      ...Object.fromEntries(hosts.flatMap((host, i) => [
        [`traefik.http.routers.r${i}.rule`, `Host("${host}") && PathPrefix("${path}")`],
        [`traefik.http.routers.r${i}.middlewares`, "who"],
      ])),
      "traefik.http.middlewares.who.basicauth.users": logins.join(),
      "traefik.port": port,
    });
    assert.deepEqual(domains, []);
    assert.match(remarks.join(), reason);
  };
  refused(/port/, { port: "80.5" });
  refused(/at most 100 domains/, { hosts: many(101, (i) => `h${i}.lan`) });
  refused(/at most 1024 characters/, { path: `/${"a".repeat(70_000)}` });
  refused(/NAME:HASH/, { logins: [`a\0n:${HASH}`] });
  refused(/NAME:HASH/, { logins: ["ann:$2y$05$tooshort"] });
  refused(/lower cost/, { logins: many(33, (i) => `u${i}:${HASH.replace("05", "12")}`) });
});

Deno.test("an error about a login repeats neither a hash nor a password", () => {
  for (const login of [HASH, `ann${HASH}`, "hunter2", "ann:hunter2", `${HASH}:ann`]) {
    assert.throws(
      () => read({ "fleet.domain": "a.lan", "fleet.domain.logins": login }),
      ({ message }: Error) => !/hunter2|ixIVo/.test(message),
    );
  }
});

Deno.test("huge labels for Traefik are refused in a short remark", () => {
  const said = (rule: string, length = 1) =>
    read(
      Object.fromEntries(
        Array.from({ length }, (_, i) => [`traefik.http.routers.r${i}.rule`, rule]),
      ),
    ).remarks.join();
  assert.match(said("(".repeat(100_000)), /its rule is too long/);
  assert.match(said("Host(`a.lan`)", 20_000), /at most 1000 labels/);
  assert.equal(said(`PathPrefix("${"/".repeat(1_000_000)}?")`).length, 500);
});

Deno.test("both kinds of labels can allow only some addresses", () => {
  const own = (text: string) => read({ "fleet.domain": text }).domains[0]!.Allow;
  assert.deepEqual(own("a.lan:80,allow=private,allow=2001:db8::/32"), ["private", "2001:db8::/32"]);
  for (const odd of ["", "lan", "10.0.0.0/33", "10.0.0.1'"]) {
    assert.throws(() => own(`a.lan,allow=${odd}`), /is not an address: write private/);
  }
  const traefik = (list: string, more = {}) =>
    read({
      "traefik.http.routers.a.rule": "Host(`a.lan`)",
      "traefik.http.routers.a.middlewares": list,
      "traefik.http.middlewares.lan.ipAllowList.sourceRange": "10.0.0.0/8, ::1",
      "traefik.http.middlewares.old.ipwhitelist.sourcerange": "192.0.2.7",
      "traefik.http.middlewares.odd.ipwhitelist.sourcerange": "",
      ...more,
    }).domains.map(({ Allow }) => Allow);
  assert.deepEqual([traefik("lan"), traefik("old")], [[["10.0.0.0/8", "::1"]], [["192.0.2.7"]]]);
  const second = (middlewares: string) => ({
    "traefik.http.routers.b.rule": "Host(`a.lan`)",
    "traefik.http.routers.b.middlewares": middlewares,
  });
  assert.deepEqual(traefik("", second("old")), [["192.0.2.7"]]);
  assert.deepEqual([traefik("lan,old"), traefik("odd"), traefik("lan", second("old"))], [
    [],
    [],
    [],
  ]);
});
