/** The deployments of a clone, whose compose file is the original's. No task runs here. */
import assert from "node:assert/strict";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { addressOfClone } from "@/src/core/stack/seal/own_address.ts";
import { planOf } from "@/src/features/backups/schedules/core/stack_schedules.ts";
import { findCauses } from "@/src/features/notifications/core/causes.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { exposureOn } from "@/src/model/ports/exposure.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { type CloneMark, isSealedNetwork } from "@/src/model/stacks/clone.ts";
import { type Files, World } from "./world.ts";

const OWN = "/var/lib/fleet-stacks/trial";
const LOGIN = "ann:$2y$05$abcdefghijklmnopqrstuuJ8pGZ0Yl3yO9mXkq1u0m5eQeF3bW7Ka";
const TRIAL = { at: "trial" };

const SHOP: Files = {
  "compose.yaml": `services:
  db:
    image: postgres:17
    container_name: database
    ports: ["5432:5432"]
    networks: {back: {ipv4_address: 172.30.0.5}}
    logging: {driver: syslog}
    volumes:
      - rows:/rows
      - fixed:/fixed
      - outer:/outer
      - bound:/bound
      - share:/share
      - /srv/files:/files
      - /srv/state.json:/state.json
      - /unnamed
      - /etc/localtime:/etc/localtime
      - /run/postgresql:/run/postgresql:ro
  web:
    image: app:1
    networks: [back, proxy]
    environment: {VIRTUAL_HOST: shop.example.com, MODE: live}
    labels: {caddy: shop.example.com, com.centurylinklabs.watchtower.enable: "true"}
    deploy: {labels: {fleet.domain: "www.example.com,to=shop.example.com shop.example.com:8000"}}
    secrets: [key]
    volumes: ["/srv/films:/films:ro,Z", "/srv/files/a:/a:ro", "music:/music:ro", "old:/old:ro"]
  helper: {image: app:1, volumes_from: [db], network_mode: bridge}
  mails:
    image: app:1
    deploy: {mode: replicated-job, labels: {fleet.schedule: "0 3 * * *"}}
networks:
  back: {ipam: {config: [{subnet: 172.30.0.0/24}]}}
  proxy: {external: true}
secrets: {key: {name: the-key, file: ./key}}
volumes:
  rows:
  fixed: {name: pgdata}
  outer: {external: true}
  music: {external: true}
  bound: {driver_opts: {type: none, o: bind, device: /srv/bound}}
  share: {driver_opts: {type: nfs, o: addr=192.0.2.9, device: ":/rw"}}
  old: {driver_opts: {type: nfs, o: addr=192.0.2.9, device: ":/ro"}}
`,
  key: "live",
};

/** The app `shop`, and the stack `trial` that is marked as its clone and has the same files. */
async function cloned(files: Files, mark: Partial<CloneMark> = {}): Promise<World> {
  const world = new World();
  world.volumes.push("outer", "music");
  await world.fleet("policy set --privileged --devices");
  await world.ask("POST", "/networks/create", { Name: "proxy", Driver: "overlay" });
  world.write(files);
  world.write(files, "trial");
  await world.fleet("up -d");
  const Clone = { Of: "shop", At: "2026-01-01T00:00:00Z", Copied: [], ...mark };
  world.change((tx) => tx.create("stack", { ID: "trial", Rules: "compose", Data: [], Clone }));
  return world;
}

const specOf = ({ store }: World, key: string) => store.byName("service", `trial_${key}`)!.Spec;
const containerOf = (world: World, key: string) => specOf(world, key).TaskTemplate!.ContainerSpec!;

/** Each mount as `TARGET: SOURCE`, with what could lead past the source. */
const sources = (spec: ServiceSpec) =>
  Object.fromEntries(
    mountsOf(spec).map(({ Target, Source, ReadOnly, VolumeOptions }) => [
      Target,
      [Source, ReadOnly && "ro", VolumeOptions?.DriverConfig?.Options?.["device"]]
        .filter(Boolean).join(" "),
    ]),
  );

const ofOriginal = ({ store }: World) =>
  (["service", "network", "secret"] as const).flatMap((table) =>
    [...store.all(table)].filter(({ Spec }) => !Spec.Name!.startsWith("trial"))
  );

