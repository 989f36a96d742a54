import { SECOND_NS } from "../../base/duration.ts";
import { containerServers } from "../../model/containers/container_servers.ts";
import type { Mount } from "../../model/containers/container_spec.ts";
import { devicesOf, grantedAccess, isPrivileged } from "../../model/access/host_access.ts";
import type { Task } from "../../model/tasks/task.ts";
import { type ContainerNetworks, endpointSettings } from "./container_networks.ts";
import { exposedPorts, grantedSettings, hostSettings } from "./setting_request.ts";
import { containerLabels } from "./labels.ts";
import {
  expand,
  expandHostname,
  expandVariable,
  type TemplateNode,
} from "../../model/tasks/task_template.ts";
import { portAddresses } from "../../model/ports/port_addresses.ts";
import { enginePorts } from "../../model/ports/publishing.ts";
import { traefikNetworkLabel } from "../../model/ports/mesh_attachment.ts";
import { isAttached, terminalSize } from "../../model/services/one_off.ts";
import { secretFilesLabel } from "./container_text.ts";

/** A file or folder on the host, such as a secret's file, mounted at `target`. */
export interface MountedFile {
  readonly source: string;
  readonly target: string;
  /** Asks the engine for an SELinux label that lets the container read the file. */
  readonly relabel?: boolean;
  /** Whether that label lets all containers read the file. */
  readonly sharesLabel?: boolean;
  /** Set if `source` is a project's own file: the path of the task's copy. */
  readonly copy?: string;
  /** Whether the container may write to `target`; read-only by default. */
  readonly isWritable?: boolean;
  /** Replaces the spec's mount at `target`, and receives what the host mounts over `source`. */
  readonly isSocket?: boolean;
}

type Json = Record<string, unknown>;

/**
 * Builds the body of `POST /containers/create` for a task, as Swarm's agent does. Also applies the
 * settings from the labels `fleet.devices` and `fleet.privileged`. If the parameter `several` is
 * true, the body lists all of the task's networks. Otherwise it lists only the first network.
 */
export function containerRequest(
  task: Task,
  node: TemplateNode,
  files: readonly MountedFile[],
  networks: ContainerNetworks,
  several = false,
): Json {
  const spec = task.Spec.ContainerSpec ?? {};
  // Engines before version 25 accept only one network in this request. With those engines, the
  // other networks are connected separately before the container starts.
  const endpoints = several ? networks.endpoints : networks.endpoints.slice(0, 1);
  const isPlain = endpoints.every(({ address, driverOptions, settings }) =>
    address === undefined && driverOptions === undefined && settings === undefined
  );
  const text = (value: string) => expand(value, task, node);
  const settings = grantedSettings(task);
  const hasCommand = (spec.Command?.length ?? 0) > 0;
  return compact({
    Image: spec.Image,
    Labels: { ...containerLabels(task), ...traefikNetworkLabel(task), ...secretFilesLabel(files) },
    Entrypoint: hasCommand ? spec.Command : settings.empty_entrypoint ? [] : undefined,
    Cmd: spec.Args?.length ? spec.Args : undefined,
    Hostname: spec.Hostname === undefined ? undefined : expandHostname(spec.Hostname, task, node),
    Domainname: settings.domainname,
    Env: [
      ...(spec.Env ?? []).map((entry) => expandVariable(entry, task, node)),
      ...genericResources(task),
    ],
    WorkingDir: spec.Dir,
    User: spec.User,
    Tty: spec.TTY,
    ...(task.Plain && { AttachStdout: true, AttachStderr: true }),
    OpenStdin: spec.OpenStdin,
    StdinOnce: isAttached(spec) ? spec.OpenStdin : undefined,
    StopSignal: spec.StopSignal,
    Healthcheck: spec.Healthcheck,
    // Applies when a user runs `docker stop`, and when the engine itself shuts down.
    StopTimeout: spec.StopGracePeriod === undefined
      ? undefined
      : Math.ceil(spec.StopGracePeriod / SECOND_NS),
    ExposedPorts: Object.fromEntries(
      [...hostPorts(task).map(({ key }) => key), ...exposedPorts(settings)].map((key) => [key, {}]),
    ),
    HostConfig: hostConfig(task, text, files, networks),
    NetworkingConfig: endpoints.length < 2 && isPlain ? undefined : {
      EndpointsConfig: Object.fromEntries(
        endpoints.map((endpoint) => [endpoint.network, endpointSettings(endpoint)]),
      ),
    },
  });
}

