/** A project that one node can run also starts on any cluster with that node, where its plan says. */
import { answerConnection } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { initialClusterSpec } from "@/src/core/control/cluster.ts";
import { PREDEFINED_LABEL } from "@/src/core/control/networks.ts";
import { StartError } from "@/src/core/task/controller.ts";
import { CLUSTER_DEFAULTS } from "@/src/model/cluster/cluster.ts";
import { slotName } from "@/src/model/tasks/task.ts";
import { deviations } from "../../../support/orchestration_checker.ts";
import { answer } from "../data/answers.ts";
import type { Machine } from "../data/machine.ts";
import { World } from "../data/world.ts";
import { StackClient } from "../stacks/client.ts";
import { type Case, drawCase, fileOf, type Host, PROJECT } from "./draw.ts";

const START_WITHIN_MS = 120_000;
/** A node reports a changed description within this time. */
const DESCRIBED_MS = 21_000;
const NEW_DATA = /^service (\S+): is created\n(?: {4}opens.*\n)? {4}gets new data on (\w+)/gm;

/** `isTried` is false if the able node alone cannot run it. */
export async function simulatePlacement(
  seed: number,
): Promise<{ failure: string | undefined; isTried: boolean }> {
  const drawn = drawCase(seed);
  const { failure } = await deployOn(seed, drawn);
  if (failure === undefined) return { failure, isTried: true };
  const alone = await deployOn(seed, { ...drawn, hosts: [drawn.able] });
  return alone.failure === undefined ? { failure, isTried: true } : { ...alone, isTried: false };
}

/** Deploys the project on a new cluster. `said` has the plan and its warnings. */
export async function deployOn(
  seed: number,
  drawn: Case,
): Promise<{ failure: string | undefined; said: string }> {
  const world = new World({
    ...{ seed, nodes: drawn.hosts.length, policy: "stay", services: 0, sharing: 0 },
    ...{ replicated: 0, hasCopies: false, length: 0, steps: [] },
  });
  const { managers, machines, time } = world;
  world.weather.calm = true;
  managers.start();
  try {
    await world.passWhile(found(world, drawn.hosts));
    await time.pass(DESCRIBED_MS);
    const nodeId = machines[drawn.hosts.indexOf(drawn.able)]!.node!.id;
    const { Plan, Warnings } = await clientOf(world, drawn.hosts, nodeId).deploy("app", {
      File: fileOf(drawn),
      Folder: {
        Path: PROJECT,
        Home: "/home/me",
        Paths: drawn.paths,
        ...(drawn.isOnHost && { Node: nodeId }),
      },
    });
    const wrong = () => world.all("service").flatMap((one) => deviations(managers.truth, one));
    for (let ms = 0; ms < START_WITHIN_MS && wrong().length > 0; ms += 2_000) {
      await time.pass(2_000);
    }
    const errors = world.all("task").filter(({ Status }) => Status.Err)
      .map((task) => `${slotName(task)} ${task.Status.State}: ${task.Status.Err}`);
    const said = [...Plan.Lines, ...Warnings].join("\n");
    const failure = world.failure ??
      (wrong().length > 0 ? [...new Set(errors), wrong()[0]].join("; ") : untruth(world, said));
    return { failure, said };
  } catch (error) {
    return { failure: String(error), said: "" };
  } finally {
    await world.passWhile(Promise.all([...machines.map((one) => one.leave()), managers.stop()]));
  }
}

function untruth(world: World, plan: string): string | undefined {
  for (const [, service, host] of plan.matchAll(NEW_DATA)) {
    const task = world.all("task").find((task) =>
      slotName(task) === `${service}.1` && task.Status.State === "running"
    );
    const node = world.managers.truth.get("node", task?.NodeID ?? "")?.Description?.Hostname;
    if (node !== host) return `the plan names ${host} for ${service}, which runs on ${node}`;
  }
  return undefined;
}