Deno.test("a clone writes only to data of its own, and reads what the app only reads", async () => {
  await using world = await cloned(SHOP);
  await world.fleet("up -d", TRIAL);
  const ofDatabase = {
    "/rows": "trial_rows",
    "/fixed": "trial_from-pgdata",
    "/outer": "trial_from-outer",
    "/bound": `${OWN}/_root/srv/bound`,
    "/share": "trial_share",
    "/files": `${OWN}/_root/srv/files`,
    "/state.json": `${OWN}/_root/srv/state.json`,
    "/unnamed": "trial_db.unnamed",
    "/var/lib/pg": "trial_db.var.lib.pg",
    "/etc/localtime": "/etc/localtime ro",
    "/run/postgresql": `${OWN}/_root/run/postgresql ro`,
  };
  assert.deepEqual(sources(specOf(world, "db")), ofDatabase);
  assert.deepEqual(sources(specOf(world, "helper")), ofDatabase);
  assert.deepEqual(sources(specOf(world, "web")), {
    "/films": "/srv/films ro",
    "/a": `${OWN}/_root/srv/files/a ro`,
    "/music": "music ro",
    "/old": "trial_old.read-only ro :/ro",
  });
  assert.equal(containerOf(world, "web").Labels!["io.fleet.relabel"], undefined);
});

Deno.test("a clone has sealed networks, and nothing that collides or attracts", async () => {
  await using world = await cloned(SHOP);
  const before = ofOriginal(world);
  world.write({ key: "test" }, "trial");
  assert.match(await world.fleet("up -d", TRIAL), /runs no schedule: .*fleet compose run mails/);
  assert.deepEqual(ofOriginal(world), before);

  const networksOf = (key: string) =>
    specOf(world, key).TaskTemplate!.Networks!.map(({ Target }) =>
      world.store.get("network", Target!)!.Spec
    );
  const networks = ["web", "helper"].flatMap(networksOf);
  const names = ["trial_back", "trial_from-proxy", "trial_from-bridge"];
  assert.deepEqual(networks.map(({ Name }) => Name), names);
  assert(networks.every(isSealedNetwork));

  const db = specOf(world, "db");
  const [{ Aliases, DriverOpts } = {}] = db.TaskTemplate!.Networks!;
  assert.deepEqual([Aliases, DriverOpts], [["database", "db", "shop_db", "shop-db-1"], undefined]);
  assert.deepEqual([db.EndpointSpec?.Ports, db.TaskTemplate!.LogDriver], [undefined, undefined]);
  assert.equal(containerOf(world, "db").Labels!["io.fleet.container-name"], undefined);
  const { Labels = {}, Env, Secrets } = containerOf(world, "web");
  assert.equal(Labels["caddy"], undefined);
  assert.equal(Labels["com.centurylinklabs.watchtower.enable"], "false");
  assert.deepEqual([Env, Secrets![0]!.SecretName], [["MODE=live"], "trial_from-the-key"]);
  assert.equal(world.store.byName("secret", "trial_from-the-key")!.Spec.Data, btoa("test"));
  assert.deepEqual(specOf(world, "mails").Mode, { Replicated: { Replicas: 0 } });
  assert.equal(addressOfClone(world.store, "trial"), "https://trial.lan");

  const sealed = world.services();
  await world.fleet("up -d", TRIAL);
  assert.deepEqual(world.services(), sealed);
});

const app = (settings: string, rest = ""): Files => ({
  "compose.yaml": `services:\n  web:\n    image: app:1\n    ${settings}\n${rest}`,
});

Deno.test("a clone's address has the original's login, also one that no file names", async () => {
  const labels = "fleet.domain: 'shop.example.com,allow=203.0.113.7,allow=192.168.1.0/24'";
  const logins = `fleet.domain.logins: '${LOGIN.replaceAll("$", "$$$$")}'`;
  await using world = await cloned(app(`deploy: {labels: {${labels}, ${logins}}}`));
  world.write(app(`deploy: {labels: {${labels}}}`), "trial");
  await world.fleet("up -d", TRIAL);
  assert.deepEqual(world.store.byName("service", "trial_web")!.Domains, [
    { Host: "trial.lan", Port: 80, Allow: ["192.168.1.0/24"], Logins: [LOGIN] },
  ]);
});

