/** A deployment asks before it undoes a secret's update, and takes no other's name. */
import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { issue, makeCa } from "@/src/adapters/rpc/test_support.ts";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { Terminal } from "../support/terminal.ts";

const SERVER = {
  image: "busybox:latest",
  command: ["sh", "-c", "echo hello >/index.html; exec httpd -f -p 8000 -h /"],
  stop_grace_period: "0s",
};

/** Writes a project's compose file, and returns the flags that name it. */
async function writeProject(lab: FleetLab, name: string, file: object): Promise<string[]> {
  const folder = `${lab.host("h1").layout.folder}/${name}`;
  await Deno.mkdir(folder, { recursive: true });
  await Deno.writeTextFile(`${folder}/compose.yaml`, JSON.stringify(file));
  return ["-f", `${folder}/compose.yaml`];
}

async function checkSecret(lab: FleetLab): Promise<void> {
  const key = `${lab.host("h1").layout.folder}/key.txt`;
  await Deno.writeTextFile(key, "leaked");
  const project = await writeProject(lab, "vault", {
    services: { web: { ...SERVER, secrets: ["key"] } },
    secrets: { key: { file: key } },
  });
  await lab.fleet("h1", "up", "-d", ...project);
  const update = await lab.tryWith("h1", ["secret", "update", "vault_key", "-"], "fresh");
  assert.equal(update.code, 0, update.stderr);
  await lab.fleet("h1", "up", "-d", "--yes", ...project);
  await Deno.writeTextFile(key, "other");
  for (const [answer, data] of [["n", "fresh"], ["y", "other"]]) {
    const terminal = new Terminal(`${BINARY} up -d ${project.join(" ")}`, lab.host("h1").env());
    await terminal.says(/has changed its data[^]*\[y\/N\]/);
    await terminal.type(`${answer}\n`);
    await terminal.end();
    assert.equal(await lab.fleet("h1", "exec", "vault_web", "cat", "/run/secrets/key"), data);
  }
}

/** Lets the agent listen on TCP. Returns the variables with which the deployer of `shop` gets there. */
async function deployerOfShop(lab: FleetLab): Promise<Record<string, string>> {
  const host = lab.host("h1");
  const folder = `${host.layout.folder}/tls`;
  const ca = await makeCa();
  const { certPem, keyPem } = await issue(ca, { cn: "agent", ou: "users", ip: host.address });
  await Deno.mkdir(folder);
  await Deno.writeTextFile(`${folder}/ca.pem`, ca.pem);
  await Deno.writeTextFile(`${folder}/agent.pem`, certPem);
  await Deno.writeTextFile(`${folder}/agent.key`, keyPem, { mode: 0o600 });
  await host.stop("agent");
  await host.startAgent([BINARY], [
    ...["--tcp-addr", `${host.address}:2376`, "--tlscacert", `${folder}/ca.pem`],
    ...["--tlscert", `${folder}/agent.pem`, "--tlskey", `${folder}/agent.key`],
  ]);
  await lab.form();
  await lab.fleet("h1", "user", "add", "-q", "--role", "deployer", "--stack", "shop", "sam");
  return {
    FLEET_HOST: `tcp://${host.address}:2376`,
    FLEET_CERT_PATH: folder,
    FLEET_TOKEN: (await lab.fleet("h1", "user", "token", "create", "sam")).trim(),
  };
}

async function checkNames(lab: FleetLab, env: Record<string, string>): Promise<void> {
  const other = await writeProject(lab, "shop-eu", { services: { db: SERVER } });
  const deploy = async (key: string): Promise<string> => {
    const project = await writeProject(lab, "shop", { services: { [key]: SERVER } });
    const { code, stderr } = await capture([BINARY, "up", "-d", ...project], { env });
    return `${code} ${stderr}`;
  };
  const refusal = /^1 [^]*shop_eu-db may not have the name \S+, which belongs to \(hidden\)/;
  await lab.fleet("h1", "up", "-d", ...other);
  assert.match(await deploy("eu-db"), refusal);
  await lab.fleet("h1", "down", ...other);
  assert.match(await deploy("eu-db"), refusal);
  assert.match(await deploy("europe-db"), /^0 /);
}

Deno.test("a deployment takes away no secret and no name", async (t) => {
  await withFleetLab("deployments", 1, async (lab) => {
    const deployer = await deployerOfShop(lab);
    await t.step("a terminal asks before the undo of secret update", () => checkSecret(lab));
    await t.step("a deployer gets no other stack's name by a key", () => checkNames(lab, deployer));
  });
});