async function found(world: World, hosts: readonly Host[]): Promise<void> {
  await world.managers.write((tx) => {
    const [Labels, Driver] = [{ [PREDEFINED_LABEL]: "true" }, { Name: "null" }];
    tx.create("network", { ID: "none", Spec: { Name: "none", Labels, Driver, Scope: "local" } });
    tx.create("cluster", {
      ID: "cluster",
      Spec: initialClusterSpec(undefined),
      RootCA: { CACert: "", CAKey: "key", JoinTokens: { Worker: "", Manager: "" } },
      ...{ DefaultAddrPool: [...CLUSTER_DEFAULTS.addrPool], Levels: { kernel: 3 } },
      ...{ SubnetSize: CLUSTER_DEFAULTS.subnetSize, Policy: { Volumes: "stay", Devices: true } },
    });
  });
  for (const [i, host] of hosts.entries()) await furnish(world, world.machines[i]!, host);
}

async function furnish(world: World, machine: Machine, host: Host): Promise<void> {
  await machine.join(host.zone);
  const { executor, name } = machine;
  const [Resources, Equipment] = [{ NanoCPUs: host.cpus * 1e9 }, { Paths: [...host.devices] }];
  executor.description = { ...executor.description, Resources, Equipment };
  const prepare = executor.beforePrepare;
  executor.beforePrepare = (task, signal) => {
    const ports = task.EndpointSpec?.Ports ?? [];
    const isTaken = ports.some(({ PublishedPort }) => host.programPorts.includes(PublishedPort!));
    if (isTaken && task.ServiceAnnotations?.Name !== `on-${name}`) {
      throw new StartError("its port is in use", { NodeOnly: true });
    }
    return prepare(task, signal);
  };
  await world.managers.write((tx) => {
    const node = tx.get("node", machine.node!.id)!;
    const Availability = host.isDrained ? "drain" : "active";
    const Role = host.isManager ? "manager" : "worker";
    tx.update("node", { ...node, Role, Spec: { ...node.Spec, Role, Availability } });
  });
  if (host.isDrained) return;
  const { taskPort: PublishedPort } = host;
  await world.call("service.create", {
    spec: {
      Name: `on-${name}`,
      Mode: { Replicated: { Replicas: PublishedPort ? 1 : host.load } },
      TaskTemplate: {
        ContainerSpec: { Image: "good:1" },
        Placement: { Constraints: [`node.hostname==${name}`] },
      },
      EndpointSpec: {
        Ports: PublishedPort ? [{ TargetPort: 80, PublishedPort, PublishMode: "host" }] : [],
      },
    },
  });
}

/** The real routes, with a direct way to the machines. */
function clientOf(world: World, hosts: readonly Host[], nodeId: string): StackClient {
  return new StackClient(world.managers, nodeId, (work) => world.passWhile(work), {
    exchange({ nodeId, path }, signal) {
      const at = world.machines.findIndex(({ node }) => node!.id === nodeId);
      const { pathname, searchParams } = new URL(`http://node/${path}`);
      const users = async () =>
        Object.fromEntries(
          (JSON.parse(searchParams.get("ports")!) as { port: number }[])
            .filter(({ port }) => hosts[at]!.programPorts.includes(port))
            .map(({ port }) => [`tcp/${port}`, "nginx (pid 7)"]),
        );
      return Promise.resolve(answerConnection(
        pathname === "/port-users"
          ? resultLines(users)
          : pathname === "/data-users"
          ? resultLines(async () => [])
          : answer(world.machines[at]!, path, signal),
      ));
    },
  });
}

export async function playPlacements(from: number, count: number): Promise<void> {
  let [failed, tried] = [0, 0];
  for (let seed = from; seed < from + count; seed++) {
    if (count === 1) console.log(JSON.stringify(drawCase(seed)));
    const { failure, isTried } = await simulatePlacement(seed);
    tried += Number(isTried);
    if (failure === undefined) continue;
    failed += Number(isTried);
    console.log(`${isTried ? "FAILED" : "no node can run"} seed ${seed}: ${failure}`);
  }
  console.log(`${count} seeds from ${from}: ${tried} projects run on one node, ${failed} failed`);
  if (failed > 0) Deno.exitCode = 1;
}