Deno.test("a clone's address is not a port that its original keeps to its own machine", async () => {
  await using world = await cloned(app('ports: ["127.0.0.1:81:81", "8080:8080"]'));
  await world.fleet("up -d", TRIAL);
  assert.match(addressOfClone(world.store, "trial")!, /^http:\/\/10\.0\.0\.1:/);
});

Deno.test("a clone of an app with only ports gets free ones, closed to the internet", async () => {
  await using world = await cloned(app('ports: ["80:8080", "10.0.0.1:9000:9000"]'));
  await world.fleet("up -d", TRIAL);
  const web = world.store.byName("service", "trial_web")!;
  assert.deepEqual(web.Endpoint!.Ports!.map((port) => port.PublishedPort), [30000, 30001]);
  assert.equal(containerOf(world, "web").Labels!["fleet.ports"], "127.0.0.1::9000/tcp");
  assert.equal(addressOfClone(world.store, "trial"), "http://10.0.0.1:30000");
  assert.equal(exposureOn(world.store, web, world.store.get("node", "node1")!), "closed");
  assert.equal(world.store.byName("service", "fleet-proxy"), undefined);
});

Deno.test("a service that could leave the seal is refused by name, or left out", async () => {
  await using world = await cloned(app("user: '1'"), { Without: ["agent"] });
  const refusals = {
    "volumes: ['/var/run/docker.sock:/s:ro']": "mounts the engine's socket",
    "volumes: ['/:/host:ro']": "mounts the host's /",
    "devices: [/dev/fuse]": "uses the device /dev/fuse",
    "privileged: true": "is privileged",
    "cap_add: [NET_ADMIN, SYS_ADMIN]": "has the capability SYS_ADMIN",
    "network_mode: host": "uses the host's network",
    "pid: host": "has pid: host",
    "volumes_from: ['container:other']": "has volumes_from: container:other",
  };
  for (const [setting, why] of Object.entries(refusals)) {
    world.write(app(setting), "trial");
    const text = await world.refused("up", TRIAL);
    assert(text.includes(`service web ${why}, so the clone trial`), text);
  }
  world.write(app("depends_on: [agent]", "  agent: {image: app:1, privileged: true}"), "trial");
  await world.fleet("up -d", TRIAL);
  assert.equal(world.store.byName("service", "trial_agent"), undefined);
  assert.equal(specOf(world, "web").Labels!["io.fleet.depends-on"], undefined);
});

Deno.test("edits, rollbacks, one-off containers and the original's folder stay sealed", async () => {
  const files = (image: string): Files => ({
    "compose.yaml": `services: {web: {image: "${image}", volumes: [./data:/data, "v:/v"]}}
volumes: {v: {name: pgdata}}`,
  });
  await using world = await cloned(files("app:1"));
  const isOwn = ({ Source = "" }: Mount) =>
    /^(trial_|\/var\/lib\/fleet-stacks\/trial\/)/.test(Source);
  const checkSealed = (spec = specOf(world, "web")) => assert(mountsOf(spec).every(isOwn));
  await world.fleet("up -p trial");
  checkSealed();
  const first = sources(specOf(world, "web"));
  await world.ask("POST", "/fleet/stacks/trial/deploy", { File: files("app:2")["compose.yaml"] });
  assert.match(containerOf(world, "web").Image!, /^app:2/);
  assert.deepEqual(sources(specOf(world, "web")), first);
  await world.fleet("stack rollback --yes trial");
  assert.match(containerOf(world, "web").Image!, /^app:1/);
  assert.deepEqual(sources(specOf(world, "web")), first);
  // This world's socket refuses to upgrade a connection, so the command ends there.
  const { text } = await world.run("compose run -v /srv/live:/live -p 80:80 web true", TRIAL);
  assert.match(text, /HTTP status 400/);
  const { Spec } = world.services().find(({ OneOff }) => OneOff)!;
  checkSealed(Spec);
  assert.equal(mountsOf(Spec).length, 3);
});

