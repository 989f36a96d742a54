/** A small Compose project: services with traits, and the files that it means. */
import { stringify } from "yaml";

/** `job` ends at once. The others are servers, which run until they are stopped. */
export const SERVICES = ["db", "job", "web", "side"] as const;
export type Service = typeof SERVICES[number];

export const EDITABLE = [".env", "app.env", "app.conf", "secret.txt", "Dockerfile"] as const;
export type Editable = typeof EDITABLE[number];

export interface Project {
  readonly services: Readonly<Partial<Record<Service, readonly Trait[]>>>;
  /** How often each file was edited. */
  readonly edits: Readonly<Partial<Record<Editable, number>>>;
}

export const NO_PROJECT: Project = { services: {}, edits: {} };

/** Each server has its own port, so an answer shows which one a name has reached. */
export const innerPort = (service: Service): number => 8000 + SERVICES.indexOf(service);
/** `ports` is the value of the variable PORTS: all digits but the last. */
export const outerPort = (service: Service, ports: string): string =>
  `${ports}${SERVICES.indexOf(service)}`;

type Keys = Record<string, unknown>;
const NAME = "${COMPOSE_PROJECT_NAME}";
const published = (service: Service) => `${outerPort(service, "${PORTS}")}:${innerPort(service)}`;

/** Keys that change only the container's fields, and that need no policy. */
const MANY_KEYS: Keys = {
  ...{ annotations: { a: "b" }, cap_add: ["NET_ADMIN", "sys_time"], cap_drop: ["MKNOD"] },
  ...{ cgroup: "private", cpu_shares: 512, cpus: 1, pids_limit: 500, oom_score_adj: 100 },
  ...{ mem_limit: "64m", mem_reservation: "32m", memswap_limit: "128m", shm_size: "32m" },
  ...{ dns_opt: ["attempts:2"], domainname: "home.test", expose: [90, "91/udp"] },
  ...{ extra_hosts: ["z:127.0.0.5", "gate:host-gateway", "a=::1"], group_add: [50, 7] },
  ...{ entrypoint: [], user: "0:50", working_dir: "/tmp", stdin_open: true, runtime: "runc" },
  ...{ ipc: "shareable", isolation: "default", stop_grace_period: "7s", stop_signal: "SIGUSR2" },
  logging: { driver: "local", options: { "max-size": "1m" } },
  security_opt: ["no-new-privileges:true", "apparmor:unconfined", "label:disable"],
  sysctls: { "net.core.somaxconn": 200 },
  tmpfs: ["/memory", "/programs:uid=1000,exec"],
  ulimits: { nofile: { soft: 500, hard: 600 }, core: 0 },
  volumes: ["/etc/passwd:/people:ro", { type: "tmpfs", target: "/small", tmpfs: { size: "1m" } }],
};

/** The keys that each trait adds to a service. Of two that conflict, the later one counts. */
const KEYS = {
  "variable": () => ({ environment: { COLOUR: "red" } }),
  "interpolated": () => ({ environment: { SIZE: "${SIZE:-none}" } }),
  "from-shell": () => ({ environment: { FROM_SHELL: null, UNSET: null } }),
  "env-file": () => ({ env_file: ["app.env"] }),
  "missing-env-file": () => ({ env_file: ["missing.env"] }),
  "label": () => ({ labels: { colour: "red" } }),
  "volume": (service) => ({ volumes: [`${service}-data:/volume`] }),
  "anonymous-volume": () => ({ volumes: ["/anonymous"] }),
  "shared-volume": () => ({ volumes: ["shared:/shared"] }),
  "folder": (service) => ({ volumes: [`./${service}-data:/folder`] }),
  "shared-folder": () => ({ volumes: ["./media:/media"] }),
  "tmpfs": () => ({ tmpfs: ["/memory"] }),
  "config-file": () => ({ volumes: ["./app.conf:/etc/app.conf:ro"] }),
  "secret": () => ({ secrets: ["password"] }),
  "local-port": (service) => ({ ports: [`127.0.0.1:${published(service)}`] }),
  "port": (service) => ({ ports: [published(service)] }),
  "alias": (service) => ({ networks: { default: { aliases: [`${service}-alias`] } } }),
  "back-network": () => ({ networks: { back: {} } }),
  "container-name": (service) => ({ container_name: `${NAME}-${service}-box` }),
  "hostname": (service) => ({ hostname: `${service}-host` }),
  "network-of-db": () => ({ network_mode: "service:db" }),
  // Each check costs processor time, so they are frequent only until the first success.
  "healthy": () => ({ healthcheck: { test: "true", start_period: "30s", start_interval: "1s" } }),
  "unhealthy": () => ({
    healthcheck: { test: "false", start_period: "0s", interval: "1s", retries: 2 },
  }),
  "on-failure": () => ({ restart: "on-failure" }),
  "always": () => ({ restart: "always" }),
  "unless-stopped": () => ({ restart: "unless-stopped" }),
  "init": () => ({ init: true }),
  "slow-stop": () => ({ stop_signal: "SIGWINCH" }),
  "profile": () => ({ profiles: ["extra"] }),
  "replicas": () => ({ scale: 2 }),
  "hook": () => ({ post_start: [{ command: ["touch", "/tmp/hooked"] }] }),
  "failing-hook": () => ({ post_start: [{ command: ["false"] }] }),
  "failing": () => ({ command: ["false"] }),
  "needs-db": () => ({ depends_on: { db: { condition: "service_started" } } }),
  "restarts-with-db": () => ({
    depends_on: { db: { condition: "service_started", restart: true } },
  }),
  "needs-healthy-db": () => ({ depends_on: { db: { condition: "service_healthy" } } }),
  "needs-job": () => ({ depends_on: { job: { condition: "service_completed_successfully" } } }),
  "newer-tag": () => ({ image: "${REGISTRY}/app:2" }),
  "moving-tag": () => ({ image: `\${REGISTRY}/app:${NAME}` }),
  "unknown-tag": () => ({ image: "${REGISTRY}/app:typo" }),
  "own-image": () => ({ image: `${NAME}-own` }),
  "build": () => ({ image: undefined, build: "." }),
  "named-build": () => ({ image: `${NAME}-shared`, build: "." }),
  "comments-as-env-file": () => ({ image: "busybox:latest", env_file: ".env" }),
  "pull-always": () => ({ pull_policy: "always" }),
  "stops-with-7": (service) => ({ command: ["sh", "-c", serve(service, 7)] }),
  "many-keys": () => MANY_KEYS,
  "link-to-db": () => ({ links: ["db:database"] }),
} satisfies Record<string, (service: Service) => Keys>;

