import assert from "node:assert/strict";
import type { VirtualMachine } from "./virtual_machine.ts";
import { api, CLIENT, IMAGE, PATIENCE_MS, type Step } from "./vm_cluster.ts";
import type { VmLab } from "./vm_lab.ts";

const patient = { timeoutMs: PATIENCE_MS };
const BYTES = 300_000;
const SERVE =
  `/busybox sh -c '/busybox head -c ${BYTES} /dev/zero >/file; exec /busybox httpd -f -p 80 -h /'`;

/** Tests the kernel's WireGuard below IPVS. Afterwards, WireGuard is off again. */
export function wireguardStep(step: Step, lab: VmLab): Promise<void> {
  const [vm1, vm2] = lab.machines as [VirtualMachine, VirtualMachine];
  return step(
    "IPVS reaches a task on the other machine through the kernel's WireGuard",
    async () => {
      await vm1.must("fleet network wireguard on", patient);
      await vm1.must(
        `${CLIENT} service create --detach --no-resolve-image --name tunnelled -p 8300:80 --stop-signal KILL --constraint node.hostname==vm2 ${IMAGE} ${SERVE}`,
        patient,
      );
      await vm2.until(
        `[ "$(curl -sm 20 http://${vm1.address}:8300/file | wc -c)" = ${BYTES} ]`,
        PATIENCE_MS,
      );
      assert.match(await vm1.must(api("/fleet/self/wireguard")), /"Driver":"kernel".*"Path":"lan"/);
      // The kernel adds up these counters only every two seconds.
      await vm1.until("ipvsadm -Ln --stats | grep -E ':80 +[1-9]'", PATIENCE_MS);
      const [, received] = (await vm1.must("wg show fl-wg transfer")).split("\t");
      assert.ok(Number(received) > BYTES, `${received} bytes came through the tunnel`);

      await vm1.must(`${CLIENT} service rm tunnelled`, patient);
      await vm1.must(`${api("/fleet/wireguard")} -X DELETE`, patient);
      for (const machine of [vm1, vm2]) {
        await machine.until(
          `! ip link show fl-wg && [ -z "$(ipvsadm -Sn; docker ps -q)" ]`,
          PATIENCE_MS,
        );
      }
    },
  );
}