Deno.test("no update of a clone's service undoes its seal", async () => {
  await using world = await cloned(app("volumes: [v:/v]", "volumes: {v: }"));
  await world.fleet("up -d", TRIAL);
  const refusals = {
    "--mount-add type=volume,source=shop_v,target=/w": "writes to shop_v",
    "--mount-add type=bind,source=/srv/live,target=/w": "writes to /srv/live",
    "--mount-add type=bind,source=/run/mysqld,target=/w,readonly": "reaches the sockets in",
    "--mount-add type=volume,source=trial_n,target=/w,volume-opt=type=nfs":
      "mounts storage outside",
    "--network-add shop_default": "joins the network shop_default",
    "--network-rm trial_default": "joins the engine's bridge",
    "--publish-add 8080:80": "takes the port 8080",
    "--label-add fleet.domain=shop.example.com": "takes the domain shop.example.com",
    "--label-add fleet.domain=trial.lan,allow=everybody": "opens trial.lan to the internet",
    "--label-add fleet.schedule=@daily": "has a schedule",
    "--label-rm com.docker.stack.namespace": "leaves its stack",
    "--container-label-rm io.fleet.clone": "runs without its seal",
    "--container-label-add traefik.enable=true": "changes the label traefik.enable",
    "--container-label-add fleet.privileged=true": "is privileged",
    "--log-driver syslog": "sends its logs to syslog",
  };
  for (const [flags, why] of Object.entries(refusals)) {
    const text = await world.refused(`service update -d ${flags} trial_web`);
    assert(text.includes(`service trial_web ${why}`), `${flags}: ${text}`);
  }
  await world.fleet("service update -d --env-add A=1 --label-add note=x trial_web");
});

Deno.test("an opened clone has a way out, and still only data of its own", async () => {
  await using world = await cloned(app("volumes: [/srv/a:/a]"), { IsOpen: true });
  await world.fleet("up -d", TRIAL);
  assert.equal(world.store.byName("network", "trial_default")!.Spec.Internal, undefined);
  assert.deepEqual(sources(specOf(world, "web")), { "/a": `${OWN}/_root/srv/a` });
});

Deno.test("down --volumes in a clone's folder takes the clone's copy", async () => {
  await using world = await cloned(app("volumes: [v:/v]", "volumes: {v: {name: pgdata}}"));
  world.change((tx) => {
    const node = tx.get("node", "node1")!;
    tx.update("node", { ...node, Description: { ...node.Description, Volumes: {} } });
  });
  await world.fleet("up -d", TRIAL);
  await world.fleet("down", TRIAL);
  await world.fleet("compose down --volumes", TRIAL);
  assert.deepEqual([...world.disk.keys()], ["pgdata"]);
});

Deno.test("a clone has no standby, backup, schedule or repository, and raises no alert", async () => {
  await using world = await cloned(app("volumes: [v:/v]", "volumes: {v: }\nx-standby: true"));
  await world.fleet("up -d", TRIAL);
  assert.equal(world.store.get("stack", "trial")!.Standby, undefined);
  const Plan = { Schedule: "@daily", Since: "2026-01-01T00:00:00Z" };
  world.change((tx) => tx.create("backup", { ID: "*", Plan }));
  assert.deepEqual([planOf(world.store, "shop"), planOf(world.store, "trial")], [Plan, undefined]);
  for (
    const line of [
      "stack standby trial",
      "stack backup trial",
      "stack backup --schedule @daily trial",
      "stack update --schedule @daily trial",
      "eject",
    ]
  ) assert.match(await world.refused(line, TRIAL), /trial is a clone, which/, line);
  const fromGit = { File: app("")["compose.yaml"], Repo: "home" };
  await assert.rejects(world.ask("POST", "/fleet/stacks/trial/deploy", fromGit), /is a clone/);

  const problems = ["shop_web", "trial_web", "stack trial", "volume trial_v"].map((Subject) => (
    { Kind: "tasks-fail", Severity: "error", Subject, Sentence: "fails", WayOut: "" } as const
  ));
  const { causes } = findCauses(world.store, problems);
  assert.deepEqual(causes.map(({ Subject }) => Subject), ["shop_web"]);
});
