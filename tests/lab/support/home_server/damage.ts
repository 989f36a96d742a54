/** The ways to damage a file of the data directory, and the checks that a node has got over it. */
import { until } from "../../../support/until.ts";
import type { HomeHost } from "./home_host.ts";
import type { HomeServer } from "./home_server.ts";

export const DAMAGES: Readonly<Record<string, (path: string) => string>> = {
  "garbage": (path) => `n=$(stat -c %s ${path}); yes garbage | head -c $((n + 9)) >${path}`,
  "cut short": (path) => `truncate -s $(($(stat -c %s ${path}) / 2)) ${path}`,
  "empty": (path) => `: >${path}`,
};

export const filesOf = async (host: HomeHost): Promise<string[]> =>
  (await host.sh("find . -type f -printf '%P\\n'", { cwd: host.labHost.layout.dataDir }))
    .trim().split("\n").sort();

export const containersOf = (host: HomeHost): Promise<string> =>
  host.sh("docker inspect -f '{{.Id}} {{.State.StartedAt}}' $(docker ps -q) | sort");

export function checksOf(server: HomeServer) {
  const [{ lab }, h1] = [server, server.host("h1")];
  const stateOf = async ({ name }: HomeHost) =>
    (await lab.get<{ Swarm: { LocalNodeState: string; Error: string } }>(name, "/info")).Swarm;
  const started = async (host: HomeHost) => {
    await host.labHost.startAgent();
    const isSettled = async () =>
      /^(active|error|locked)$/.test((await stateOf(host)).LocalNodeState);
    await until("the node has started or failed", isSettled);
    return await stateOf(host);
  };
  /** A task that runs after the start shows that the node has applied its assignments. */
  const works = async (host: HomeHost) => {
    const create = `fleet service create -q --name probe --constraint node.hostname==${host.name}`;
    await h1.sh(`${create} -d --no-resolve-image --init busybox:latest sleep 100000`);
    await lab.converged("probe", 1);
    await h1.sh("fleet service rm probe");
    await until("the probe is gone", async () => (await lab.containers("probe")).length === 0);
  };
  return { started, works };
}
