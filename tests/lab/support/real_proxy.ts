import { capture, must } from "@/src/adapters/lab_hosts/process.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { Haproxy } from "@/src/features/domains/adapters/haproxy.ts";
import { PROXY_CONFIG, PROXY_FOLDER, PROXY_SOCKETS } from "@/src/model/domains/proxy_folder.ts";
import type { WebServer } from "@/src/features/domains/core/state.ts";
import type { WebAssignment, WebSite } from "@/src/model/calls/session.ts";
import { until } from "../../support/until.ts";

const START = `mount -t tmpfs tmpfs /run; mkdir ${PROXY_FOLDER}; mount --bind "$0" ${PROXY_FOLDER}
ip link set lo up
exec haproxy -q -W -db -S ${PROXY_FOLDER}/${PROXY_SOCKETS.master} -f ${PROXY_CONFIG}`;

const IN_TWO_HALVES = `exec 3<>/dev/tcp/127.0.0.1/80; printf 'GET / HTTP/1.0\r\n' >&3; exec 2>&-
cat; printf 'Host: %s\r\n\r\n' "$0" >&3; cat <&3`;

interface More extends Partial<WebAssignment> {
  readonly tasks?: readonly WebServer[];
}

/** The agent's adapter with this machine's HAProxy. Name spaces take the place of a container. */
export async function realProxy() {
  const root = await Deno.makeTempDir();
  let child: Deno.ChildProcess | undefined;
  const inside = (...argv: string[]) => ["nsenter", "-t", `${child!.pid}`, "-n", "-m", ...argv];
  let last = { code: 0, stderr: "" };
  let duringCheck = () => Promise.resolve();
  const engine: EngineApi = {
    socket: `${root}/unused`,
    version: () => Promise.resolve("1.44"),
    request: async (_method, path, options) => {
      const { Cmd } = (options?.body ?? {}) as { Cmd?: string[] };
      if (Cmd) await duringCheck();
      if (Cmd) last = await capture(inside(...Cmd));
      if (path.endsWith("/start")) return new Response(last.stderr);
      return Response.json({ Id: "e", ExitCode: last.code });
    },
  };
  const adapter = new Haproxy({ engine, folderOf: (id) => `${root}/${id}`, hasIPv6: () => false });
  const apply = (taskId: string, sites: readonly WebSite[], { tasks = [], ...web }: More = {}) => {
    const servers = new Map(sites.map(({ serviceId }) => [serviceId, tasks]));
    const state = { web: { proxy: "p", sites, ...web }, certificates: new Map(), servers };
    return adapter.apply({ taskId, containerId: taskId }, state, new AbortController().signal);
  };
  const curl = (host: string, ...flags: string[]) =>
    must(inside("curl", "-sS", "--noproxy", "*", "-H", `Host: ${host}`, ...flags, "127.0.0.1"));
  return {
    apply,
    adapter,
    /** Makes each later check of a configuration wait for `work`. */
    duringCheck: (work: () => Promise<void>) => void (duringCheck = work),
    /** Replaces the running task. */
    async start(taskId: string, sites: readonly WebSite[], more?: More) {
      await child?.[Symbol.asyncDispose]();
      await apply(taskId, sites, more);
      const args = ["--net", "--mount", "sh", "-ec", START, `${root}/${taskId}`];
      child = new Deno.Command("unshare", { args, stderr: "null" }).spawn();
      const socket = `${root}/${taskId}/${PROXY_SOCKETS.worker}`;
      await until("HAProxy listens", () => Deno.stat(socket).then(() => true, () => false));
    },
    curl,
    /** Sends half a request. The returned function sends the rest and gives the answer. */
    async begin(host: string) {
      const [program, ...args] = inside("bash", "-ec", IN_TWO_HALVES, host);
      const client = new Deno.Command(program!, {
        args,
        stdin: "piped",
        stdout: "piped",
        stderr: "piped",
      }).spawn();
      await new Response(client.stderr).text();
      return async () => {
        await client.stdin.close();
        const answer = await new Response(client.stdout).text();
        await client.status;
        return answer;
      };
    },
    status: (host: string) =>
      curl(host, "--retry", "1", "--retry-connrefused", "-o", "/dev/null", "-w", "%{http_code}"),
    async [Symbol.asyncDispose]() {
      await child?.[Symbol.asyncDispose]();
      await Deno.remove(root, { recursive: true });
    },
  };
}
