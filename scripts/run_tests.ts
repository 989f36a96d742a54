/**
 * Runs all tests: the steps of `deno task ok`, the simulations, the demo, tests of the kernel's
 * configuration in emulated machines, and tests on real Docker Engines.
 */
import { Lab } from "../src/adapters/lab_hosts/lab.ts";
import { stateFolder } from "../src/adapters/lab_hosts/layout.ts";
import { setup } from "./setup.ts";
import { close, OK_STEPS, runSteps } from "./steps.ts";
import type { Step } from "./steps.ts";

/**
 * State folders for the labs that the tests create, one per parallel lane. They keep test labs
 * apart from the user's own, so that this script can remove all test labs at the end.
 */
const LABS = [1, 2].map((lane) => `${stateFolder()}-test-${Deno.pid}-${lane}`);
/** The name of a step to leave out, because it has been run separately. */
const WITHOUT = Deno.env.get("FLEET_TEST_WITHOUT");
const TEST = ["test", "-A", "--quiet", "--no-check", "--unstable-http", "--unstable-net"];
const STEPS: readonly Step[] = [
  ...OK_STEPS,
  {
    name: "simulation of consensus under faults",
    args: ["run", "-A", "--no-check", "tests/sim/main.ts", "--seeds", "500", "--jobs", "2"],
    deadlineSeconds: 240,
    tests: true,
  },
  {
    name: "simulation of the control plane under faults",
    args: ["run", "-A", "--no-check", "tests/sim/control/main.ts", "--seeds", "200", "--jobs", "2"],
    deadlineSeconds: 600,
    tests: true,
  },
  {
    name: "compile",
    args: ["run", "-A", "scripts/compile.ts"],
    deadlineSeconds: 240,
    live: true,
  },
  {
    name: "demo",
    args: ["run", "-A", "scripts/demo.ts"],
    deadlineSeconds: 300,
  },
  {
    name: "the mesh and encryption on Debian's kernel, in emulated machines",
    args: [...TEST, "tests/vm/mesh_kernel_test.ts"],
    deadlineSeconds: 600,
    tests: true,
    secondChance: true,
  },
  {
    name: "the same between agents and engines, in emulated machines",
    args: [...TEST, "tests/vm/engines_test.ts"],
    deadlineSeconds: 1_200,
    tests: true,
    secondChance: true,
    live: true,
  },
  ...["tests/lab", "tests/browser"].map((folder) => ({
    name: `${folder}, on real engines`,
    args: [...TEST, folder],
    deadlineSeconds: 3_600,
    fileDeadlineSeconds: 600,
    tests: true,
    secondChance: true,
    live: true,
    // Run one lane of tests per lab state folder, in parallel. There are only two lanes, because a
    // third would saturate a machine with two CPUs and make some tests time out.
    lanes: LABS.map((folder) => ({ FLEET_LAB_DIR: folder })),
  })),
];

await setup("tests", "machines");
const totals = await runSteps(STEPS.filter(({ name }) => name !== WITHOUT), {
  FLEET_LAB_DIR: LABS[0]!,
});
for (const folder of LABS) {
  Deno.env.set("FLEET_LAB_DIR", folder);
  for (const name of Lab.list()) {
    console.log(`lab ${name} was left by a test that was cut short: removing it`);
    await Lab.remove(name);
  }
}
close(totals);
