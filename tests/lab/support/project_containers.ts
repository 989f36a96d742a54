/** A project's containers in a form that does not depend on who has created them, or where. */
import type { FleetLab } from "./fleet_lab.ts";

/** These differ by design, or are compared by their effect. */
const UNCOMPARED = new Set([
  ...["Hostname", "Labels", "Image", "AttachStdout", "AttachStderr", "StopTimeout"],
  ...["NetworkMode", "PortBindings", "ExposedPorts", "Dns", "Links", "RestartPolicy"],
  ...["Binds", "Mounts", "Volumes", "VolumesFrom", "Isolation", "MacAddress", "Tmpfs"],
]);

/** fleet limits logs that have no limit. */
function unlimited({ Type, Config }: { Type: string; Config: Record<string, string> }) {
  const { "max-size": size, "max-file": files, ...rest } = Config;
  return { Type, Config: size === "10m" && files === "5" ? rest : Config };
}

const UNORDERED = new Set(["Env", "Ulimits"]);

function settings(object: Record<string, unknown>) {
  return Object.fromEntries(
    Object.entries(object).filter(([key]) => !UNCOMPARED.has(key)).map(([key, value]) => [
      key,
      JSON.stringify(
        UNORDERED.has(key)
          ? (value as unknown[] ?? []).map((one) => JSON.stringify(one)).sort()
          : value,
      )
        .replaceAll(/[0-9a-f]{64}|CAP_|(?<=no-new-privileges)[:=]true/g, ""),
    ]).filter(([, text]) => !/^(null|false|0|""|\[\]|\{\})$/.test(text!)),
  );
}

async function* containersOf(lab: FleetLab, project: string) {
  const filter = `label=com.docker.compose.project=${project}`;
  for (const host of lab.lab.hosts) {
    const ids = (await host.docker(["ps", "-aq", "-f", filter])).stdout.match(/\w+/g);
    if (!ids) continue;
    const all = JSON.parse((await host.docker(["inspect", ...ids])).stdout);
    for (const { Id, Config, HostConfig, State, Mounts } of all) {
      const result = (await host.docker(["logs", Id])).stdout.match(/^RESULT.*/gm)?.at(-1);
      const health = State.Health?.Status;
      // A client can be faster than its server, and then tries again.
      const hasResult = /^RESULT (?!wget:|cat:)/.test(result ?? "") || !/RESULT/.test(Config.Cmd);
      yield {
        service: Config.Labels["com.docker.compose.service"] as string,
        state: `${State.Status} ${State.ExitCode}`,
        health,
        result,
        isSettled: hasResult && health !== "starting",
        mounts: Mounts.map(({ Destination, RW }: Record<string, unknown>) => `${Destination} ${RW}`)
          .concat(
            Object.entries(HostConfig.Tmpfs ?? {}).map(([path, options]) =>
              `${path} true${options}`
            ),
          ).sort(),
        settings: settings({
          ...Config,
          ...HostConfig,
          LogConfig: unlimited(HostConfig.LogConfig),
        }),
      };
    }
  }
}

/** By service. A second container of a service, as after a restart, has `+` after the name. */
export async function projectContainers(lab: FleetLab, project: string) {
  const all = await Array.fromAsync(containersOf(lab, project));
  return Object.fromEntries(
    [...Map.groupBy(all, ({ service }) => service)].flatMap(([service, containers]) =>
      containers.map((container, i) => [service + "+".repeat(i), container] as const)
    ),
  );
}
