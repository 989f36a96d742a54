/**
 * Runs the scripts of compose_lines/ with the real Docker Compose on one host, and with
 * `fleet compose` on two. Each line must print the words after `#>` on standard output, and end with
 * the code after `#!`. Without these, it must print nothing and succeed.
 */
import assert from "node:assert/strict";
import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { capture, must } from "@/src/adapters/lab_hosts/process.ts";
import { issue, makeCa } from "@/src/adapters/rpc/test_support.ts";
import { until } from "../../support/until.ts";
import { BINARY, type FleetLab } from "../support/fleet_lab.ts";
import { loadPostgresImage } from "../support/postgres_image.ts";
import { withSharedCluster } from "../support/shared_cluster.ts";

const INPUTS = `${import.meta.dirname}/compose_lines`;
const SCRIPTS = ["shop", "site", "small"];

/** Runs a script in a copy of its folder, and returns a text for each line with a wrong result. */
async function run(root: string, script: string, side: string, variables: Record<string, string>) {
  const NAME = `${side}-${script}`;
  const cwd = `${root}/${NAME}`;
  await must(["cp", "-r", `${INPUTS}/${script}`, cwd]);
  const wrong: string[] = [];
  for (const line of (await Deno.readTextFile(`${INPUTS}/${script}.sh`)).split("\n")) {
    const [, command, out = "", code = "0"] = /^([^#]+?)(?: #> (.*?))?(?: #! (\d+))?$/.exec(line) ??
      [];
    if (command === undefined) {
      assert.match(line, /^(#.*)?$/);
      continue;
    }
    const result = await capture([
      "bash",
      "-o",
      "pipefail",
      "-c",
      `. ${INPUTS}/functions.sh; ${command}`,
    ], {
      ...{ cwd, timeoutMs: 120_000 },
      env: { ...variables, NAME, DOCKER_BUILDKIT: "0" },
    });
    const printed = result.stdout.replaceAll(NAME, "NAME").replaceAll(variables["PORT"]!, "PORT")
      .trim().split(/\s+/).join(" ");
    if (printed === out && result.code === Number(code)) continue;
    wrong.push(
      `${NAME}: ${line}\n  printed "${printed}", ended with ${result.code}\n${result.stderr}`,
    );
  }
  return wrong;
}

/** Serves the API on TCP, and returns the variables with which two people reach it. */
async function openToLaptops(lab: FleetLab, root: string): Promise<Record<string, string>> {
  const h1 = lab.host("h1");
  const { caPem, certPem, keyPem } = await issue(await makeCa(), {
    ...{ cn: "localhost", ou: "servers", ip: h1.address },
  });
  for (const [name, text] of Object.entries({ ca: caPem, cert: certPem, key: keyPem })) {
    await Deno.writeTextFile(`${root}/${name}.pem`, text, { mode: 0o600 });
  }
  const tokenOf = async (name: string, ...rights: string[]) => {
    await lab.fleet("h1", "user", "add", "--role", ...rights, name);
    return (await lab.fleet("h1", "user", "token", "create", name)).trim();
  };
  const ADMINISTRATOR = await tokenOf("ann", "administrator");
  const DEPLOYER = await tokenOf("dora", "deployer", "--stack", "fleet-small");
  await h1.stop("agent");
  await h1.startAgent([BINARY], [
    ...["--tcp-addr", `${h1.address}:2376`, "--tlscacert", `${root}/ca.pem`],
    ...["--tlscert", `${root}/cert.pem`, "--tlskey", `${root}/key.pem`],
  ]);
  await until(
    "both nodes are ready",
    async () => (await lab.try("h1", "node", "ls")).stdout.match(/Ready/g)?.length === 2,
  );
  return { REMOTE: `tcp://${h1.address}:2376`, FLEET_CERT_PATH: root, ADMINISTRATOR, DEPLOYER };
}

/** The registry runs until its host shuts down. */
async function startRegistry(lab: FleetLab, root: string): Promise<void> {
  const storage = { filesystem: { rootdirectory: `${root}/registry` } };
  const config = { version: 0.1, storage, http: { addr: "127.0.0.1:5001" } };
  await Deno.writeTextFile(`${root}/registry.yml`, JSON.stringify(config));
  const serve = 'exec docker-registry serve "$0/registry.yml" </dev/null >/dev/null 2>&1';
  await lab.host("h1").exec(["setsid", "-f", "/bin/sh", "-c", serve, root]);
}

Deno.test("command lines do the same with fleet compose as with Docker Compose", async () => {
  const root = await Deno.makeTempDir();
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(root, { recursive: true }) };
  await withSharedCluster({ hosts: 2, managers: 1 }, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    const [compose, laptops] = await Promise.all([
      fetchCompose(),
      openToLaptops(lab, root),
      loadPostgresImage([h1, h2]),
      startRegistry(lab, root),
    ]);
    const engine = { ...h1.env(), DOCKER_HOST: `unix://${h1.layout.engineSocket}` };
    const sides = {
      docker: { ...engine, COMPOSE: compose, PORT: "18081" },
      fleet: {
        ...{ ...engine, ...laptops, COMPOSE: `${BINARY} compose`, PORT: "18082" },
        DATA_PLACE: "node.hostname==h2",
      },
    };
    const wrong = await Promise.all(
      Object.entries(sides).flatMap(([side, variables]) =>
        SCRIPTS.map((script) => run(root, script, side, variables))
      ),
    );
    assert.equal(wrong.flat().length, 0, wrong.flat().join("\n"));
    const { stdout } = await capture(["sh", "-c", `echo row | ${BINARY} exec tool wc -c`], {
      ...{ cwd: `${root}/fleet-shop`, env: sides.fleet },
    });
    assert.equal(stdout, "4\n");
    const volumes = await Promise.all([h1, h2].map((host) => host.docker(["volume", "ls", "-q"])));
    assert.deepEqual(volumes.map(({ stdout }) => stdout.includes("fleet-shop_rows")), [
      false,
      true,
    ]);
  });
});
