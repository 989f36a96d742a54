import { capture, must } from "../../../src/adapters/lab_hosts/process.ts";
import type { EngineApi } from "../../../src/adapters/docker/engine.ts";
import { Haproxy } from "../../../src/features/domains/adapters/haproxy.ts";
import { PROXY_CONFIG, PROXY_FOLDER, PROXY_SOCKETS } from "../../../src/model/proxy_folder.ts";
import type { WebSite } from "../../../src/model/session.ts";
import { until } from "../../support/until.ts";

const START = `mount -t tmpfs tmpfs /run; mkdir ${PROXY_FOLDER}; mount --bind "$0" ${PROXY_FOLDER}
ip link set lo up
exec haproxy -q -W -db -S ${PROXY_FOLDER}/${PROXY_SOCKETS.master} -f ${PROXY_CONFIG}`;

/** The agent's adapter with this machine's HAProxy. Name spaces take the place of a container. */
export async function realProxy() {
  const root = await Deno.makeTempDir();
  let child: Deno.ChildProcess | undefined;
  const inside = (...argv: string[]) => ["nsenter", "-t", `${child!.pid}`, "-n", "-m", ...argv];
  let last = { code: 0, stderr: "" };
  const engine: EngineApi = {
    socket: `${root}/unused`,
    version: () => Promise.resolve("1.44"),
    request: async (_method, path, options) => {
      const { Cmd } = (options?.body ?? {}) as { Cmd?: string[] };
      if (Cmd) last = await capture(inside(...Cmd));
      if (path.endsWith("/start")) return new Response(last.stderr);
      return Response.json({ Id: "e", ExitCode: last.code });
    },
  };
  const adapter = new Haproxy({ engine, folderOf: (id) => `${root}/${id}`, hasIPv6: () => false });
  const apply = (taskId: string, sites: readonly WebSite[]) => {
    const state = { web: { proxy: "p", sites }, certificates: new Map(), servers: new Map() };
    return adapter.apply({ taskId, containerId: taskId }, state, new AbortController().signal);
  };
  return {
    apply,
    /** Replaces the running task. */
    async start(taskId: string, sites: readonly WebSite[]) {
      await child?.[Symbol.asyncDispose]();
      await apply(taskId, sites);
      const args = ["--net", "--mount", "sh", "-ec", START, `${root}/${taskId}`];
      child = new Deno.Command("unshare", { args, stderr: "null" }).spawn();
      const socket = `${root}/${taskId}/${PROXY_SOCKETS.worker}`;
      await until("HAProxy listens", () => Deno.stat(socket).then(() => true, () => false));
    },
    status: (host: string) =>
      must(inside(
        ...["curl", "-sS", "--noproxy", "*", "--retry", "1", "--retry-connrefused"],
        ...["-H", `Host: ${host}`, "-o", "/dev/null", "-w", "%{http_code}", "127.0.0.1"],
      )),
    async [Symbol.asyncDispose]() {
      await child?.[Symbol.asyncDispose]();
      await Deno.remove(root, { recursive: true });
    },
  };
}
