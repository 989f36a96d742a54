/**
 * Tests the IPVS routing mesh and encrypted networks. Uses two virtual machines, each with Debian's
 * kernel, an engine and the compiled executable.
 */
import { encryptedSteps } from "./support/encrypted_steps.ts";
import { ipvsSteps } from "./support/ipvs_steps.ts";
import { ownerSteps } from "./support/owner_steps.ts";
import { plainStep } from "./support/plain_step.ts";
import { dependentSteps, withVmCluster } from "./support/vm_cluster.ts";
import { wireguardStep } from "./support/wireguard_step.ts";

Deno.test("published ports by IPVS and encrypted networks work between agents on real kernels", async (t) => {
  const step = dependentSteps(t);
  await withVmCluster(async (lab) => {
    await wireguardStep(step, lab);
    await plainStep(step, lab);
    await ownerSteps(step, lab);
    await ipvsSteps(step, lab);
    await encryptedSteps(step, lab);
  });
});
