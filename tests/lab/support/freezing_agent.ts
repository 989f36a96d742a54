/**
 * Does on a lab's host what an agent does for a copy: it thaws what an earlier run has left, and
 * runs a shell script while the containers are frozen. Arguments: the script, then their ids.
 */
import { Engine } from "@/src/adapters/docker/engine.ts";
import { silentLogger } from "@/src/base/log.ts";
import { FrozenContainers } from "@/src/features/volumes/freeze/adapters/frozen_containers.ts";
import { EngineVolumes } from "@/src/features/volumes/inventory/adapters/engine_volumes.ts";

const [script = "", ...ids] = Deno.args;
const volumes = new EngineVolumes(new Engine("/run/docker.sock"));
const frozen = new FrozenContainers(volumes, "/run/frozen.json", silentLogger);
await frozen.thawLeftFrozen();
const { code } = await frozen.during(
  ids,
  (signal) => new Deno.Command("sh", { args: ["-ec", script], signal }).spawn().status,
);
Deno.exit(code);
