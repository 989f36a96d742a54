import assert from "node:assert/strict";
import type { ApiClient } from "@/src/client/client.ts";
import { TAKEOVER_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { readTakeover } from "./takeover_record.ts";

function read(text: string) {
  const Spec = { Name: "takeover.1", Labels: { [TAKEOVER_LABEL]: "shop" }, Data: btoa(text) };
  return readTakeover({ get: () => Promise.resolve([{ Spec }]) } as unknown as ApiClient, "shop");
}

Deno.test("a record with the engine's own objects keeps all that goes back to the engine", async () => {
  const restart = { Name: "on-failure", MaximumRetryCount: 3 };
  const endpoint = { Aliases: ["db"], IPAMConfig: { IPv4Address: "172.20.0.5" } };
  const IPAM = { Driver: "default", Config: [{ Subnet: "172.20.0.0/16", Gateway: "172.20.0.1" }] };
  const { containers: [db], networks: [net], volumes } = await read(JSON.stringify({
    containers: [{
      ...{ id: "c", name: "shop-db-1", service: "shop_db", folder: "/srv", runs: true },
      ...{ image: { name: "db", id: "i" }, isOneOff: false, restart },
      mounts: [{ Type: "tmpfs", Source: "", Destination: "/tmp", Mode: "", RW: true }],
      networks: { net: { ...endpoint, Links: null, DriverOpts: null, MacAddress: "" } },
    }],
    networks: [{ Id: "n", Name: "net", IPAM: { ...IPAM, Options: null }, Containers: null }],
    volumes: { shop_db: { "/db": "abc" } },
  }));
  assert.deepEqual([db!.restart, db!.networks.net, net!.IPAM, volumes], [restart, endpoint, IPAM, {
    shop_db: { "/db": "abc" },
  }]);
});

Deno.test("a damaged record is refused with its name", async () => {
  for (const text of ["{", "null", '{"containers":[{}],"networks":[],"volumes":{}}']) {
    await assert.rejects(read(text), /takeover of shop is damaged .*takeover\.1/);
  }
});