function hostConfig(
  task: Task,
  text: (value: string) => string,
  files: readonly MountedFile[],
  networks: ContainerNetworks,
): Json {
  const spec = task.Spec.ContainerSpec ?? {};
  const limits = task.Spec.Resources?.Limits;
  const swap = task.Spec.Resources?.SwapBytes;
  // The output of an attached command is for its client alone, and all viewers read logs.
  const log = isAttached(spec)
    ? { Name: "none", Options: {} }
    : task.Spec.LogDriver ?? task.LogDriver;
  // Compose's key `tmpfs` makes no entry of `Mounts`, which backup tools and `volumes_from` read.
  const tmpfs = task.Plain ? spec.Mounts?.filter(isBareTmpfs) ?? [] : [];
  const labelled = files.filter(({ relabel }) => relabel);
  return compact({
    NetworkMode: networks.mode,
    ConsoleSize: terminalSize(spec),
    Mounts: [
      ...(spec.Mounts ?? []).filter(({ Target }) =>
        !files.some((file) => file.isSocket && file.target === Target)
      ).filter((mount) => !tmpfs.includes(mount)).map((mount) => mountRequest(mount, text)),
      ...files.filter(({ relabel }) => !relabel).map((
        { source, target, isWritable, isSocket },
      ) => ({
        Type: "bind",
        Source: source,
        Target: target,
        ReadOnly: !isWritable,
        ...(isSocket ? { BindOptions: { Propagation: "rslave" } } : {}),
      })),
    ],
    // `Binds` is the only way to request an SELinux label for a bind mount.
    Binds: labelled.length > 0
      ? labelled.map(({ source, target, isWritable, sharesLabel }) =>
        `${source}:${target}:${isWritable ? "rw" : "ro"},${sharesLabel ? "z" : "Z"}`
      )
      : undefined,
    PortBindings: portBindings(task),
    ExtraHosts: (spec.Hosts ?? []).flatMap((line) => {
      const [ip, ...names] = line.trim().split(/\s+/);
      return names.map((name) => `${name}:${ip}`);
    }),
    Dns: networks.dns.length > 0
      ? containerServers(networks.dns, spec.DNSConfig?.Nameservers)
      : spec.DNSConfig?.Nameservers,
    DnsSearch: spec.DNSConfig?.Search,
    DnsOptions: spec.DNSConfig?.Options,
    GroupAdd: spec.Groups,
    Privileged: isPrivileged(grantedAccess(spec)) || undefined,
    Devices: devicesOf(grantedAccess(spec)).map(({ host, container, permissions }) => ({
      PathOnHost: host,
      PathInContainer: container,
      CgroupPermissions: permissions,
    })),
    CapAdd: spec.CapabilityAdd,
    CapDrop: spec.CapabilityDrop,
    Sysctls: spec.Sysctls,
    Ulimits: spec.Ulimits,
    Init: spec.Init,
    ReadonlyRootfs: spec.ReadOnly,
    OomScoreAdj: spec.OomScoreAdj,
    NanoCpus: limits?.NanoCPUs,
    Memory: limits?.MemoryBytes,
    MemorySwap: swap === undefined ? undefined : swap < 0 ? -1 : (limits?.MemoryBytes ?? 0) + swap,
    MemorySwappiness: task.Spec.Resources?.MemorySwappiness,
    // In a service's spec, 0 means "no limit". That is the engine's default, so omit the field.
    PidsLimit: limits?.Pids || undefined,
    ...compact(hostSettings(task, tmpfs.map(({ Target = "" }) => text(Target)))),
    // Without a driver name, the options go to the engine's default driver.
    LogConfig: log && { Type: log.Name ?? "", Config: log.Options ?? {} },
    // The cluster replaces ended tasks with new ones; the engine must not restart them as well.
    RestartPolicy: { Name: "no" },
  });
}