export type Trait = keyof typeof KEYS;
export const TRAITS = Object.keys(KEYS) as Trait[];
/** Only written scripts have these. */
const WRITTEN: readonly Trait[] = [
  ...["many-keys", "link-to-db", "named-build", "comments-as-env-file"] as const,
  ...["pull-always", "stops-with-7"] as const,
];
export const GENERATED_TRAITS: readonly Trait[] = TRAITS.filter((trait) =>
  !WRITTEN.includes(trait)
);

/** SIGUSR1 is a crash, and SIGUSR2 an end without an error. */
const serve = (service: Service, code = 0): string =>
  `trap "exit ${code}" TERM USR2; trap "exit 1" USR1; httpd -p ${innerPort(service)} -h /etc; ` +
  `echo started; while :; do sleep 9999 & wait; done`;

const isMap = (value: unknown): value is Keys =>
  typeof value === "object" && value !== null && !Array.isArray(value);

function serviceKeys(project: Project, service: Service): Keys {
  const keys: Keys = {
    image: "${REGISTRY}/app:1",
    command: service === "job" ? ["true"] : ["sh", "-c", serve(service)],
  };
  for (const trait of activeTraits(project, service)) {
    for (const [key, value] of Object.entries(KEYS[trait](service))) {
      const old = keys[key];
      keys[key] = key === "volumes" && old
        ? [old, value].flat()
        : isMap(old) && isMap(value)
        ? { ...old, ...value }
        : value;
    }
  }
  return keys;
}

/** A member of another service's network cannot have these. */
const OWN_NETWORK: readonly Trait[] = ["port", "local-port", "alias", "back-network", "hostname"];

/** The traits that take effect. One that names a missing service does not, so any service can go. */
export function activeTraits({ services }: Project, service: Service): Trait[] {
  const lacks = (trait: Trait) =>
    SERVICES.some((other) => trait.endsWith(`-${other}`) && !services[other]);
  const traits = TRAITS.filter((trait) => services[service]?.includes(trait) && !lacks(trait));
  return traits.includes("network-of-db")
    ? traits.filter((trait) => !OWN_NETWORK.includes(trait))
    : traits;
}

export const servicesOf = ({ services }: Project): Service[] =>
  SERVICES.filter((service) => services[service]);

export function composeFile(project: Project): string {
  const services = servicesOf(project);
  const having = (trait: Trait) =>
    services.filter((service) => activeTraits(project, service).includes(trait));
  const volumes = [
    ...having("volume").map((service) => `${service}-data`),
    ...having("shared-volume").map(() => "shared"),
  ];
  return stringify({
    services: Object.fromEntries(services.map((name) => [name, serviceKeys(project, name)])),
    ...volumes.length > 0 && { volumes: Object.fromEntries(volumes.map((name) => [name, {}])) },
    ...having("back-network").length > 0 && { networks: { back: {} } },
    ...having("secret").length > 0 && { secrets: { password: { file: "secret.txt" } } },
  }, { lineWidth: 0, aliasDuplicateObjects: false });
}

/** The texts of the project's files, by name. */
export function filesOf(project: Project): Record<string, string> {
  const version = (file: Editable) => project.edits[file] ?? 0;
  const hasComments = Object.values(project.services).flat().includes("comments-as-env-file");
  return {
    "compose.yaml": composeFile(project),
    ".env": `${hasComments ? "# " : ""}SIZE=${version(".env")}\n`,
    "app.env": `FROM_FILE="version ${version("app.env")}" # with a comment\n`,
    "app.conf": `version ${version("app.conf")}\n`,
    "secret.txt": `version ${version("secret.txt")}\n`,
    "Dockerfile": `FROM busybox:latest\nENV BUILT=${version("Dockerfile")}\n`,
  };
}
