import { composeCluster, logAnswer } from "@/tests/support/compose_cluster.ts";
import { assertGolden } from "../testing/golden.ts";

const FILES = {
  "compose.yaml": `name: shop
services:
  db: {image: "postgres:16", volumes: ["rows:/data"], healthcheck: {test: "true"}, container_name: base}
  web: {image: nginx, command: serve, depends_on: [db], ports: ["127.0.0.1:8080:80", "53-55:53-55/udp"]}
  migrate: {image: done}
  tool: {build: ., profiles: [tools], volumes: ["notes:/n"]}
volumes: {rows: {}, notes: {}}
`,
};

const ENGINE: Readonly<Record<string, unknown>> = {
  pause: {},
  unpause: {},
  top: { Titles: ["UID", "PID", "CMD"], Processes: [["root", "7", "serve"]] },
  stats: {
    cpu_stats: { cpu_usage: { total_usage: 30 }, system_cpu_usage: 200, online_cpus: 2 },
    precpu_stats: { cpu_usage: { total_usage: 20 }, system_cpu_usage: 100 },
    memory_stats: { usage: 3072, limit: 8192, stats: { inactive_file: 1024 } },
    pids_stats: { current: 3 },
  },
};

const PLAIN = {
  Projects: [{
    ...{ Name: "wiki", Node: "h2", Status: "running(2)", Runs: true },
    ...{ ConfigFiles: ["/srv/wiki/compose.yaml"], Command: "cd /srv/wiki && fleet up" },
  }],
  Silent: [],
};

const LINES = `version
--version
config --services
config --profiles
config --images web
config --format json web
config db
build web
pull
start
up -d --scale web=2
ps
ps -a --format json migrate
ps --filter status=exited --services
ps wbe
ls
ls --format json --filter name=^s
port web 80
port web 81
images db
top web
stats --no-stream db
logs db
logs -t --no-log-prefix --tail 1 db
exec migrate true
exec --index 3 web true
run wbe true
run -P -p 81:80 web
run -v data web
cp a b
kill -s HUP web
restart web
up -d -t 60
stop
ps -a
start web
rm
rm -f
down --rmi some
--dry-run down
watch
up -d --exit-code-from web
down
up -d --no-start db
create web
scale web=2
pause web
unpause web
volumes
push web
attach migrate
commit migrate
export migrate
events wbe
wait wbe`.split("\n");

Deno.test("the output of fleet compose matches the golden file", async () => {
  await using cluster = composeCluster({
    engine: (path) => ENGINE[path.split("/").at(-1)!],
    answer: ({ path }) =>
      path === "/fleet/compose-projects"
        ? PLAIN
        : path.endsWith("/logs")
        ? logAnswer([["old", 1, "bye\n"], ["new", 2, "a long "], ["new", 2, "line\n"], [
          "new",
          3,
          "ready\n",
        ]])
        : undefined,
  });
  let text = "";
  for (const line of LINES) {
    const { code, out, err } = await cluster.fleet(`compose ${line}`, { files: FILES });
    const said = err.replace(/^image .* could not be resolved.*\n/gm, "");
    text += `$ fleet compose ${line}\n${out}${said && `[stderr] ${said}`}`;
    text += code === 0 ? "\n" : `[exit ${code}]\n\n`;
  }
  assertGolden("output.txt", text, "compose");
});
