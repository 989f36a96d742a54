/** A few seeds, and the words of the plan. `deno task sim-control --placement` runs more seeds. */
import assert from "node:assert/strict";
import { type Case, type Host, PROJECT } from "./draw.ts";
import { deployOn, simulatePlacement } from "./run.ts";

const SEEDS = 12;
const EMPTY: Host = {
  cpus: 4,
  devices: [],
  zone: "a",
  load: 0,
  programPorts: [],
  isManager: false,
};
const BUSY: Host = { ...EMPTY, load: 2, isManager: true };

/** Deploys from h1 or from a laptop, while h2 is emptier. */
async function said(
  services: Record<string, object>,
  h2: Partial<Host> = {},
  { paths = [], isOnHost = true }: Partial<Case> = {},
) {
  const all = Object.entries(services).map(([name, keys]) => [name, { image: "good:1", ...keys }]);
  const drawn = { services: Object.fromEntries(all), paths, isOnHost, able: BUSY };
  const { failure, said } = await deployOn(1, { ...drawn, hosts: [BUSY, { ...EMPTY, ...h2 }] });
  assert.equal(failure, undefined);
  return said;
}

Deno.test("placement: a project that one node can run starts on any cluster with that node", async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const repeat = `deno task sim-control --placement --seed ${seed}`;
    assert.deepEqual(await simulatePlacement(seed), { failure: undefined, isTried: true }, repeat);
  }
});

Deno.test("placement: a VPN and its client start beside the project's new folders", async () => {
  const paths = ["vpn", "files"].map((name) => (
    {
      source: `${PROJECT}/${name}`,
      relative: `./${name}`,
      isShort: true,
      state: "missing" as const,
    }
  ));
  const vpn = { volumes: [`${PROJECT}/vpn:/m`] };
  const client = { volumes: [`${PROJECT}/files:/m`], network_mode: "service:vpn" };
  assert.match(
    await said({ vpn, client }, {}, { paths }),
    /gets new data on h1: \S+\/files/,
  );
});

Deno.test("placement: the plan names the node of new data, and the holder of a port", async () => {
  const web = (mode: string) => ({
    web: { volumes: ["a:/m"], ports: [{ target: 80, published: 80, mode }] },
  });
  assert.match(await said(web("ingress"), { programPorts: [80] }), /on h1: volume app_a$/);
  const laptop = { isOnHost: false };
  const free = await said(web("ingress"), {}, laptop);
  assert.match(free, /gets new data on h2: volume app_a$/);
  assert.match(
    await said(web("ingress"), { programPorts: [80] }, laptop),
    /new data on h1.*\nservice app_web starts on another node, because on h2, nginx \(pid 7\) has port 80\/tcp$/,
  );
  assert.match(
    await said(web("host"), { taskPort: 80 }, laptop),
    /new data on h1[^]*because on h2, service on-h2 has port 80\/tcp/,
  );
});

Deno.test("placement: the separate data of a project begins on one of two equal nodes", async () => {
  const plan = await said({ a: { volumes: ["a:/m"] }, b: { volumes: ["b:/m"] } }, { load: 2 }, {
    isOnHost: false,
  });
  assert.match(plan, /on (h\d): volume app_a[^]*on \1: volume app_b/);
});
