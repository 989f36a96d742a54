import assert from "node:assert/strict";
import { Lab } from "@/src/adapters/lab_hosts/lab.ts";

Deno.test("routers translate addresses, and machines get new ones", async () => {
  await Lab.remove("routers");
  const lab = await Lab.up({
    name: "routers",
    hosts: 2,
    routers: [{ kind: "one-to-one", hosts: ["h1"] }, { kind: "nat", hosts: ["h2"] }],
  });
  const reaches = async (host: string, address: string) =>
    (await lab.host(host).exec(["busybox", "ping", "-c1", "-W1", address])).code === 0;
  try {
    assert.ok(await reaches("h2", lab.publicAddress("h1")));
    assert.ok(!await reaches("h2", lab.host("h1").address));
    assert.ok(!await reaches("h1", lab.publicAddress("h2")));

    const old = lab.publicAddress("h1");
    for (const machine of ["r1", "r2", "h1"]) await lab.changeAddress(machine);
    await lab.host("h1").crash();
    await lab.host("h1").boot();
    assert.equal(Lab.open("routers").host("h1").address, "192.168.101.200");
    assert.ok(await reaches("h1", lab.layout.gateway));
    assert.ok(await reaches("h2", lab.publicAddress("h1")));
    assert.ok(!await reaches("h2", old));
    await assert.rejects(lab.changeAddress("r1", lab.publicAddress("h2")), /name a free address/);
  } finally {
    await lab.down();
  }
});
