/** Gives real HAProxy the configuration for random labels. `FLEET_FUZZ_SEED` changes them. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { capture } from "../../../src/adapters/lab_hosts/process.ts";
import { FleetError } from "../../../src/base/errors.ts";
import { proxyFiles, STRUCTURE } from "../../../src/features/domains/core/haproxy_config.ts";
import { domainName } from "../../../src/model/domain.ts";
import { domainsIn } from "../../../src/model/service_domains.ts";
import type { WebSite } from "../../../src/model/session.ts";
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
  options: fc.subarray(["strip", "h2c", "https", "http-only"]),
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
