import assert from "node:assert/strict";
import { parseDomain } from "@/src/model/domains/domain.ts";
import { proxyFiles } from "./haproxy_config.ts";
import { requestsByService, serverCommands } from "./running.ts";

const site = (text: string, more = {}) => ({
  ...parseDomain(text),
  serviceId: "s1",
  service: "app",
  ...more,
});
/** Pads a short id to the 25 characters of a real task id. */
const id = (short: string) => short.padEnd(25, "x");
const task = (name: string, drains = false) => ({
  name: id(name),
  address: `10.0.0.${name.slice(1)}`,
  drains,
});
/** Replaces the short ids of tasks in a text by full ids. */
const whole = (text: string) => text.replace(/\bt\d\b/g, id);

function files(
  sites: ReturnType<typeof site>[],
  tasks = [task("t4")],
  config = "",
  isTrial = false,
) {
  return proxyFiles({
    isTrial,
    web: { proxy: "p", sites, thumbprint: "thumb", ...(config === "" ? {} : { config }) },
    certificates: [{ file: "c.pem" }],
    servers: new Map([["s1", tasks]]),
    folder: "/run/fleet",
    hasIPv6: true,
  });
}

const section = (text: string, head: string) => {
  const lines = text.split("\n");
  const from = lines.indexOf(head);
  const to = lines.findIndex((line, i) => i > from && !line.startsWith(" "));
  return lines.slice(from + 1, to).map((line) => line.trim());
};

Deno.test("tasks that come and go change no structure, so that the proxy need not reload", () => {
  const one = files([site("a.lan:8000")]);
  const two = files([site("a.lan:8000")], [task("t5"), task("t4", true)]);
  assert.equal(one.structure, two.structure);
  assert.deepEqual(section(two.config, "backend a.lan").slice(1, 3), [
    whole("server t5 10.0.0.5:8000"),
    "balance leastconn",
  ]);
  for (const other of ["b.lan:8000", "a.lan:8001", "a.lan:8000,h2c"]) {
    assert.notEqual(files([site(other)]).structure, one.structure);
  }
});

Deno.test("the longest path comes first, and a path only matches whole segments", () => {
  const { config, hosts, wildcards } = files([
    site("a.lan"),
    site("a.lan/x:81,strip"),
    site("a.lan/x/y:82,https"),
    site("*.b.lan"),
  ]);
  const used = section(config, "frontend https").filter((line) => line.startsWith("use_backend a"));
  assert.deepEqual(used, [
    "use_backend a.lan:2fx:2fy if { var(txn.host) -m str a.lan } { path '/x/y' } or { var(txn.host) -m str a.lan } { path_beg '/x/y/' }",
    "use_backend a.lan:2fx if { var(txn.host) -m str a.lan } { path '/x' } or { var(txn.host) -m str a.lan } { path_beg '/x/' }",
  ]);
  assert.equal(hosts, "a.lan a.lan\n");
  assert.equal(wildcards, "b.lan :2a.b.lan\n");
  assert(
    section(config, "backend a.lan:2fx:2fy").includes(
      whole("server t4 10.0.0.4:82 ssl verify none"),
    ),
  );
});

Deno.test("users' texts cannot become lines of the configuration", () => {
  const Logins = ["ann'\\:$2y$05$abcdefgh"];
  const { config } = files([site("a.lan", { Logins, service: "it's" })]);
  assert.deepEqual(section(config, "userlist logins-a.lan"), [
    "user 'ann'\\''\\' password '$2y$05$abcdefgh'",
  ]);
  assert(config.includes("No task of service it'\\''s is ready."));
});

Deno.test("a user's additions come first in fleet's own sections, and new sections are appended", () => {
  const more =
    "frontend  https\n  http-request deny if { src 10.9.0.0/16 }\n\nlisten stats\n  bind :9000\n";
  const { config } = files([site("a.lan")], [task("t4")], more);
  const lines = section(config, "frontend https");
  const deny = lines.findIndex((line) => line.startsWith("http-request deny"));
  assert(lines[deny - 1]!.startsWith("bind "));
  assert(lines.slice(deny + 1).every((line) => !line.startsWith("bind ")));
  assert.deepEqual(section(config, "listen stats"), ["bind :9000"]);
});

Deno.test("a password that Python has hashed is written in the form that the proxy's C library knows", () => {
  const { config } = files([site("a.lan", { Logins: ["ann:$2b$05$abcdefgh"] })]);
  assert.deepEqual(section(config, "userlist logins-a.lan"), [
    "user 'ann' password '$2y$05$abcdefgh'",
  ]);
});

Deno.test("services with plain names answer the challenges of authorities, also below a wildcard", () => {
  const { config } = files([
    site("a.lan,http-only"),
    site("*.b.lan,http-only"),
    site("own.b.lan"),
  ]);
  const lines = section(config, "frontend http");
  const token = "{ path -m reg ^/\\.well-known/acme-challenge/[A-Za-z0-9_-]+$ }";
  const answer = lines.find((line) => line.includes("thumb"));
  assert(answer?.endsWith(` if ${token} !plain !below or ${token} secure`), answer);
  assert.deepEqual(lines.filter((line) => line.startsWith("acl ")), [
    "acl plain var(txn.host) -m str a.lan",
    "acl below var(txn.host),field(2,.,0) -m str b.lan",
    "acl secure var(txn.host) -m str own.b.lan",
  ]);
});