const isBareTmpfs = ({ Type, ReadOnly, TmpfsOptions }: Mount): boolean =>
  Type === "tmpfs" && !ReadOnly && !TmpfsOptions;

function mountRequest(mount: Mount, text: (value: string) => string): Json {
  return compact({
    Type: mount.Type ?? "bind",
    Source: mount.Source === undefined ? undefined : text(mount.Source),
    Target: mount.Target === undefined ? undefined : text(mount.Target),
    ReadOnly: mount.ReadOnly,
    Consistency: mount.Consistency,
    BindOptions: mount.BindOptions,
    VolumeOptions: mount.VolumeOptions && compact({
      NoCopy: mount.VolumeOptions.NoCopy,
      Labels: expandValues(mount.VolumeOptions.Labels, text),
      DriverConfig: mount.VolumeOptions.DriverConfig && compact({
        Name: mount.VolumeOptions.DriverConfig.Name,
        Options: expandValues(mount.VolumeOptions.DriverConfig.Options, text),
      }),
      Subpath: mount.VolumeOptions.Subpath,
    }),
    ImageOptions: mount.ImageOptions,
    TmpfsOptions: mount.TmpfsOptions,
  });
}

function expandValues(
  values: Readonly<Record<string, string>> | undefined,
  text: (value: string) => string,
): Record<string, string> | undefined {
  return values &&
    Object.fromEntries(Object.entries(values).map(([key, value]) => [key, text(value)]));
}

/** Ports that the engine publishes on this host. */
function hostPorts(task: Task): { key: string; published: string; addresses: string[] }[] {
  const addressesOf = portAddresses({
    TaskTemplate: task.Spec,
    EndpointSpec: task.EndpointSpec ?? {},
  });
  return enginePorts(task)
    .map((port) => ({
      key: `${port.TargetPort}/${port.Protocol ?? "tcp"}`,
      published: port.PublishedPort ? String(port.PublishedPort) : "",
      addresses: addressesOf(port) ?? [""],
    }));
}

function portBindings(task: Task): Record<string, { HostPort: string }[]> {
  const bindings: Record<string, { HostPort: string }[]> = {};
  for (const { key, published, addresses } of hostPorts(task)) {
    for (const HostIp of addresses) {
      (bindings[key] ??= []).push({ HostPort: published, ...(HostIp ? { HostIp } : {}) });
    }
  }
  return bindings;
}

/**
 * Returns environment variables for the generic resources that the scheduler assigned to the task,
 * such as `DOCKER_RESOURCE_GPU=0,1`.
 */
function genericResources(task: Task): string[] {
  const byKind = new Map<string, string[]>();
  for (const resource of task.GenericResources ?? []) {
    const kind = resource.NamedResourceSpec?.Kind ?? resource.DiscreteResourceSpec?.Kind ?? "";
    const value = resource.NamedResourceSpec?.Value ??
      String(resource.DiscreteResourceSpec?.Value ?? "");
    byKind.set(kind, [...(byKind.get(kind) ?? []), value]);
  }
  return [...byKind].map(([kind, values]) =>
    `DOCKER_RESOURCE_${kind.toUpperCase()}=${values.join(",")}`
  );
}

/** Drops undefined fields, so that the engine's defaults apply. */
function compact(value: Json): Json {
  return Object.fromEntries(Object.entries(value).filter(([, field]) => field !== undefined));
}
