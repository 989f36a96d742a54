import assert from "node:assert/strict";
import type { VirtualMachine } from "./virtual_machine.ts";
import { CLIENT, IMAGE, PATIENCE_MS, type Step } from "./vm_cluster.ts";
import type { VmLab } from "./vm_lab.ts";

const patient = { timeoutMs: PATIENCE_MS };
const SERVE = `/busybox sh -c '/busybox mkdir /cgi-bin; echo "#!/bin/sh
echo; echo \\$REMOTE_ADDR" >/cgi-bin/who; /busybox chmod +x /cgi-bin/who; exec /busybox httpd -f -p 0.0.0.0:80'`;

/** A plain container on the second machine, whose clients IPVS passes on from the first. */
export function plainStep(step: Step, { machines, network }: VmLab): Promise<void> {
  const [vm1, vm2] = machines as [VirtualMachine, VirtualMachine];
  const who = ({ address }: VirtualMachine) => `curl -sfm 20 http://${address}:8400/cgi-bin/who`;
  return step(
    "IPVS leaves a plain container's port to the engine, until it is scaled",
    async () => {
      await vm1.must(
        `${CLIENT} network create -d overlay shop_default
       ${CLIENT} service create -d --no-resolve-image --name shop_web --network shop_default \
         -l io.fleet.rules=compose -l com.docker.stack.namespace=shop -p 8400:80 \
         --stop-signal KILL --constraint node.hostname==vm2 ${IMAGE} ${SERVE}`,
        patient,
      );
      await vm1.until(who(vm1), PATIENCE_MS);
      assert.match(await vm2.must("docker ps", patient), /8400->80.* shop-web-1/);
      assert.equal((await network.must(who(vm2))).trim(), network.gateway);
      assert.match(await network.must(who(vm1)), /^10\.232\.0\.\d+$/m);

      await vm1.must(`${CLIENT} service scale -d shop_web=2`, patient);
      await vm2.until(`! docker ps | grep 8400- && [ $(docker ps -q | wc -l) = 2 ]`, PATIENCE_MS);
      for (const machine of machines) await vm1.until(who(machine), PATIENCE_MS);

      await vm1.must(`${CLIENT} service rm shop_web`, patient);
      await vm1.until(`${CLIENT} network rm shop_default`, PATIENCE_MS);
      for (const one of machines) {
        await one.until(
          `[ -z "$(ipvsadm -Sn; docker ps -q)" ]`,
          PATIENCE_MS,
        );
      }
    },
  );
}
