/** A real systemd inside a lab's host runs the engine and the agent, with Docker's socket unit. */
import { fromRoot } from "@/scripts/run.ts";
import { until } from "../../../support/until.ts";
import type { HomeHost } from "./home_host.ts";

const RUNTIME = "/run/user/0";
const HEAD = "[Unit]\nDefaultDependencies=no\n";
const TREES = "/sys/fs/cgroup /sys/fs/cgroup/unified /sys/fs/cgroup/systemd";

export class HostSystemd {
  readonly #host: HomeHost;
  readonly #units: string;

  constructor(host: HomeHost) {
    this.#host = host;
    this.#units = `${host.labHost.layout.folder}/units`;
  }

  get agentUnit(): string {
    return `${this.#units}/fleet.service`;
  }

  /** Stops the lab's own daemons, and writes units for them. Only the socket and fleet are enabled. */
  async install(): Promise<void> {
    const host = this.#host;
    const { folder, engineSocket } = host.labHost.layout;
    await host.labHost.stop("agent");
    await host.labHost.stop("dockerd");
    const { hosts: _, ...settings } = JSON.parse(await host.read(`${folder}/daemon.json`));
    await host.write(`${this.#units}/daemon.json`, JSON.stringify(settings));
    const dockerd = (await host.sh("command -v dockerd")).trim();
    const fleet = (await host.sh("command -v fleet")).trim();
    const installed = await host.must(["sh", fromRoot("install.sh"), "--print", "systemd"]);
    const units = {
      "default.target": `${HEAD}Wants=docker.socket fleet.service\n`,
      "docker.socket": `${HEAD}[Socket]\nListenStream=${engineSocket}\n`,
      "docker.service": `${HEAD}Requires=docker.socket\nAfter=docker.socket
[Service]\nType=notify\nKillMode=process
ExecStart=${dockerd} -H fd:// --config-file ${this.#units}/daemon.json\n`,
      "fleet.service": installed.replace("[Unit]\n", HEAD)
        .replace(/^(EnvironmentFile|ExecStartPre|\w+Directory\w*)=.*\n/gm, "")
        .replace(/^ExecStart=.*/m, `ExecStart=${fleet} agent`),
    };
    for (const [name, text] of Object.entries(units)) {
      await host.write(`${this.#units}/${name}`, text);
    }
  }

  /** Starts systemd in a cgroup below that of the host's containers, which ends with the lab. */
  async boot(): Promise<void> {
    const { cgroup } = this.#host.labHost.layout;
    await this.#host.sh(`mkdir -p /run/systemd/system ${RUNTIME}
      for tree in ${TREES}; do
        [ -e $tree/cgroup.procs ] || continue
        mkdir -p $tree/${cgroup}/systemd && echo $$ >$tree/${cgroup}/systemd/cgroup.procs
      done
      export XDG_RUNTIME_DIR=${RUNTIME} SYSTEMD_UNIT_PATH=${this.#units}
      export SYSTEMD_GENERATOR_PATH=/none SYSTEMD_ENVIRONMENT_GENERATOR_PATH=/none
      setsid -f /lib/systemd/systemd --user >/dev/null 2>&1`);
    await until("the agent is up", async () => await this.state("fleet") === "active");
  }

  ctl(args: string): Promise<string> {
    return this.#host.sh(`systemctl --user ${args}`, { env: { XDG_RUNTIME_DIR: RUNTIME } });
  }

  async state(unit: string): Promise<string> {
    return (await this.ctl(`show --value --property=ActiveState ${unit}`)).trim();
  }
}