Deno.test("HAProxy can report a rule that a user wrote without a section", () => {
  const rule = "http-request deny if { src 10.9.0.0/16 }";
  const more = `# Mine\n${rule}\n  listen stats\n    bind :9000\n`;
  const { config } = files([site("a.lan")], [task("t4")], more, true);
  assert(config.startsWith(`# Mine\n${rule}\nglobal\n`));
  assert.deepEqual(section(config, "listen stats"), ["bind :9000"]);
});

Deno.test("browsers are sent to the port of HTTPS, whatever port their request names", () => {
  const { config } = files([site("a.lan")]);
  assert(
    section(config, "frontend http").includes(
      "http-request set-var(txn.host) req.hdr(host),field(1,:),rtrim(.),lower",
    ),
  );
  assert(
    section(config, "backend a.lan").includes(
      "http-request redirect prefix https://%[var(txn.host)] code 308 unless { ssl_fc }",
    ),
  );
});

const FIELDS = "# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state";
const shown = (...lines: string[]) => whole(["1", FIELDS, ...lines, ""].join("\n"));

Deno.test("a running proxy gets only the changes, and new tasks before it loses old ones", () => {
  const { backends } = files([site("a.lan:8000")], [task("t4", true), task("t5"), task("t6")]);
  const commands = serverCommands(
    backends,
    shown(
      "9 mine 1 own 10.9.9.9 2 0",
      "5 a.lan 1 t3 10.0.0.3 2 0",
      "5 a.lan 2 t4 10.0.0.4 2 0",
      "5 a.lan 3 t5 10.0.0.5 2 0",
    ),
  );
  assert.deepEqual(
    commands.join("\n"),
    whole([
      "add server a.lan/t6 10.0.0.6:8000 pool-max-conn -1 pool-purge-delay 5s",
      "enable server a.lan/t6",
      "set server a.lan/t4 state maint",
      "set server a.lan/t3 state maint",
      "del server a.lan/t3",
    ].join("\n")),
  );
  const now = shown(
    "5 a.lan 2 t4 10.0.0.4 2 1",
    "5 a.lan 3 t5 10.0.0.5 2 0",
    "5 a.lan 4 t6 10.0.0.6 2 0",
  );
  assert.deepEqual(serverCommands(backends, now), []);
});

Deno.test("requests are counted by service, from all of its backends", () => {
  const { backends } = files([site("a.lan"), site("b.lan"), site("c.lan", { serviceId: "s2" })]);
  const stat = [
    "# pxname,svname,qcur,qmax,scur,smax,slim,stot,bin",
    ...["https,FRONTEND,,,1,1,9,99,1", "a.lan,t4,0,0,0,1,,4,1", "a.lan,BACKEND,0,0,0,1,1,4,1"],
    ...[
      "b.lan,BACKEND,0,0,0,1,1,5,1",
      "c.lan,BACKEND,0,0,0,1,1,6,1",
      "nothing,BACKEND,0,0,0,0,1,3,0",
      "",
    ],
  ];
  assert.deepEqual(requestsByService(backends, stat.join("\n")), { s1: 9, s2: 6 });
});

Deno.test("an exact name takes precedence over the paths of a wildcard", () => {
  const { config } = files([site("*.lan/login:81"), site("a.lan:82")]);
  const lines = section(config, "frontend http");
  const rule = lines.find((line) => line.startsWith("use_backend :2a"))!;
  assert.match(rule, /^use_backend \S+ if \{ \S+ -m str lan \} !\{ var\(txn\.exact\) -m found \}/);
  const at = (word: string) => lines.findIndex((line) => line.includes(word));
  assert(
    at("hosts.map") < at("set-var(txn.exact)") && at("set-var(txn.exact)") < at("wildcards.map"),
  );
});

Deno.test("an exact name that has only paths takes precedence over a wildcard's paths, too", () => {
  const { config } = files([site("*.lan/api/v1"), site("*.lan/api"), site("a.lan/api")]);
  const rules = section(config, "frontend http").filter((line) => /^use_backend [^%]/.test(line));
  assert.deepEqual(rules.map((line) => line.split(" ")[1]), [
    "a.lan:2fapi",
    ":2a.lan:2fapi:2fv1",
    ":2a.lan:2fapi",
  ]);
});

Deno.test("a site never gets the name of another section, and additions still find their site", () => {
  const more = "listen stats.lan\n  bind :9000\nbackend mine\n  server a 10.9.9.9:80\n" +
    "backend photos\n  http-request deny\nbackend nothing\n  option httpclose\n";
  const { backends, config } = files(
    ["nothing", "http", "stats.lan", "mine", "photos"].map((name) => site(name)),
    [],
    more,
  );
  assert.deepEqual(backends.map(({ name }) => name).filter((name) => !/^site::/.test(name)), [
    "photos",
  ]);
  assert(section(config, "backend photos").includes("http-request deny"));
});

Deno.test("sites with the same logins share one list", () => {
  const Logins = ["ann:$2y$05$abcdefgh"];
  const { config } = files([site("a.lan", { Logins }), site("b.lan", { Logins })]);
  assert.deepEqual(config.match(/^userlist .*/gm), ["userlist logins-a.lan"]);
  assert.match(section(config, "backend b.lan").join(), /http_auth\(logins-a\.lan\)/);
});
