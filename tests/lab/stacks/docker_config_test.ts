/** Gives the real Docker Compose and fleet the same `config.json`, and compares the effects. */
import assert from "node:assert/strict";
import { dirname } from "node:path";
import { fetchCompose } from "@/scripts/fetch_compose.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { BINARY, type FleetLab, withFleetLab } from "../support/fleet_lab.ts";
import { LabRegistry, PASSWORD, REGISTRY_SETTINGS, USER } from "../support/registry.ts";
import { Terminal } from "../support/terminal.ts";

const COMPOSE = [await fetchCompose()];
const FLEET = [BINARY, "compose"];
const SLEEPER = { command: ["sleep", "600"], stop_grace_period: "0s" };

/** A folder on the lab's first host, with a service `web` and settings for Docker's client. */
class Project {
  readonly folder: string;
  readonly env: Record<string, string>;

  constructor(lab: FleetLab, name: string) {
    const host = lab.host("h1");
    this.folder = `${host.layout.folder}/${name}`;
    this.env = {
      ...host.env(),
      DOCKER_HOST: `unix://${host.layout.engineSocket}`,
      DOCKER_CONFIG: `${this.folder}/docker`,
    };
  }

  async write(web: object, settings: object): Promise<void> {
    const config = { ...settings, cliPluginsExtraDirs: [dirname(COMPOSE[0]!)] };
    const services = { web: { ...SLEEPER, ...web } };
    await Deno.mkdir(`${this.folder}/docker`, { recursive: true });
    await Deno.writeTextFile(`${this.folder}/docker/config.json`, JSON.stringify(config));
    await Deno.writeTextFile(`${this.folder}/compose.yaml`, JSON.stringify({ services }));
  }

  async run(argv: readonly string[], variables: Record<string, string> = {}): Promise<string> {
    const options = { cwd: this.folder, env: { ...this.env, ...variables }, timeoutMs: 180_000 };
    const { code, stdout, stderr } = await capture(argv, options);
    assert.equal(code, 0, `${argv.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }
}

/** Proxies are no part of a layer's cache key, so each side has an argument of its own. */
const DOCKERFILE = `FROM busybox:latest
ARG SIDE
RUN env | grep -i _proxy | sort | tee /built
`;
const SHOW = ["-T", "web", "sh", "-c", "env | grep -i _proxy | sort; echo built; cat /built"];
/** Nothing connects to it. */
const PROXY = "http://ann:sesame@127.0.0.1:9";

async function compareProxies(lab: FleetLab): Promise<void> {
  const project = new Project(lab, "proxied");
  const proxies = {
    default: { httpProxy: "http://127.0.0.1:1", ftpProxy: "http://127.0.0.1:2" },
    [project.env.DOCKER_HOST!]: { httpProxy: PROXY, httpsProxy: PROXY, noProxy: "localhost" },
  };
  const build = { context: ".", args: ["SIDE"] };
  await project.write({ build, environment: ["HTTPS_PROXY=own", "no_proxy"] }, { proxies });
  await Deno.writeTextFile(`${project.folder}/Dockerfile`, DOCKERFILE);
  const shownBy = (program: readonly string[]): Promise<string> =>
    project.run([...program, "exec", ...SHOW]);

  await project.run([...COMPOSE, "up", "-d", "--build"], { SIDE: "compose" });
  const expected = await shownBy(COMPOSE);
  assert.match(expected, /http_proxy=http:..ann[^]*built[^]*http_proxy=http:..ann/);

  await project.run([...FLEET, "up", "-d", "-y"], { DOCKER_CONFIG: `${project.folder}/none` });
  assert.equal(await shownBy(FLEET), expected, "after a takeover by a person without config.json");

  await project.run([...FLEET, "up", "-d", "--build", "--force-recreate"], { SIDE: "fleet" });
  assert.equal(await shownBy(FLEET), expected, "after a new build");
  assert.equal(await project.run([...FLEET, "run", "--rm", ...SHOW]), expected);
  const record = "/fleet/stacks/proxied/versions/latest/record";
  const { Output } = await lab.get<{ Output: string }>("h1", record);
  assert.match(Output, /http_proxy=/);
  assert.doesNotMatch(Output, /sesame/);

  await project.run([BINARY, "eject", "--yes"]);
  assert.equal(await shownBy(COMPOSE), expected, "after an eject");
}

async function compareLogins(lab: FleetLab): Promise<void> {
  const registry = await LabRegistry.start(lab.host("h1"));
  const project = new Project(lab, "private");
  const keys = [`http://${registry.address}`, `https://${registry.address}/v2/`];
  for (const [i, key] of keys.entries()) {
    const image = `${registry.address}/app:${i}`;
    await registry.push(`app:${i}`, key);
    await project.write({ image }, { auths: { [key]: { auth: btoa(`${USER}:${PASSWORD}`) } } });
    await project.run(["docker", "rmi", image]);
    await project.run([...COMPOSE, "pull"]);
    await project.run(["docker", "rmi", image]);
    await project.run([...FLEET, "up", "-d"]);
    assert.equal(await project.run([...FLEET, "exec", "-T", "web", "echo", "in"]), "in\n");
  }
}

const CTRL_P = "\x10";
const READ_KEY = ["web", "sh", "-c", "stty raw -echo; echo ready; timeout 20 head -c1 | od -tx1"];

async function compareOtherKeys(lab: FleetLab): Promise<void> {
  const project = new Project(lab, "keys");
  const settings = { detachKeys: "ctrl-x,x", statsFormat: "{{.PIDs}}" };
  await project.write({ image: "busybox:latest" }, settings);
  for (const program of [COMPOSE, FLEET]) {
    await project.run([...program, "up", "-d"]);
    assert.match(await project.run([...program, "stats", "--no-stream"]), /^\d+\n$/);
    for (const verb of [["exec"], ["run", "--rm"]]) {
      const line = [...program, ...verb, ...READ_KEY].map(shellWord).join(" ");
      const terminal = new Terminal(`cd ${shellWord(project.folder)} && ${line}`, project.env);
      await terminal.says(/ready/);
      await terminal.type(CTRL_P);
      await terminal.end();
      assert.match(terminal.text, /0000000 10/, line);
    }
    await project.run([...program, "down"]);
  }
}

Deno.test("Docker's config.json means the same to fleet and to Docker Compose", async (t) => {
  await withFleetLab("settings", 1, async (lab) => {
    await lab.form();
    await t.step("containers and builds get the proxies", () => compareProxies(lab));
    await t.step("a login counts under a URL of its registry", () => compareLogins(lab));
    await t.step(
      "the format of stats and the keys for detaching count",
      () => compareOtherKeys(lab),
    );
  }, { engineSettings: REGISTRY_SETTINGS });
});
