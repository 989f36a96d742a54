import type { Backend } from "./haproxy_config.ts";

/**
 * Without these options, HAProxy 2.6 keeps no idle connections to a server that was added at run
 * time.
 */
const POOL = "pool-max-conn -1 pool-purge-delay 5s";

/** Servers that fleet manages are named after task ids. Any others come from user configuration. */
const TASK_ID = /^[0-9a-z]{25}$/;

interface Running {
  readonly backend: string;
  readonly name: string;
  readonly isReady: boolean;
}

/**
 * Returns the commands that make a running HAProxy use exactly the tasks in `backends`. `shown` is
 * the output of `show servers state`. HAProxy refuses to delete a server that still has
 * connections. Such a server stays in maintenance mode, and the next call to this function returns
 * the `del server` command again.
 */
export function serverCommands(backends: readonly Backend[], shown: string): string[] {
  const running = new Map(
    runningServers(shown).map((server) => [`${server.backend}/${server.name}`, server]),
  );
  const commands: string[] = [];
  // These come last, because a request between two commands must find a server.
  const removals: string[] = [];
  for (const { name: backend, servers } of backends) {
    for (const { name, line, drains } of servers) {
      const key = `${backend}/${name}`;
      const now = running.get(key);
      running.delete(key);
      if (now) {
        // A draining server is put into HAProxy's maintenance mode. The server then finishes its
        // current requests, and its idle connections are closed at once.
        if (now.isReady && drains) removals.push(`set server ${key} state maint`);
        if (!now.isReady && !drains) commands.push(`set server ${key} state ready`);
      } else if (!drains) {
        commands.push(`add server ${key} ${line} ${POOL}`);
        commands.push(`enable server ${key}`);
      }
    }
  }
  for (const [key, { isReady }] of running) {
    if (isReady) removals.push(`set server ${key} state maint`);
    removals.push(`del server ${key}`);
  }
  return [...commands, ...removals];
}

/** The hash of the structure that HAProxy runs, from the output of `show info`. */
export const structureIn = (shown: string): string | undefined =>
  /^description: (\S+)$/im.exec(shown)?.[1];

/** Sums up the requests to the backends of each service, from the output of `show stat`. */
export function requestsByService(
  backends: readonly Backend[],
  shown: string,
): Readonly<Record<string, number>> {
  const serviceOf = new Map(backends.map(({ name, serviceId }) => [name, serviceId]));
  const [head = "", ...lines] = shown.split("\n");
  const fields = head.replace(/^# /, "").split(",");
  const found: Record<string, number> = {};
  for (const line of lines) {
    const values = line.split(",");
    const of = (field: string) => values[fields.indexOf(field)] ?? "";
    const service = of("svname") === "BACKEND" ? serviceOf.get(of("pxname")) : undefined;
    if (service !== undefined) found[service] = (found[service] ?? 0) + Number(of("stot"));
  }
  return found;
}

/**
 * Parses the output of `show servers state`, and returns the servers that fleet manages. The output
 * has a header line with the field names, then one line for each server.
 */
function runningServers(shown: string): Running[] {
  const lines = shown.split("\n").filter((line) => line !== "" && !/^\d+$/.test(line));
  const fields = (lines.shift() ?? "").replace(/^# /, "").split(" ");
  return lines.flatMap((line) => {
    const values = line.split(" ");
    const of = (field: string) => values[fields.indexOf(field)] ?? "";
    // `srv_admin_state` is a bit mask of reasons why the server is disabled; 0 means ready.
    const isReady = of("srv_admin_state") === "0";
    const name = of("srv_name");
    return TASK_ID.test(name) ? [{ backend: of("be_name"), name, isReady }] : [];
  });
}
