/** `firewall_steps.ts` with real agents, beside a plain container. */
import assert from "node:assert/strict";
import { FRIEND, loading, OWNER_RULES, visit } from "../../support/owner_rules.ts";
import { until } from "../../support/until.ts";
import { firewallSteps } from "./firewall_steps.ts";
import { api, CLIENT, IMAGE, PATIENCE_MS, type Step } from "./vm_cluster.ts";
import type { VmLab } from "./vm_lab.ts";

const [MESH, HOST, PLAIN] = [8091, 8092, 8099];
const SERVER =
  `--mount type=bind,src=/srv,dst=/srv,ro --stop-signal KILL ${IMAGE} /busybox httpd -f -h /srv`;
const patient = { timeoutMs: PATIENCE_MS };

export async function ownerSteps(step: Step, lab: VmLab): Promise<void> {
  const vm1 = lab.machines[0]!;
  const audits = async (): Promise<number> =>
    JSON.parse(await vm1.must(api("/fleet/self/health"), patient)).Networks.Audits;
  const audit = async (): Promise<void> => {
    // The first may have begun before the change.
    const wanted = await audits() + 2;
    await until("an audit", async () => await audits() >= wanted, PATIENCE_MS, 2_000);
  };
  await vm1.must(
    `mkdir /srv/cgi-bin; printf '#!/bin/sh\\necho; echo $REMOTE_ADDR' >/srv/cgi-bin/who
     chmod +x /srv/cgi-bin/who; docker run -d --name plain -p ${PLAIN}:80 ${SERVER}
     ${CLIENT} service create -d --no-resolve-image --name guarded --constraint node.hostname==vm1 \
       -p ${MESH}:80 -p published=${HOST},target=80,mode=host ${SERVER}`,
    patient,
  );
  await firewallSteps(step, lab, { ports: [MESH, HOST, PLAIN], audit });

  await step("ipvs: a host port shows its client", async () => {
    assert.equal(
      await lab.network.must(visit(FRIEND, `${vm1.address}:${HOST}`, 60)),
      `${FRIEND}\n`,
    );
  });

  await step("ipvs: the doctor names a rule that neither INPUT nor OUTPUT can apply", async () => {
    const rule = "INPUT -i eth9 -j DROP";
    await vm1.must(`iptables -A ${rule}; ${loading(OWNER_RULES.interfaceAndTarget)}`);
    const { stdout } = await vm1.run("fleet doctor", patient);
    assert.match(stdout, /vm1: the firewall rule .*--dport 80 .*IPVS.*: 8091\/tcp \(guarded\)\n/);
    await vm1.must(
      `iptables -D ${rule}; docker rm -f plain; ${CLIENT} service rm guarded; ${loading([])}`,
      patient,
    );
    await vm1.until("! iptables -S | grep 'PUT .*DOCKER-USER'", PATIENCE_MS);
  });
}
