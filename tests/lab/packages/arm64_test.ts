/** Tests the release's arm64 build under emulation, in a mixed cluster with the x86-64 build. */
import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { emulatedArm64 } from "../support/emulated_arm64.ts";

/** Timeout under emulation, where just starting an agent can take minutes on a busy machine. */
const EMULATED_MS = 300_000;

Deno.test("the arm64 build starts, joins a cluster and runs a task", async () => {
  await using arm64 = await emulatedArm64();
  const { stdout, stderr } = await capture([arm64.binary, "version"], {
    env: arm64.env,
    timeoutMs: EMULATED_MS,
  });
  assert.match(stdout, /^fleet version .*, self-extracting, Deno /, stderr);
  await withFleetLab("arm64", 2, async (lab) => {
    const [h1, h2] = lab.lab.hosts;
    await h2!.stop("agent");
    await h2!.startAgent([arm64.binary], [], arm64.env, undefined, EMULATED_MS);
    await lab.fleet("h1", "init", "--advertise-addr", h1!.address);
    const token = (await lab.fleet("h1", "join-token", "-q", "worker")).trim();
    await lab.fleet("h2", "join", "--token", token, `${h1!.address}:2377`);
    const create = ["service", "create", "--detach", "--name", "web"];
    const where = ["--constraint", "node.hostname==h2", "--stop-grace-period", "1s"];
    await lab.fleet("h1", ...create, ...where, "busybox:latest", "sleep", "100000");
    await lab.converged("web", 1, EMULATED_MS);
    assert.deepEqual((await lab.containers("web")).map(({ host }) => host), ["h2"]);
  });
});
