import type { Scene } from "../scene.ts";
import { ALL_SERVICES, BUILDS, LOCAL_IMAGE, ONE_SERVICE, SHORT_LIVED, VERSIONS } from "./apps.ts";
import { BACKUP, CLONES, LOST_MACHINE, MOVES, RESTORES } from "./data.ts";
import { LAB, LOST_CLUSTER, MANAGER, NODES } from "./machines.ts";
import { APP_READS, CLUSTER_READS } from "./reads.ts";
import { SCREENS } from "./screens.ts";
import { ACCOUNT, DOMAINS, REPOS, SETTINGS } from "./settings.ts";
import { APP, CLUSTER, SECOND_MACHINE } from "./start.ts";
import { SERVICES, STACKS } from "./swarm.ts";

/** All scenes, in the order in which they run. The cluster has one machine for as long as it can. */
export const SCENES: readonly Scene[] = [
  LAB,
  CLUSTER,
  CLUSTER_READS,
  APP,
  APP_READS,
  BACKUP,
  ACCOUNT,
  SCREENS,
  ONE_SERVICE,
  ALL_SERVICES,
  VERSIONS,
  RESTORES,
  CLONES,
  SHORT_LIVED,
  BUILDS,
  LOCAL_IMAGE,
  STACKS,
  SERVICES,
  SETTINGS,
  DOMAINS,
  REPOS,
  SECOND_MACHINE,
  MOVES,
  LOST_MACHINE,
  NODES,
  MANAGER,
  LOST_CLUSTER,
];
