/**
 * Deploys each input with the real Docker Compose and with `fleet up` on two hosts, and compares
 * the containers' settings and the last line of each that begins with RESULT. FLEET_COMPOSE_INPUTS
 * names a folder with other inputs.
 */
import assert from "node:assert/strict";
import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import { BINARY } from "../support/fleet_lab.ts";
import { withSharedCluster } from "../support/shared_cluster.ts";
import { projectContainers } from "../support/project_containers.ts";

const INPUTS = Deno.env.get("FLEET_COMPOSE_INPUTS") ?? `${import.meta.dirname}/testdata`;
const names = [...Deno.readDirSync(INPUTS)].flatMap(({ name }) =>
  /^(.*)\.yaml$/.exec(name)?.[1] ?? []
).sort();

Deno.test("a compose file means the same to fleet up and to Docker Compose", async (t) => {
  const root = await Deno.makeTempDir();
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(root, { recursive: true }) };
  await withSharedCluster({ hosts: 2, managers: 1 }, async (lab) => {
    await lab.fleet("h1", "policy", "set", "--devices", "--privileged");
    const h1 = lab.host("h1");
    const env = { ...h1.env(), DOCKER_HOST: `unix://${h1.layout.engineSocket}` };
    for (const name of names) {
      await t.step(name, async () => {
        const cwd = `${root}/${name}`;
        const project = ["-p", name, "-f", `${name}.yaml`];
        const must = async (...argv: string[]) => {
          const { code, stdout, stderr } = await capture(argv, { cwd, env, timeoutMs: 180_000 });
          assert.equal(code, 0, stdout + stderr);
        };
        const compose = async (...args: string[]) =>
          await must(await fetchCompose(), ...project, ...args);
        const look = () => projectContainers(lab, name);

        await capture(["cp", "-r", INPUTS, cwd]);
        await compose("up", "-d");
        let expected = await look();
        await until(
          "Compose's results",
          async () => {
            expected = await look();
            return Object.values(expected).every(({ isSettled }) => isSettled);
          },
          60_000,
          500,
        );
        assert.notDeepEqual(expected, {});
        await compose("down", "-v", "-t", "0");

        await Deno.remove(cwd, { recursive: true });
        await capture(["cp", "-r", INPUTS, cwd]);
        await using _down = { [Symbol.asyncDispose]: () => must(BINARY, "down", ...project) };
        await must(BINARY, "up", "-d", ...project);
        // Compose must not take the tasks for its own containers.
        await compose("stop", "-t", "0");
        let actual = await look();
        await until(
          "fleet's results",
          async () => {
            actual = await look();
            return Object.entries(expected).every(([service, { result, health }]) =>
              actual[service]?.result === result && actual[service]?.health === health
            );
          },
          60_000,
          500,
        ).finally(() => assert.deepEqual(actual, expected));

        const text = await Deno.readTextFile(`${cwd}/${name}.yaml`);
        for (const [, container] of text.matchAll(/container_name: ([\w-]+)/g)) {
          assert.equal(await lab.docker("h1", "exec", container!, "echo", "in"), "in\n");
        }
      });
    }
  });
});
